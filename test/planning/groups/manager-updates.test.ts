/** An update of the managers tries the new machine before it gives up a working one. */
import { expect, test } from 'vitest';

import { applyRound, forecast } from '../../../src/planning/groups/forecast.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { desiredStateOf, EMPTY_STATE, RULES } from './states.ts';

const MANAGERS = { role: 'manager', topology: '3/3', regions: ['a', 'b', 'c'], size: '1gb', names: 'mg[0:9]' };
const ONE_REGION = { topology: '3/1', regions: ['a'] };

const desiredFor = (changes = {}) => desiredStateOf({ mg: { ...MANAGERS, ...changes } });
const built = (changes = {}) => forecast(desiredFor(changes), EMPTY_STATE, NO_HISTORY, RULES).observed;
const next = (desired, observed) => nextRound(desired, observed, NO_HISTORY, RULES);
const lines = ({ steps }) => steps.map((step) => `${step.do} ${step.on.join()}`);

function withNode(observed, name, changes) {
  const member = observed.members.get(name);
  const members = new Map(observed.members).set(name, { ...member, node: { ...member.node, ...changes } });
  return { ...observed, members };
}

test.each([
  ['setup', {}, { size: '2gb', packages: ['htop'] }],
  ['size, in one region', ONE_REGION, { ...ONE_REGION, size: '2gb' }],
  ['region', {}, { regions: ['a', 'b', 'd'] }],
  ['layout', ONE_REGION, {}],
  ['layout of two managers', { topology: '2/1', regions: ['a'] }, { topology: '2/2', regions: ['a', 'b'] }],
])('no manager is missing at any step of a new %s', (_change, before, after) => {
  const observed = built(before);
  const plan = forecast(desiredFor(after), observed, NO_HISTORY, RULES);
  const acts = plan.steps.map((step) => step.do).filter((act) => ['promote', 'leave', 'destroy'].includes(act));

  expect(plan.steps[0].do).toBe('create');
  expect(acts.join(' ')).toMatch(/^(promote leave destroy ?)+$/);
  expect([plan.waits, plan.observed.voters.length]).toEqual([[], observed.voters.length]);
});

test('a successor must stay healthy as a worker before it is promoted', () => {
  const desired = desiredFor({ size: '2gb' });
  const created = applyRound(desired, built(), next(desired, built()));
  const joined = applyRound(desired, created, next(desired, created));

  const early = next(desired, withNode(joined, 'mg3', { memberMs: 1_000 }));
  expect(early).toMatchObject({ steps: [], waits: [{ why: expect.stringContaining('mg3: must stay healthy') }] });
  expect(lines(next(desired, joined))).toEqual(['promote mg3']);
});

test('a successor replaces a manager without data first', () => {
  const observed = withNode(built(ONE_REGION), 'mg2', { keepsData: true });
  const plan = forecast(desiredFor({ ...ONE_REGION, size: '2gb' }), observed, NO_HISTORY, RULES);
  expect(lines(plan)).toContain('destroy mg1');
  expect(plan.observed.voters).toHaveLength(3);
  expect(plan.observed.voters).toContain('mg2');
});

const priced = (desired) => ({ ...desired, groups: desired.groups.map((one) => ({ ...one, pricePerHour: 1 })) });

test.each([
  ['names or limits', desiredFor({ size: '2gb', names: 'mg[0:2]' })],
  ['names or limits', { ...desiredFor({ size: '2gb' }), machinesMax: 3 }],
  ['names or limits', { ...priced(desiredFor({ size: '2gb' })), priceMax: 3 }],
  ['update.surge is 0', desiredFor({ size: '2gb', update: { surge: 0 } })],
])('the plan reports why a manager is removed first: %s', (cause, desired) => {
  const round = next(desired, built());
  expect(lines(round)).toEqual(['drain mg1', 'leave mg1', 'destroy mg1']);
  expect(round.steps[1].why).toContain(cause);
});

test('a plan names the machines that are destroyed once the new managers have proved healthy', () => {
  const desired = desiredFor({ size: '2gb' });
  const young = ['mg0', 'mg1', 'mg2'].reduce((state, name) => withNode(state, name, { memberMs: 1_000 }), built());
  const plan = forecast(desired, young, NO_HISTORY, RULES, { throughWaits: true });

  expect(forecast(desired, young, NO_HISTORY, RULES).steps).toEqual([]);
  expect(lines(plan)).toEqual(lines(forecast(desired, built(), NO_HISTORY, RULES)));
  expect(plan.waits).toMatchObject([{ why: expect.stringContaining('must stay healthy') }]);
});

test('a plan names a manager that is replaced when heal.after ends', () => {
  const silent = { ...withNode(built(), 'mg2', { status: 'down', silentMs: 1_000 }), reachable: ['mg0', 'mg1'] };
  const plan = forecast(desiredFor(), silent, NO_HISTORY, RULES, { throughWaits: true });

  expect(lines(plan)).toContain('destroy mg2');
  expect(plan.waits).toMatchObject([{ skipCommand: 'belt swarm replace mg2' }]);
});
