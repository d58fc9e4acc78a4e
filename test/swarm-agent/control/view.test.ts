/** The status that a leader reports for the other managers. */
import { expect, test } from 'vitest';

import { nodeRows } from '../../../src/swarm-agent/control/view.ts';
import type { RaftStatus } from '../../../src/swarm-agent/raft/types.ts';
import { Liveness } from '../../../src/swarm-agent/session/liveness.ts';
import { command } from '../../../src/swarm-agent/store/commands.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { newNode } from '../store/new-node.ts';

test.each([
  ['with recent contact', 100, 60_000, 'ready'],
  ['without contact right after an election', null, 100, 'unknown'],
  ['without contact since the election', null, 2_100, 'down'],
  ['that stopped responding', 3_000, 60_000, 'down'],
])('a manager %s', (_what, lastContactMs, leadingMs, status) => {
  const state = new ReplicatedState();
  const add = { type: 'node.add', node: newNode('b', { role: 'manager', engine: 'none' }) } as const;
  expect(state.apply(1, command('c1', 1, add))).toMatchObject({ ok: true });
  const liveness = new Liveness(0);
  const raft = {
    id: 'a',
    role: 'leader',
    leader: 'a',
    electionMs: 150,
    membership: { members: [{ id: 'b', voter: true, address: '' }] },
    peers: [{ id: 'b', voter: true, lastContactMs }],
  } as unknown as RaftStatus;
  const rows = nodeRows({
    self: 'a',
    state,
    raft,
    epoch: 0,
    disk: { logBytes: null, snapshotAgeMs: null },
    alive: (id) => liveness.status(id, leadingMs),
    silentMs: (id) => liveness.silentMs(id, leadingMs),
  });
  expect(rows).toMatchObject([{ name: 'b', status }]);
});
