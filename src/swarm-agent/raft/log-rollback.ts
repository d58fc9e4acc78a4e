/** Errors for acknowledged entries that were lost when a disk was rolled back. */
import { BeltError } from '../../errors.ts';
import type { LogIndex } from './types.ts';

/** This member's own log ends at `last`, and once held everything up to `acknowledged`. */
export function logRollbackError(last: LogIndex, acknowledged: LogIndex): BeltError {
  return new BeltError(
    'log_corrupt',
    `This manager's log ends at entry ${last}, but it had acknowledged entry ${acknowledged}: its disk was rolled back to an older state`,
  );
}

/** The leader's log lacks what is committed here, from `from` up to `commit`: a quorum has lost it. */
export function leaderRollbackError(from: LogIndex, commit: LogIndex): BeltError {
  return new BeltError(
    'failed',
    `The other managers have lost acknowledged entries: ${from} to ${commit} exist only in this manager's log`,
    { reason: 'others_went_back' },
  );
}
