/** sshd turns connections away while it is busy (MaxStartups), or has blocked this computer (PerSourcePenalties). */
import { whileFailing } from '../concurrency/poll.ts';
import { BUSY_SERVER } from '../errors.ts';

/** Outlasts the default penalty for several failed logins. A longer block is reported. */
const PATIENCE = { forMs: 60_000 } as const;

/** Repeats a login while the server turns it away. Throws its last failure. */
export function whileBusy<T>(logIn: () => Promise<T>, signal: AbortSignal = new AbortController().signal): Promise<T> {
  return whileFailing(({ reason }) => reason === BUSY_SERVER, logIn, PATIENCE, signal);
}
