/** Finds out whose clock is wrong if a machine that is about to get a certificate has another time than this computer. */
import { CLOCK_SKEW_MAX_MS } from '../../certs/profiles.ts';
import { requireSameTime } from './clock-skew.ts';
import { realPace } from '../../concurrency/clock.ts';
import type { SwarmAccess } from './access.ts';
import { readClockOffsets } from './clocks.ts';

/** The other machines of a bootstrap report their time within this wait. */
const WITNESSES_MS = 1_500;

/** The function throws `refused` if this computer's clock is the wrong one. The preflight check reports a machine's. */
export function clockGuard({ swarm, now, signal }: SwarmAccess): (machine: string, aheadMs: number) => Promise<void> {
  const seen = new Map<string, number>();

  return async (machine, aheadMs) => {
    seen.set(machine, aheadMs);
    if (Math.abs(aheadMs) <= CLOCK_SKEW_MAX_MS) return;

    const [managers] = await Promise.all([readClockOffsets(swarm, now), realPace.sleep(WITNESSES_MS, signal)]);
    const offsets = new Map([...managers, ...seen]);
    // A simulated machine has no clock of its own.
    if (offsets.size > 1 || swarm.driverOf(machine) === 'local') requireSameTime(offsets);
  };
}
