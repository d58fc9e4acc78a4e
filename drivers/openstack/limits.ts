/** OpenStack has no rate limits itself. Proxies in front of it do, and the cloud's operators specify them. */
import { belowLimits, type Limit } from '../../src/concurrency/rate-limit.ts';

/** Returns a region's token bucket for the given rate. */
export function limitOf(callsPerSecond: number): Limit {
  return belowLimits({ calls: [callsPerSecond, callsPerSecond] }, 1).calls;
}
