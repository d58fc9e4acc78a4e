import type { RaftGroup } from '../member/group.ts';

/**
 * Returns what `decide` wants to write, or null. Only null and a refusal need leadership to be confirmed; a write
 * confirms it itself. A leader that has applied an entry of its own term has applied everything acknowledged earlier.
 */
export async function decideWrite<T>(group: Pick<RaftGroup, 'status' | 'read'>, decide: () => T): Promise<T> {
  const { role, term, appliedTerm } = group.status();
  if (role === 'leader' && appliedTerm === term) {
    try {
      const change = decide();
      if (change !== null) return change;
    } catch {
      // The error may be based on stale state, so decide again below.
    }
  }
  await group.read();
  return decide();
}
