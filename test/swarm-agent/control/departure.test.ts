import { expect, test } from 'vitest';

import { Departure } from '../../../src/swarm-agent/control/departure.ts';
import type { Sight } from '../../../src/swarm-agent/control/view.ts';
import type { NodeRecord } from '../../../src/swarm-agent/store/records.ts';
import { ManualClock } from '../../clock.ts';

test('a new leader waits for the other managers before it refuses a demotion', async () => {
  const clock = new ManualClock();
  const nodes = new Map(['a', 'b', 'c'].map((id) => [id, { id, name: id, role: 'manager' } as NodeRecord]));
  /** `c` has high latency and first responds at `answersAt`. */
  const view = (answersAt: number): Sight =>
    ({
      self: 'a',
      state: { tables: { nodes } },
      raft: {
        id: 'a',
        role: 'leader',
        leader: 'a',
        electionMs: 150,
        membership: { members: [...nodes.keys()].map((id) => ({ id, voter: true, address: '' })) },
        peers: [
          { id: 'b', lastContactMs: 1 },
          { id: 'c', lastContactMs: clock.time < answersAt ? null : 1 },
        ],
      },
    }) as unknown as Sight;
  const demote = async (answersAt: number): Promise<string> => {
    const options = {
      clock,
      signal: new AbortController().signal,
      view: () => view(answersAt),
      wake: () => undefined,
    };
    const result = new Departure(options).requireQuorumWithout(nodes.get('b')!).then(
      () => 'allowed',
      ({ message }: Error) => message,
    );
    while (clock.step()) await Promise.resolve();
    return result;
  };
  expect(await demote(250)).toBe('allowed');
  expect(await demote(Infinity)).toBe('The managers would lose quorum without b: 1 of 2 reachable, 2 required');
});
