/** Complete plans for a declared cluster: their steps and order, and that they pass the plan checker. */
import { expect, test } from 'vitest';

import { forecast } from '../../../src/planning/groups/forecast.ts';
import { type Group, defaultMachineLimit } from '../../../src/planning/groups/group.ts';
import { recordRoundStart, recordObservation } from '../../../src/planning/groups/history.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import {
  NO_HISTORY,
  type RoundPolicy,
  type ObservedMember,
  type ObservedNode,
  type ObservedState,
} from '../../../src/planning/groups/observed-state.ts';
import { checkSteps } from '../../../src/planning/steps/check.ts';
import { compressNames } from '../../../src/range/compress.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from './states.ts';

const MANAGERS = { role: 'manager', topology: '3/3', regions: ['a', 'b', 'c'], size: '1gb', names: 'mg[0:9]' };
const WEB = { count: 4, regions: ['a', 'b'], size: '1gb', names: 'web[1:9]', labels: { tier: 'web' } };

/** Checks the plan, and returns its steps (such as `create web[1:4]`) and the resulting state. */
function plan(
  groups: Record<string, object>,
  from: ObservedState = EMPTY_STATE,
): { steps: string[]; observed: ObservedState } {
  const desired = desiredStateOf(groups);
  const { steps, waits, observed } = forecast(desired, from, NO_HISTORY, RULES);
  const wanted = desired.groups.find(({ role }) => role === 'manager')?.count ?? 0;
  const { voters, reachable, leader } = from;
  expect(
    checkSteps({ managers: voters, reachable, leader, wanted: Math.min(wanted, voters.length || 99) }, steps),
  ).toEqual([]);
  expect(waits).toEqual([]);
  expect(forecast(desired, observed, NO_HISTORY, RULES).steps).toEqual([]);
  return { steps: steps.map((step) => `${step.do} ${compressNames(step.on)}`), observed };
}

test('creates a cluster from scratch', () => {
  const { steps, observed } = plan({ managers: MANAGERS, web: WEB });
  expect(steps).toEqual([
    'create mg[0:2]',
    'create web[1:4]',
    'init mg0',
    'join mg[1:2]',
    'join web[1:4]',
    'label web[1:4]',
  ]);
  expect([...observed.members.values()].map(({ name, place }) => `${name} ${place}`)).toEqual([
    'mg0 a',
    'mg1 b',
    'mg2 c',
    'web1 a',
    'web2 b',
    'web3 a',
    'web4 b',
  ]);
});

test('changes the count, topology and labels of existing groups', () => {
  const { observed } = plan({ managers: MANAGERS, web: WEB });
  const five = plan(
    { managers: { ...MANAGERS, topology: '5/3' }, web: { ...WEB, count: 2, labels: { tier: 'x' } } },
    observed,
  );
  expect(five.steps).toEqual([
    'create mg[3:4]',
    'join mg[3:4]',
    'label web[1:4]',
    'promote mg[3:4]',
    'drain web[3:4]',
    'leave web[3:4]',
    'destroy web[3:4]',
  ]);
  const three = plan({ managers: MANAGERS, web: { ...WEB, count: 2, labels: { tier: 'x' } } }, five.observed);
  expect(three.steps.filter((step) => /mg/.test(step))).toEqual([
    'drain mg3',
    'leave mg3',
    'destroy mg3',
    'drain mg4',
    'leave mg4',
    'destroy mg4',
  ]);
});

test('replaces workers in waves, and managers one by one after their successors, the leader last', () => {
  const { observed } = plan({ managers: MANAGERS, web: WEB });
  const update = { canary: 1, parallel: 2, surge: 2 };
  const { steps } = plan({ managers: { ...MANAGERS, size: '2gb' }, web: { ...WEB, size: '2gb', update } }, observed);
  const leader = steps.findIndex((step) => step.startsWith('lead'));
  expect(steps.slice(0, 6)).toEqual(['create mg3', 'join mg3', 'promote mg3', 'drain mg1', 'leave mg1', 'destroy mg1']);
  expect(steps.slice(leader - 1, leader + 2)).toEqual([
    'drain mg0',
    expect.stringMatching(/^lead mg[1-3]/),
    'leave mg0',
  ]);
  expect(steps.filter((step) => /^(create|destroy) web/.test(step))).toEqual([
    'create web5',
    'destroy web3',
    'create web[3,6]',
    'destroy web[1,4]',
    'create web1',
    'destroy web2',
  ]);
});

