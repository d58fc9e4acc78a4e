/** Opens a cluster for changes, waiting briefly if another command holds its lock. */
import { whileFailing } from '../concurrency/poll.ts';
import { type OpenCluster, openCluster } from '../state/cluster.ts';
import type { Home } from '../state/home.ts';

/** How long to wait for a short-lived lock holder such as `belt env`, and the poll interval, in ms. */
const LOCKED = { forMs: 2_000, everyMs: 50 } as const;

/** Like {@link openCluster}, but throws `locked` only after the wait times out. */
export function openWithWait(
  home: Home,
  name: string,
  command: string,
  { now, signal }: { readonly now: () => number; readonly signal: AbortSignal },
): Promise<OpenCluster> {
  return retryWhileLocked(() => openCluster(home, name, command, now()), signal);
}

/** Retries `action` while it rejects with `locked`, until the wait times out. */
export function retryWhileLocked<T>(action: () => T | Promise<T>, signal: AbortSignal): Promise<T> {
  return whileFailing('locked', action, LOCKED, signal);
}
