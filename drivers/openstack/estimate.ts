/** Estimates the API calls needed to create machines. Pure. */
import type { OrderedMachine } from '../../src/machines/machine.ts';
import { type Estimate, leastTimeMs } from '../../src/concurrency/rate-limit.ts';
import { PORT_BATCH_SIZE } from './addresses.ts';
import { limitOf } from './limits.ts';
import { hasFloatingIps, type OpenStackOptions } from './options.ts';

/** Before the first machine of a region: flavor, image, key pair, network, subnet, router and security group. */
const SETUP_CALLS = 18;

/** Regions run in parallel, so the slowest determines the duration. */
export function estimateCreate(options: OpenStackOptions, machines: readonly OrderedMachine[]): Estimate {
  const callsPerMachine = hasFloatingIps(options) ? 2 : 1;
  const costs = [...Map.groupBy(machines, ({ region }) => region).values()].map(
    ({ length }) => SETUP_CALLS + Math.ceil(length / PORT_BATCH_SIZE) + callsPerMachine * length,
  );
  return {
    calls: costs.reduce((sum, cost) => sum + cost, 0),
    leastMs: leastTimeMs(limitOf(options.calls_per_second), Math.max(0, ...costs)),
  };
}
