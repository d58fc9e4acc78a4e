/** The healing budget counts actual replacements, not failures that the controller observes and cannot repair. */
import { expect, test } from 'vitest';

import { forecast } from '../../../src/planning/groups/forecast.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from './states.ts';

const desiredFor = (count: number) =>
  desiredStateOf({
    managers: { role: 'manager', topology: '1/1', size: '1gb', names: 'mg[0:9]' },
    web: { count, size: '1gb', names: 'web[1:20]', heal: { budget: '1/1h' } },
  });
const { observed } = forecast(desiredFor(10), EMPTY_STATE, NO_HISTORY, RULES);
const UNATTENDED = { ...RULES, attended: false };

function afterFailure(name, keepsData, rules = UNATTENDED, desired = desiredFor(10)) {
  const member = observed.members.get(name);
  const node = { ...member.node, status: 'down', silentMs: 1e9, keepsData };
  const members = new Map(observed.members).set(name, { ...member, machine: 'off', node });
  const reachable = observed.reachable.filter((one) => one !== name);
  const { steps, waits } = forecast(desired, { ...observed, reachable, members }, NO_HISTORY, rules);
  const { heals } = nextRound(desired, { ...observed, reachable, members }, NO_HISTORY, rules);
  const targetsOf = (action) => steps.flatMap((step) => (step.do === action ? step.on : []));
  return { destroyed: targetsOf('destroy'), created: targetsOf('create'), heals: heals['web'] ?? [], waits };
}

test('a dead node with data gets a replacement from the budget, and is left in place', () => {
  const { waits, ...done } = afterFailure('web1', true);
  expect(done).toEqual({ destroyed: [], created: ['web11'], heals: ['web1'] });
  expect(waits).toEqual([
    expect.objectContaining({ why: expect.stringMatching(/not destroyed.*belt rm --allow-data-loss web1/) }),
  ]);
  expect(afterFailure('web2', false)).toEqual({ destroyed: ['web2'], created: ['web2'], heals: ['web2'], waits: [] });
  expect(afterFailure('web1', true, { ...UNATTENDED, force: true }).destroyed).toEqual(['web1']);
});

test('a machine that is left in place counts against a declared limit', () => {
  const limited = { ...desiredFor(10), machinesMax: 11, hasMachineLimit: true };
  expect(afterFailure('web1', true, UNATTENDED, limited)).toMatchObject({ destroyed: [], created: [] });
});

test('a vanished machine uses no budget while no replacement can be created', () => {
  const history = { ...NO_HISTORY, refusals: { 'web a': { why: 'it is full', at: 0, times: 1 } } };
  const { steps, heals } = nextRound(
    desiredFor(11),
    { ...observed, lost: new Map([['web11', 1]]) },
    history,
    UNATTENDED,
  );
  expect([steps, heals['web'] ?? []]).toEqual([[], []]);
});

test('an agent that is unreachable right after a round gets time to reconnect', () => {
  const member = observed.members.get('web1');
  const node = { ...member.node, status: 'down', engine: 'ready' };
  const unreachable = { ...observed, members: new Map(observed.members).set('web1', { ...member, node }) };
  const waitMs = (settlingMs) =>
    nextRound(desiredFor(10), unreachable, NO_HISTORY, { ...RULES, settlingMs }).waits[0].forMs;
  expect([waitMs(20_000), waitMs(0)]).toEqual([20_000, null]);
});
