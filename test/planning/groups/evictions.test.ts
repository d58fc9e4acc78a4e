import { expect, test } from 'vitest';

import { forecast } from '../../../src/planning/groups/forecast.ts';
import { recordRoundStart, resume } from '../../../src/planning/groups/history.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from './states.ts';

const desired = desiredStateOf({
  m: { role: 'manager', topology: '1/1', size: '1gb' },
  w: { count: 4, size: '1gb', spot: true },
});
const healthy = forecast(desired, EMPTY_STATE, NO_HISTORY, RULES).observed;
const DOWN = { status: 'down', silentMs: 20_000 };
const namesIn = ({ steps }, act) => steps.flatMap((step) => (step.do === act ? step.on : []));

/** The controller's round when every worker is in the given state. */
function roundWith(machine, node, history = NO_HISTORY, now = 0) {
  const change = (one) => (one.name === 'm1' ? one : { ...one, machine, node: { ...one.node, ...node } });
  const members = new Map([...healthy.members].map(([name, one]) => [name, change(one)]));
  return nextRound(desired, { ...healthy, members }, history, { ...RULES, attended: false, now });
}

test('evictions use their own budget, and never pause the group', () => {
  let history = NO_HISTORY;
  for (const expected of [4, 4, 2, 0]) {
    const round = roundWith('gone', DOWN, history);
    expect(namesIn(round, 'destroy')).toHaveLength(expected);
    history = recordRoundStart(history, round, 0, '');
  }
  expect([history.paused, history.heals.w]).toEqual([{}, undefined]);
  expect(namesIn(roundWith('gone', DOWN, history, 3_600_000), 'destroy')).toHaveLength(4);
  expect(namesIn(roundWith('gone', DOWN, resume(history, 'w', [], 0)), 'destroy')).toHaveLength(4);
});

test('the breaker waits for the cloud to report evictions, and still trips for other failures', () => {
  expect(roundWith('there', DOWN).pauses).toEqual({});
  expect(roundWith('there', { ...DOWN, silentMs: 130_000 }).pauses).toHaveProperty('w');
  expect(roundWith('unknown', DOWN).steps).toEqual([]);
});

test('a machine with a notice and data gets a replacement, but belt does not destroy it', () => {
  const round = roundWith('there', { labels: { 'belt.evicted': '2030-01-01T00:00:00Z' }, keepsData: true });
  expect([namesIn(round, 'destroy'), namesIn(round, 'create')]).toEqual([[], ['w5', 'w6', 'w7', 'w8']]);
});

test('the replacement of a running machine with a notice and data joins the swarm', () => {
  const w1 = healthy.members.get('w1');
  const members = new Map(healthy.members)
    .set('w1', { ...w1, node: { ...w1.node, labels: { 'belt.evicted': '2030-01-01T00:00:00Z' }, keepsData: true } })
    .set('w5', { ...w1, name: 'w5', node: null });
  const round = nextRound(desired, { ...healthy, members }, { ...NO_HISTORY, retained: ['w1'] }, RULES);
  expect([namesIn(round, 'destroy'), namesIn(round, 'join'), round.retained]).toEqual([[], ['w5'], ['w1']]);
});
