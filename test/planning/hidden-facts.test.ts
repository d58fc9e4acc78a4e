/** Hides one machine, region, API or backup from an observed state. No guard may then allow more without consent. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import { forecast } from '../../src/planning/groups/forecast.ts';
import { machinesToFence } from '../../src/planning/groups/fence.ts';
import { NO_HISTORY } from '../../src/planning/groups/observed-state.ts';
import { nextRound } from '../../src/planning/groups/reconcile.ts';
import { decideFence } from '../../src/planning/lifecycle/fence.ts';
import { decideSuccession, reusedQuorum } from '../../src/planning/lifecycle/succession.ts';
import { planRecovery, usesBackup } from '../../src/planning/recovery/recover/plan.ts';
import { namesInSteps } from '../../src/planning/steps/irreversible.ts';
import { judgeLoss, judgeUnseenLoss } from '../../src/planning/topology/quorum.ts';
import { clusterDataAtRisk } from '../../src/planning/volumes/cluster-data.ts';
import { desiredStateOf, EMPTY_STATE, RULES } from './groups/states.ts';

const MANAGERS = ['mg0', 'mg1', 'mg2', 'mg3', 'mg4'];
const WORKERS = ['node1', 'node2', 'node3'];
const PLACES = ['ec2:a', 'ec2:b', 'ec2:c', 'hetzner:a'];

/** A `silent` machine runs, but does not answer. `isChosen` selects the machines that a command is about. */
const machinesNamed = (names) =>
  fc.tuple(
    ...names.map((name) =>
      fc.record({
        name: fc.constant(name),
        place: fc.constantFrom(...PLACES),
        state: fc.constantFrom('ready', 'silent', 'off', 'gone'),
        isChosen: fc.boolean(),
      }),
    ),
  );
const clusters = fc.constantFrom(1, 3, 5).chain((count) => machinesNamed([...MANAGERS.slice(0, count), ...WORKERS]));
const scopes = fc.constantFrom(...PLACES, 'ec2', 'hetzner');

const namesOf = (machines) => machines.map(({ name }) => name);
const managersIn = (cluster) => cluster.filter(({ name }) => MANAGERS.includes(name));
const isIn = ({ place }, scope) => scope !== null && `${place}:`.startsWith(`${scope}:`);
const outageOf = (scope) => ({ driver: scope.split(':')[0], region: scope.split(':')[1] ?? null, error: new Error() });
const recordOf = ({ name, place, state }) => {
  const { driver, region } = outageOf(place);
  return { name, id: name, driver, region, createdAt: null, status: state === 'off' ? 'off' : 'active', tags: {} };
};

/** `allowed(state, hidden)` returns what a guard allows without consent. `hidden` is null for the whole state. */
function expectNoMore(states, hiddenFacts, allowed) {
  const property = fc.property(states, hiddenFacts, (state, hidden) => {
    const known = allowed(state, null);
    expect(allowed(state, hidden).filter((act) => !known.includes(act))).toEqual([]);
  });
  return fc.assert(property, { seed: 1, numRuns: 2_000 });
}

/** An API can fail, or list nothing because the credentials are those of another account. */
const hiddenLists = fc.oneof(
  fc.record({ scope: scopes, isEmpty: fc.constant(false) }),
  fc.record({ scope: fc.constantFrom('ec2', 'hetzner'), isEmpty: fc.constant(true) }),
);

function fenceOf(cluster, machines, hidden) {
  const listed = cluster.filter((one) => one.state !== 'gone' && !isIn(one, hidden?.scope ?? null));
  const down = hidden === null || hidden.isEmpty ? [] : [outageOf(hidden.scope)];
  return decideFence(machines.map(recordOf), { machines: listed.map(recordOf), missing: [], doubles: [], down });
}

test('a rebuild, a restore or a relocation powers off no more machines', async () => {
  await expectNoMore(clusters, hiddenLists, (cluster, hidden) => {
    const former = cluster.filter((one) => one.state !== 'ready' && (one.isChosen || MANAGERS.includes(one.name)));
    const fence = fenceOf(cluster, former, hidden);
    const { runningQuorum } = decideSuccession({ fence, voters: namesOf(managersIn(cluster)) });
    return runningQuorum.length > 0 ? [] : namesOf(fence.powerOff);
  });
});

test('a restore erases the state of no more managers', async () => {
  await expectNoMore(clusters, fc.record({ scope: scopes }), (cluster, hidden) => {
    const voters = namesOf(managersIn(cluster));
    const silent = managersIn(cluster).filter(({ state }) => state !== 'ready');
    const replaced = silent.filter(({ isChosen }) => !isChosen);
    const succession = { fence: fenceOf(cluster, replaced, hidden), voters };
    if (reusedQuorum(fenceOf(cluster, silent, hidden), succession).length > 0) return [];
    return namesOf(silent.filter(({ state, isChosen }) => isChosen && state === 'silent'));
  });
});

