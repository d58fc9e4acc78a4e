/** A group whose size or image is withdrawn loses no machine that it cannot replace. */
import { expect, test } from 'vitest';

import { forecast } from '../../../src/planning/groups/forecast.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from './states.ts';

const desiredFor = (count: number) =>
  desiredStateOf({
    managers: { role: 'manager', topology: '3/1', size: '1gb', names: 'mg[0:9]' },
    web: { count, size: '1gb', names: 'web[1:9]', update: { surge: 0 } },
  });
const { observed } = forecast(desiredFor(3), EMPTY_STATE, NO_HISTORY, RULES);
const off = (seen) => ({ ...seen, machine: 'off', node: { ...seen.node, status: 'down', silentMs: 1e9 } });
const outdated = (seen) => ({ ...seen, mark: 'old' });

function decide(count: number, name = '', change = (seen) => seen) {
  const desired = desiredFor(count);
  const groups = desired.groups.map((group) => ({ ...group, withdrawn: 'no such image' }));
  const members = new Map([...observed.members].map(([key, seen]) => [key, key === name ? change(seen) : seen]));
  const reachable = observed.reachable.filter((one) => members.get(one).machine === 'there');
  const { steps, pauses } = nextRound({ ...desired, groups }, { ...observed, members, reachable }, NO_HISTORY, RULES);
  return [steps.map((step) => step.do), Object.keys(pauses)];
}

test('it is not paused while it requires no machine, and can shrink', () => {
  expect(decide(3)).toEqual([[], []]);
  expect(decide(2)).toEqual([['drain', 'leave', 'destroy'], []]);
});

test.each([
  ['grow', 'web', [4]],
  ['replace an unhealthy worker', 'web', [3, 'web1', off]],
  ['update a worker', 'web', [3, 'web1', outdated]],
  ['replace an unhealthy manager', 'managers', [3, 'mg2', off]],
  ['update a manager', 'managers', [3, 'mg2', outdated]],
])('it is paused when it would %s', (_what, group, scene) => {
  expect(decide(...scene)).toEqual([[], [group]]);
});