test('replaces machines whose names are no longer in the file', () => {
  const { observed } = plan({ managers: MANAGERS, web: { ...WEB, count: 1 } });
  const groups = { managers: { ...MANAGERS, names: 'mg[1:9]' }, web: { ...WEB, count: 1, names: 'w[1:9]' } };
  const {
    steps,
    waits,
    observed: after,
  } = forecast(desiredStateOf(groups, { managers: ['mg0'], web: ['web1', 'web2'] }), observed, NO_HISTORY, RULES);
  expect([waits, [...after.members.keys()].toSorted()]).toEqual([[], ['mg1', 'mg2', 'mg3', 'w1']]);
  expect(steps.map((step) => `${step.do} ${compressNames(step.on)}`).slice(-6)).toEqual([
    'create w1',
    'join w1',
    'label w1',
    'drain web1',
    'leave web1',
    'destroy web1',
  ]);
});

test('adds the replacement first if there are only one or two managers', () => {
  const one = { ...MANAGERS, topology: '1/1', regions: ['a'] };
  const { observed } = plan({ managers: one });
  const { steps } = plan({ managers: { ...one, size: '2gb' } }, observed);
  expect(steps).toEqual(['create mg1', 'join mg1', 'promote mg1', 'drain mg0', 'lead mg1', 'leave mg0', 'destroy mg0']);
  const two = plan(
    { managers: { ...MANAGERS, topology: '2/2', regions: ['a', 'b'] } },
    plan({ managers: one }).observed,
  );
  const moved = plan({ managers: { ...MANAGERS, topology: '2/2', regions: ['a', 'b'], size: '2gb' } }, two.observed);
  expect(moved.steps.filter((step) => step.startsWith('destroy'))).toEqual(['destroy mg1', 'destroy mg0']);
});

test('resumes a run that was killed before it destroyed a machine to be recreated', () => {
  const desired = desiredStateOf({ managers: { ...MANAGERS, size: '2gb', names: 'mg[0:2]' } });
  const { observed } = plan({ managers: MANAGERS });
  const history = { ...NO_HISTORY, removals: [{ at: 0, names: 'mg1' }] };
  const { steps, waits } = forecast(desired, observed, history, RULES);
  expect([steps.filter((step) => step.do === 'create').flatMap(({ on }) => on), waits]).toEqual([
    ['mg1', 'mg2', 'mg0'],
    [],
  ]);
});

test('moves machines to other regions', () => {
  const { observed } = plan({ managers: MANAGERS, web: WEB });
  const moved = plan(
    { managers: { ...MANAGERS, regions: ['a', 'b', 'd'] }, web: { ...WEB, regions: ['b', 'c'] } },
    observed,
  );
  expect([...moved.observed.members.values()].map(({ name, place }) => `${name} ${place}`).toSorted()).toEqual(
    expect.arrayContaining(['mg0 a', 'mg1 b', 'mg3 d']),
  );
  expect([...moved.observed.members.values()].filter(({ place }) => place === 'c')).toHaveLength(2);
});

test('removes the machines of a group that is no longer declared', () => {
  const { observed } = plan({ managers: MANAGERS, web: WEB });
  expect(plan({ managers: MANAGERS, web: { ...WEB, count: 0 } }, observed).steps).toEqual([
    'drain web[1:4]',
    'leave web[1:4]',
    'destroy web[1:4]',
  ]);
});

test('the advice for the engine of the only node accepts its downtime, and no loss of data', () => {
  const groups = { managers: { ...MANAGERS, topology: '1/1', regions: MANAGERS.regions.slice(0, 1) } };
  const { observed } = plan(groups);
  const members = new Map(
    [...observed.members].map(([name, one]) => [name, { ...one, node: { ...one.node, targetEngine: '27' } }]),
  );
  expect(nextRound(desiredStateOf(groups), { ...observed, members }, NO_HISTORY, RULES).waits).toMatchObject([
    { next: 'belt swarm upgrade --engine 27 --allow-quorum-loss mg0' },
  ]);
});

