import { expect, test } from 'vitest';

import { failureIn, isBeltError } from '../../../src/errors.ts';
import { formatCommand } from '../../../src/hint.ts';
import { route, type RouteOptions } from '../../../src/swarm-agent/control/route.ts';
import type { CallContext } from '../../../src/swarm-agent/rpc/dispatch.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { ManualClock } from '../../clock.ts';

/** A call at manager a of five, of which `alive` others answer; a leads from `leadsAt` on. */
async function ask(alive: number, leadsAt: number): Promise<{ answer: unknown; hint: string; ms: number }> {
  const clock = new ManualClock();
  const members = ['a', 'b', 'c', 'd', 'e'].map((id) => ({ id, voter: true, address: `${id}:2378` }));
  const status = () => ({
    role: clock.time >= leadsAt ? 'leader' : 'candidate',
    leader: null,
    membership: { members },
  });
  const call = ({ id }: { id: string }) =>
    id.charCodeAt(0) - 97 <= alive ? Promise.resolve({ raft: { state: 'follower' } }) : new Promise(() => undefined);
  const options = {
    clock,
    group: { id: 'a', state: new ReplicatedState(), status },
    peers: { call },
    signal: new AbortController().signal,
  } as unknown as RouteOptions;
  const context = {
    call: 'cluster.nodes',
    request: null,
    first: null,
    deadline: 15_000,
    caller: { role: 'operator', name: 'o' },
  } as unknown as CallContext;
  const result = await clock.passUntil(route(options, () => Promise.resolve('done'), {}, context).catch(failureIn));
  if (!isBeltError(result)) return { answer: result, hint: '', ms: clock.time };
  return { answer: result.message, hint: result.hint?.commands?.map(formatCommand).join('; ') ?? '', ms: clock.time };
}

test('an election that takes long for once is waited for', async () => {
  expect(await ask(2, 2500)).toMatchObject({ answer: 'done' });
});

test('managers that have a quorum and agree on no leader are given up on after a while', async () => {
  const { answer, ms } = await ask(3, Infinity);
  expect(answer).toBe('The managers have not elected a leader yet (4 of 5 reachable)');
  expect(ms).toBeLessThan(7000);
});

test('where the quorum is lost nobody waits for an election: the caller hears of it within 3 s', async () => {
  const { answer, ms } = await ask(1, 2900);
  expect(answer).toBe('No quorum: 2 of 5 managers reachable, 3 required');
  expect(ms).toBeLessThan(3000);
});

test('the hint about a lost quorum names the unreachable managers', async () => {
  expect((await ask(1, Infinity)).hint).toMatch(/belt start c.d.e$/);
});