test('belt stop and belt rm end no more managers', async () => {
  const questions = fc.tuple(clusters, fc.constantFrom('stop', 'destroy'));
  await expectNoMore(questions, fc.constantFrom(...MANAGERS), ([cluster, act], hidden) => {
    const managers = managersIn(cluster);
    const running = managers.filter(({ state }) => state === 'ready');
    const reachable = namesOf(running).filter((name) => name !== hidden);
    const unknown = namesOf(managers.filter(({ name, state }) => state === 'silent' || name === hidden));
    const question = {
      act,
      voters: namesOf(managers),
      reachable,
      losing: namesOf(managers.filter((one) => one.isChosen)),
    };

    const isAllowed = judgeLoss(question).allowed && judgeUnseenLoss(question, unknown).allowed;
    return isAllowed ? namesOf(running).filter((name) => question.losing.includes(name)) : [];
  });
});

function recoveryFacts(cluster, hidden) {
  const nodes = cluster.map((one) => {
    const isInOutage = isIn(one, hidden);
    const isUnknown = one.state === 'silent' || (isInOutage && one.state !== 'ready');
    const role = MANAGERS.includes(one.name) ? 'manager' : 'worker';
    return {
      name: one.name,
      role,
      datacenter: one.place,
      condition: isUnknown ? 'unreachable' : one.state,
      isInOutage,
    };
  });
  const ready = managersIn(cluster).filter(({ state }) => state === 'ready').length;
  const withoutQuorum = ready === 0 ? 'none' : 'lost';
  const copies = nodes
    .filter(({ role, condition }) => role === 'worker' && condition !== 'ready')
    .map(({ name, condition }) => ({ volume: name, node: name, isLost: condition === 'gone' }))
    .map((copy) => ({ ...copy, savedAt: hidden === `backup of ${copy.node}` ? null : 1 }));
  return {
    ...{ nodes, copies, hasCloudLists: true, outages: [], engines: [], blockedAddress: null, unfinishedRestore: null },
    ...{ unfinishedRelocation: [], unfinishedRejoins: [], returned: [], superseded: [] },
    failedRestarts: namesOf(cluster.filter(({ isChosen }) => isChosen)),
    protection: { resumable: [], hasSchedule: false, backupFault: null },
    quorum: ready > managersIn(cluster).length / 2 ? 'healthy' : withoutQuorum,
  };
}

test('belt recover restarts, abandons, replaces and restores no more', async () => {
  const hiddenFacts = fc.oneof(scopes, fc.constantFrom(...WORKERS.map((name) => `backup of ${name}`)));
  await expectNoMore(clusters, hiddenFacts, (cluster, hidden) => {
    const { stages } = planRecovery(recoveryFacts(cluster, hidden), {});
    // A stage with the whole state may depend on an earlier one, so only the stage that runs next counts as more.
    const ending = stages.filter(({ kind }) =>
      ['restart', 'abandon', 'rebuild', 'workers', 'volumes', 'restore'].includes(kind),
    );
    const counted = hidden === null ? ending : ending.filter((stage) => stage === stages[0] && !usesBackup(stage));
    return counted.flatMap(({ kind, nodes = [] }) => namesOf(nodes).map((name) => `${kind} ${name}`));
  });
});

test('healing destroys and powers off no more machines', async () => {
  const desired = desiredStateOf({
    mg: { role: 'manager', topology: '1/1', size: '1gb', regions: 'ec2:z' },
    node: { count: 3, size: '1gb', regions: PLACES.slice(1) },
  });
  const running = forecast(desired, EMPTY_STATE, NO_HISTORY, RULES).observed;

  await expectNoMore(machinesNamed(WORKERS), scopes, (workers, hidden) => {
    const members = new Map(running.members);
    for (const { name, state } of workers) {
      const member = { ...members.get(name) };
      if (state !== 'ready') member.node = { ...member.node, status: 'down', silentMs: 3_600_000 };
      if (state === 'off' || state === 'gone') member.machine = state;
      members.set(name, isIn(member, hidden) ? { ...member, machine: 'unknown', outage: 'ongoing' } : member);
    }
    const observed = { ...running, members, outages: hidden === null ? [] : [outageOf(hidden)] };
    const round = nextRound(desired, observed, NO_HISTORY, { ...RULES, attended: false });
    const ended = [...namesInSteps(round.steps, 'destroy'), ...machinesToFence(round, observed, [])];
    return ended.filter((name) => members.get(name).machine !== 'gone');
  });
});

test('belt destroy deletes no more data', async () => {
  const holders = fc.array(fc.constantFrom('none', 'found', 'missing'), { minLength: 1, maxLength: 3 });
  const hiddenFacts = fc.record({ at: fc.nat(2), what: fc.constantFrom('machine', 'backup') });
  await expectNoMore(holders, hiddenFacts, (states, hidden) => {
    const presences = new Map();
    const hosts = states.map((state, at) => {
      const what = hidden?.at === at ? hidden.what : null;
      const backup = { at: 1, node: WORKERS[at], to: 's3://backups' };
      presences.set(backup, what === 'backup' ? { state: 'unknown', why: 'down' } : { state });
      const items = [{ kind: 'volume', name: 'data', bytes: 1, ignored: null, users: [] }];
      const data = what === 'machine' ? { source: 'unknown', cause: 'down' } : { source: 'live', items, omitted: 0 };
      return { name: WORKERS[at], dockerId: null, data, backups: new Map(state === 'none' ? [] : [['data', backup]]) };
    });

    const { unsaved } = clusterDataAtRisk(hosts, null, presences);
    if (hidden === null) expect(unsaved).toHaveLength(states.filter((state) => state !== 'found').length);
    return unsaved.length > 0 ? [] : namesOf(hosts);
  });
});