test('upgrades engines in place, and resumes a killed run', () => {
  const desired = desiredStateOf({ managers: MANAGERS, web: WEB });
  const { observed } = plan({ managers: MANAGERS, web: WEB });
  const older = (names: RegExp, drained?: string): ObservedState => {
    const members = [...observed.members].map(([name, member]) => {
      const node = member.node && {
        ...member.node,
        drained: name === drained,
        targetEngine: names.test(name) ? '27' : undefined,
      };
      return [name, { ...member, node }] as const;
    });
    return { ...observed, members: new Map(members) };
  };
  const summarize = (from: ObservedState, history = NO_HISTORY): string[] => {
    const { steps, waits } = forecast(desired, from, history, RULES);
    const { voters, reachable, leader } = from;
    expect([waits, checkSteps({ managers: voters, reachable, leader }, steps)]).toEqual([[], []]);
    return steps.filter((step) => step.do !== 'drain').map((step) => `${step.do} ${compressNames(step.on)}`);
  };
  const managers = [
    'upgrade mg1',
    'activate mg1',
    'upgrade mg2',
    'activate mg2',
    'lead mg1',
    'upgrade mg0',
    'activate mg0',
  ];
  const workers = ['web1', 'web2', 'web3', 'web4'].flatMap((name) => [`upgrade ${name}`, `activate ${name}`]);
  expect(summarize(older(/./))).toEqual([...managers, ...workers]);
  // Workers that share a stateful service are never upgraded together.
  const together = desiredStateOf({ managers: MANAGERS, web: { ...WEB, update: { parallel: 3 } } });
  const batches = (from: ObservedState): string[] =>
    forecast(together, from, NO_HISTORY, RULES).steps.flatMap((step) =>
      step.do === 'upgrade' ? [compressNames(step.on)] : [],
    );
  const stateful = new Map(['web2', 'web3'].map((name) => [name, ['db']]));
  expect(batches(older(/web/))).toEqual(['web1', 'web[2:4]']);
  expect(batches({ ...older(/web/), roll: { stateful, standIns: [] } })).toEqual(['web1', 'web[2,4]', 'web3']);
  const refusals = { 'web engine 27': { why: 'nobody offers it', at: 0, times: 1 } };
  expect(nextRound(desired, older(/web/), { ...NO_HISTORY, refusals }, RULES)).toMatchObject({
    steps: [],
    waits: [{ group: 'web', why: 'engine upgrade skipped: nobody offers it', forMs: null }],
  });
  // The next run reactivates only the nodes that this run drains.
  const from = older(/web/, 'web3');
  const started = recordRoundStart(NO_HISTORY, nextRound(desired, from, NO_HISTORY, RULES), 0, 'here');
  expect([started.renewing, recordObservation(started, older(/web4/, 'web2'), new Set(), 0).renewing]).toEqual([
    ['web[1:2,4]'],
    ['web2'],
  ]);
  // A node that an operator drained stays drained. A node that the killed run drained is reactivated.
  expect(summarize(older(/web4/, 'web3'))).toEqual(workers.slice(-2));
  expect(summarize(older(/web4/, 'web3'), { ...NO_HISTORY, renewing: ['web[1:4]'] })).toEqual([
    'activate web3',
    ...workers.slice(-2),
  ]);
});

test('pauses an update whose first machine fails to join, and reports the cause', () => {
  const { observed } = plan({ managers: MANAGERS, web: WEB });
  const late = { name: 'web5', place: 'a', machine: 'there', ageMs: 1e6, mark: '2gb', node: null } as const;
  const history = { ...NO_HISTORY, troubles: { web5: { why: 'the disk is full', at: 0, times: 1 } } };
  const desired = desiredStateOf({ managers: MANAGERS, web: { ...WEB, size: '2gb' } });
  expect(
    nextRound(desired, { ...observed, members: new Map([...observed.members, ['web5', late]]) }, history, RULES),
  ).toMatchObject({
    steps: [],
    pauses: {
      web: 'web5, the first machine of an update, did not join the swarm within 15 minutes (the disk is full)',
    },
  });
});

test('the controller replaces machines that vanish before joining, within its budget', () => {
  const groups = { managers: MANAGERS, web: { ...WEB, heal: { budget: '3/1h' } } };
  const { observed } = plan({ ...groups, web: { ...WEB, count: 2 } });
  const lost = new Map([['web4', 60_000]]);
  const round = (heals: number, wanted: ObservedState = { ...observed, lost }, attended = false) => {
    const history = { ...NO_HISTORY, heals: { web: Array.from({ length: heals }, () => 0) } };
    const { steps, heals: spent, waits } = nextRound(desiredStateOf(groups), wanted, history, { ...RULES, attended });
    return [steps.flatMap(({ on }) => on), spent['web'], waits.map(({ forMs }) => forMs)];
  };
  expect(round(2)).toEqual([['web3', 'web4'], ['web4'], []]);
  expect(round(3)).toEqual([['web3'], [], [3_600_000]]);
  expect(round(3, { ...observed, lost: new Map([['web4', 3_600_000]]) })).toEqual([['web3', 'web4'], undefined, []]);
  expect(round(3, { ...observed, lost }, true)).toEqual([['web3', 'web4'], undefined, []]);
});

