/** Per-group setup and plain machines in the planner. */
import { expect, test } from 'vitest';

import { forecast } from '../../../src/planning/groups/forecast.ts';
import { NO_HISTORY, type ObservedState } from '../../../src/planning/groups/observed-state.ts';
import { machinesToBootstrap, nextRound } from '../../../src/planning/groups/reconcile.ts';
import { plainDataRisk, SETUP_FAILED, setupLookup, setupsOf } from '../../../src/planning/groups/setup-state.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from './states.ts';

const desiredFor = (changes: Record<string, object> = {}) =>
  desiredStateOf({
    mg: { role: 'manager', topology: '3/1', size: '1gb', packages: ['htop'], ...changes['mg'] },
    web: { count: 3, size: '1gb', packages: ['htop'], ...changes['web'] },
    nfs: { role: 'none', count: 1, size: 'plain-1gb', ...changes['nfs'] },
  });
const built = forecast(desiredFor(), EMPTY_STATE, NO_HISTORY, RULES);
const lines = ({ steps }) => steps.map((step) => `${step.do} ${step.on.join()}`);

/** The converged cluster with `changes` to its members, and the data risk that an observation adds. */
function observedWith(changes: Record<string, object> = {}): ObservedState {
  const members = [...built.observed.members].map(([name, before]) => {
    const seen = { ...before, ...changes[name] };
    return [name, name.startsWith('nfs') ? { ...seen, dataRisk: plainDataRisk(seen) } : seen] as const;
  });
  return { ...built.observed, members: new Map(members) };
}

test('every machine is set up before it joins, and a plain machine never joins', () => {
  expect(lines(built).filter((line) => !line.startsWith('create'))).toEqual([
    'setup mg1,mg2,mg3',
    'init mg1',
    'join mg2,mg3',
    'setup web1,web2,web3,nfs1',
    'join web1,web2,web3',
  ]);
  expect(built.waits).toEqual([]);
  expect(machinesToBootstrap(desiredFor(), observedWith(), NO_HISTORY, RULES)).toEqual([]);
});

test.each(['mg', 'web'])('an update of %s sets up each replacement before it joins', (group) => {
  const { steps, waits } = forecast(desiredFor({ [group]: { size: '2gb' } }), observedWith(), NO_HISTORY, RULES);
  const acts = steps.map((step) => step.do).filter((act) => ['create', 'setup', 'join'].includes(act));
  expect(acts).toEqual([1, 2, 3].flatMap(() => ['create', 'setup', 'join']));
  expect(waits).toEqual([]);
});

test('a machine is not set up while it is being bootstrapped', () => {
  const observed = observedWith({ web1: { node: null, setup: undefined, isBootstrapping: true } });
  expect(nextRound(desiredFor(), observed, NO_HISTORY, RULES).steps).toEqual([]);
});

test('restored nodes are set up in place, a canary first', () => {
  const bare = { setup: undefined };
  const observed = observedWith({ web1: bare, web2: bare, web3: bare });
  const planned = forecast(desiredFor({ web: { update: { parallel: 5 } } }), observed, NO_HISTORY, RULES);
  expect(lines(planned)).toEqual(['setup web1', 'setup web2,web3']);
});

test.each([
  ['an update', { size: 'plain-2gb' }],
  ['scaling down', { count: 0 }],
  ['a change to workers', { role: 'worker', size: '1gb' }],
])('%s destroys a plain machine only with force, and never joins it', (_, nfs) => {
  const careful = forecast(desiredFor({ nfs }), observedWith(), NO_HISTORY, RULES);
  expect(careful.steps.filter(({ on }) => on.includes('nfs1'))).toEqual([]);
  expect(careful.waits).toContainEqual(expect.objectContaining({ next: 'belt apply --allow-data-loss' }));
  const forced = forecast(desiredFor({ nfs }), observedWith(), NO_HISTORY, { ...RULES, force: true });
  expect(lines(forced)).toContain('destroy nfs1');
  expect(forced.waits).toEqual([]);
});

test('a plain machine is replaced without force only if it never went into service', () => {
  const unattended = { ...RULES, attended: false };
  const round = (nfs1: object) => nextRound(desiredFor(), observedWith({ nfs1 }), NO_HISTORY, unattended);
  expect(lines(round({ machine: 'broken', setup: undefined }))).toEqual(['destroy nfs1']);
  expect(lines(round({ machine: 'broken' }))).toEqual([]);
  expect(round({ machine: 'off', ageMs: 1e9 })).toMatchObject({ steps: [], waits: [{ why: 'nfs1: powered off' }] });
  const failed = observedWith({ nfs1: { setup: SETUP_FAILED } });
  expect(lines(forecast(desiredFor({ nfs: { size: 'plain-2gb' } }), failed, NO_HISTORY, RULES))).toContain(
    'destroy nfs1',
  );
});

test('a newer machine does not inherit the setup of its name', () => {
  const setupOf = setupLookup({ ...NO_HISTORY, setups: setupsOf(observedWith({ web2: { createdAt: 500 } })) });
  expect([setupOf('web2', 500), setupOf('web2', 501), setupOf('web9', 0)]).toEqual(['1gb', undefined, undefined]);
});
