/** A keeper's budget is spent on what it does, not on what it finds at each look and has to leave. */
import { expect, test } from 'vitest';

import { forecast } from '../../src/groups/forecast.ts';
import { nextRound } from '../../src/groups/reconcile.ts';
import { NO_HISTORY, type Seen, type SeenNode } from '../../src/groups/world.ts';
import { NOTHING, RULES, wishOf } from './worlds.ts';

const wishFor = (count: number) =>
  wishOf({
    managers: { role: 'manager', topology: '1/1', size: '1gb', names: 'mg[0:9]' },
    web: { count, size: '1gb', names: 'web[1:20]', heal: { budget: '1/1h' } },
  });
const { world } = forecast(wishFor(10), NOTHING, NO_HISTORY, RULES);
const KEEPER = { ...RULES, attended: false };

test('a dead node that stays for its data takes nothing of it, and keeps no other from being replaced', () => {
  const members = new Map(world.members);
  const kill = (name: string, keepsData: boolean) => {
    const seen = members.get(name) as Seen;
    const node = { ...(seen.node as SeenNode), status: 'down', silentMs: 1e9, keepsData } as const;
    members.set(name, { ...seen, machine: 'off', node });
    const { steps, heals } = nextRound(wishFor(10), { ...world, members }, NO_HISTORY, KEEPER);
    return [steps.flatMap((step) => (step.do === 'destroy' ? step.on : [])), heals['web'] ?? []];
  };
  expect(kill('web1', true)).toEqual([[], []]);
  expect(kill('web2', false)).toEqual([['web2'], ['web2']]);
});

test('a machine that has vanished takes nothing of it while no other can be ordered', () => {
  const history = { ...NO_HISTORY, refusals: { 'web a': { why: 'it is full', at: 0, times: 1 } } };
  const { steps, heals } = nextRound(wishFor(11), { ...world, lost: new Map([['web11', 1]]) }, history, KEEPER);
  expect([steps, heals['web'] ?? []]).toEqual([[], []]);
});
