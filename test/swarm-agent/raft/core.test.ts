/** A Raft member's behavior at startup and with a persisted commit index. */
import { expect, test } from 'vitest';

import { checkConfig } from '../../../src/swarm-agent/raft/config.ts';
import { foundingState, RaftNode } from '../../../src/swarm-agent/raft/node.ts';
import type { Append, Entry } from '../../../src/swarm-agent/raft/types.ts';

const nodeOf = (members: readonly string[]): RaftNode =>
  new RaftNode({
    id: 'a',
    config: checkConfig({ electionMsMin: 8_000, electionMsMax: 16_000 }),
    state: foundingState({ members: members.map((id) => ({ id, address: `${id}:1`, voter: true })) }),
    random: () => 0.5,
    now: 100,
  });

test('a sole voter starts an election immediately, and other voters wait for a leader', () => {
  expect([nodeOf(['a']).wakeAt(), nodeOf(['a', 'b']).wakeAt()]).toEqual([100, 12_100]);
});

test('refuses to start without committed entries, or to drop them for a leader that lost them', () => {
  const founding = foundingState({ members: ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1`, voter: true })) });
  const more = [2, 3].map((index): Entry => ({ index, term: 1, kind: 'command', data: Buffer.from('x') }));
  const start = (committed: number): RaftNode =>
    new RaftNode({
      id: 'a',
      config: checkConfig(),
      state: { ...founding, entries: [...founding.entries, ...more] },
      random: () => 0.5,
      now: 0,
      committed,
    });
  expect(() => start(4)).toThrow('ends at entry 3, but it had acknowledged entry 4');

  const fresh: Entry = { index: 2, term: 2, kind: 'noop', data: Buffer.alloc(0) };
  const header = { from: 'b', to: 'a', term: 2 } as const;
  const append: Append = { type: 'append', ...header, prevIndex: 1, prevTerm: 1, commit: 1, entries: [fresh] };
  const member = start(3);
  expect(member.ready(0).apply.map(({ index }) => index)).toEqual([1, 2, 3]);
  expect(() => member.receive(1, append)).toThrow("2 to 3 exist only in this manager's log");
});
