/** Writes changes that depend on a node's role, which an earlier log entry may be about to change. */
import { randomUUID } from 'node:crypto';

import { BeltError, isBeltError } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Change } from '../store/commands.ts';
import type { NodeRecord } from '../store/records.ts';

const ATTEMPTS = 5;

/** A batch that is refused if the node's record has changed by the time it is applied. */
export function ifUnchanged({ id, role, revision }: NodeRecord, changes: readonly Change[]): Change {
  return { type: 'all', changes: [{ type: 'node.role', node: id, role, ifRevision: revision }, ...changes] };
}

/**
 * Writes the result of `decide`, and decides again after a conflict. `decide` must return null once its change is
 * applied. Returns whether anything was written. Rejects with a retryable `refused` after repeated conflicts.
 */
export async function writeUntilAccepted(
  group: Pick<RaftGroup, 'write'>,
  decide: () => Change | null | Promise<Change | null>,
): Promise<boolean> {
  for (let attempt = 1; ; attempt += 1) {
    const change = await decide();
    if (change === null) return false;
    try {
      await group.write(randomUUID(), change);
      return true;
    } catch (error) {
      if (!isBeltError(error, 'refused')) throw error;
      if (attempt === ATTEMPTS) throw new BeltError('refused', error.message, { retryable: true });
    }
  }
}
