/** When a leader performs a quorum read before it decides. */
import { expect, test } from 'vitest';

import { decideWrite } from '../../../src/swarm-agent/control/decide-write.ts';
import type { RaftStatus } from '../../../src/swarm-agent/raft/types.ts';

type Status = Pick<RaftStatus, 'role' | 'term' | 'appliedTerm'>;

const LEADER = { role: 'leader', term: 7, appliedTerm: 7 } as const;

/** A Raft group whose state is stale until a quorum read. */
class Group {
  reads = 0;
  readonly #status: Status;

  constructor(status: Status) {
    this.#status = status;
  }
  status(): RaftStatus {
    return this.#status as RaftStatus;
  }
  read(): Promise<void> {
    this.reads += 1;
    return Promise.resolve();
  }
}

test.each<[string, Status, () => string | null, number]>([
  ['something to write', LEADER, () => 'change', 0],
  ['nothing to write', LEADER, () => null, 1],
  ['entries of earlier terms are not applied yet', { ...LEADER, appliedTerm: 6 }, () => 'change', 1],
  ['not the leader', { ...LEADER, role: 'follower' }, () => 'change', 1],
])('%s', async (_what, status, decide, reads) => {
  const group = new Group(status);
  expect(await decideWrite(group, decide)).toBe(decide());
  expect(group.reads).toBe(reads);
});

test('repeats a decision that stale state refused', async () => {
  const group = new Group(LEADER);
  const decide = (): string => {
    if (group.reads === 0) throw new Error('the token was rotated');
    return 'change';
  };
  expect(await decideWrite(group, decide)).toBe('change');
});
