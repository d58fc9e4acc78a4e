import { inspect, isDeepStrictEqual } from 'node:util';

/** Polls `check` until it returns a truthy value, ignoring its errors. Rejects after `ms`. */
export async function until<T>(
  what: string,
  ms: number,
  check: () => Promise<T | null | undefined | false>,
): Promise<T> {
  const end = Date.now() + ms;
  let last: unknown = null;
  for (;;) {
    try {
      const found = await check();
      if (found) return found;
    } catch (error) {
      last = error;
    }
    if (Date.now() > end)
      throw new Error(`${what}: not within ${ms / 1000} s${last instanceof Error ? ` (${last.message})` : ''}`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

/** Longer than Docker's election timeout of 10 to 20 s, after which a manager that hears no leader deposes it. */
const STABLE_MS = 25_000;

/** The pace of {@link untilStable} if only agents have returned. Their elections are much shorter than Docker's. */
export const AGENT_PACE = { forMs: 3_000, everyMs: 500 };

/**
 * Use this after a fault is healed. A swarm can look healthy for a moment and then start an election, so this waits
 * until `check` has returned the same truthy value for `forMs`. An error or another value restarts that period.
 * Rejects if no such period starts within `ms`.
 */
export async function untilStable(what, ms, check, { forMs = STABLE_MS, everyMs = 2_000 } = {}) {
  const end = Date.now() + ms;
  let held = null;
  for (;;) {
    const seen = await Promise.resolve()
      .then(check)
      .catch((error) => error);
    const isGood = Boolean(seen) && !(seen instanceof Error);

    if (isGood && held !== null && isDeepStrictEqual(seen, held.value)) {
      if (Date.now() - held.since >= forMs) return seen;
    } else {
      if (Date.now() > end) throw new Error(`${what}: not stable within ${ms / 1000} s (${inspect(seen)})`);
      held = isGood ? { value: seen, since: Date.now() } : null;
    }
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}