test('apply recreates lost machines, and uses the budget for those that vanish during the run', () => {
  const groups = { managers: MANAGERS, web: { ...WEB, heal: { budget: '3/1h' } } };
  const { observed } = plan({ ...groups, web: { ...WEB, count: 3 } });
  const round = (lostMs: number, heals: number) => {
    const history = { ...NO_HISTORY, heals: { web: Array.from({ length: heals }, () => 0) } };
    const rules = { ...RULES, attended: true, since: RULES.now - 60_000 };
    const { steps, waits } = nextRound(
      desiredStateOf(groups),
      { ...observed, lost: new Map([['web4', lostMs]]) },
      history,
      rules,
    );
    return [steps.flatMap(({ on }) => on), waits.map(({ forMs, next }) => [forMs, next])];
  };
  expect([round(60_000, 3), round(30_000, 2)]).toEqual([
    [['web4'], []],
    [['web4'], []],
  ]);
  expect(round(30_000, 3)).toEqual([[], [[null, 'belt group resume web']]]);
});

test('a replacement keeps workers spread across their regions', () => {
  for (const count of [2, 4, 5]) {
    const web = { ...WEB, count };
    const { observed } = plan({ managers: MANAGERS, web });
    const later = plan({ managers: MANAGERS, web: { ...web, size: '2gb' } }, observed).observed;
    const places = [...later.members.values()].flatMap(({ name, place }) => (name.startsWith('web') ? [place] : []));
    expect(Math.abs(places.filter((place) => place === 'a').length - count / 2)).toBeLessThan(1);
  }
});

test('the price limit includes the machines that other groups create in the same round', () => {
  const desired = desiredStateOf({ managers: MANAGERS, web: { ...WEB, count: 9 } });
  const groups = desired.groups.map((group) => ({ ...group, pricePerHour: group.role === 'manager' ? 0.5 : 0.1 }));
  const { observed, waits } = forecast({ ...desired, groups, priceMax: 2 }, EMPTY_STATE, NO_HISTORY, RULES);
  expect([observed.members.size, waits.map(({ why }) => why)]).toEqual([
    8,
    [expect.stringContaining('price limit of 2 per hour')],
  ]);
});

test('apply retries a previously refused create once', () => {
  const { observed } = plan({ managers: MANAGERS });
  const failure = { why: 'the quota is used up', at: 0, times: 9 };
  const history = { ...NO_HISTORY, refusals: { 'web a': failure, 'web b': failure } };
  const waits = (rules: object) =>
    nextRound(desiredStateOf({ managers: MANAGERS, web: WEB }), observed, history, rules as RoundPolicy);
  expect(waits({ now: 2, attended: true, since: 1 }).steps).toMatchObject([{ do: 'create', on: { length: 4 } }]);
  for (const rules of [{ attended: true, since: 0 }, { attended: false }])
    expect(waits({ now: 2, ...rules }).steps).toEqual([]);
});

test('promotes the managers of a renamed group alongside the old ones, but adds no extras while one is dead', () => {
  const five = { ...MANAGERS, topology: '5/3' };
  const desired = desiredStateOf({ masters: { ...five, names: 'ma[0:9]' }, web: WEB });
  const old = { ...desiredStateOf({ managers: five }).groups[0], role: 'worker', count: 0, layout: null, regions: [] };
  const groups = [...desired.groups, old as Group];
  const renamed = { ...desired, groups, machinesMax: defaultMachineLimit(groups, { managers: five as never }) };
  const { observed: later, waits } = forecast(renamed, plan({ managers: five, web: WEB }).observed, NO_HISTORY, RULES);
  expect([waits, later.voters.toSorted()]).toEqual([[], ['ma0', 'ma1', 'ma2', 'ma3', 'ma4']]);

  const { observed } = plan({ managers: MANAGERS, web: WEB });
  const members = new Map([...observed.members, ...later.members]);
  const unreachable = members.get('mg2') as ObservedMember;
  members.set('mg2', {
    ...unreachable,
    machine: 'off',
    node: { ...(unreachable.node as ObservedNode), status: 'down', silentMs: 1 },
  });
  const { steps } = nextRound(renamed, { ...observed, members, reachable: ['mg0', 'mg1'] }, NO_HISTORY, RULES);
  expect(steps.map((step) => `${step.do} ${compressNames(step.on)}`)).toEqual(['promote ma0', 'promote ma1']);
});
