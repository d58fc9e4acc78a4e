import { expect, test } from 'vitest';

import { NO_STATE } from '../../../src/planning/engines/diagnose.ts';
import { obstacleIn } from '../../../src/planning/recovery/recover/obstacle.ts';
import { planRecovery, subjectsOf } from '../../../src/planning/recovery/recover/plan.ts';
import { rankTargets, withTarget } from '../../../src/planning/recovery/recover/targets.ts';

const PLACES = { mg0: 'eu-west-1', mg1: 'eu-west-2', mg2: 'us-east-1', node1: 'eu-west-1' };

/** A condition that ends in `!` is in a region whose API is down. */
function factsOf(conditions, more = {}, driver = 'ec2') {
  const nodes = Object.entries(PLACES).map(([name, region]) => ({
    name,
    role: name.startsWith('mg') ? 'manager' : 'worker',
    datacenter: `${driver}:${region}`,
    condition: (conditions[name] ?? 'ready').replace('!', ''),
    isInOutage: conditions[name]?.endsWith('!') ?? false,
    isStopped: false,
  }));
  const running = nodes.filter(({ role, condition }) => role === 'manager' && condition === 'ready').length;
  return {
    ...{ cluster: 'shop', nodes, isMesh: true, outages: [], hasCloudLists: true, engines: [], copies: [] },
    ...{ blockedAddress: null, unfinishedRestore: null, unfinishedRelocation: [], unfinishedRejoins: [], returned: [] },
    ...{ superseded: [], failedRestarts: [], protection: { resumable: [], hasSchedule: false, backupFault: null } },
    quorum: ['none', 'lost', 'healthy', 'healthy'][running],
    ...more,
  };
}

const all = (condition) => Object.fromEntries(Object.keys(PLACES).map((name) => [name, condition]));
const kindsOf = ({ stages }) => stages.map(({ kind }) => kind);
const LOST_COPY = { volume: 'data', node: 'node1', savedAt: 1, isLost: true };

test.each([
  ['nothing for a healthy cluster', {}, {}, []],
  ['a start instead of a rebuild', { mg0: 'off', mg1: 'off' }, {}, ['start']],
  ['a start and a rebuild instead of a restore', { mg0: 'gone', mg1: 'gone', mg2: 'off' }, {}, ['start', 'rebuild']],
  ['the start of a worker before the restore', { ...all('gone'), node1: 'off' }, {}, ['start', 'restore']],
  [
    'only the access if the firewalls block the operator',
    all('unreachable'),
    { blockedAddress: '192.0.2.1' },
    ['access'],
  ],
  ['no restore while a manager may be running', { ...all('gone'), mg2: 'unreachable' }, {}, []],
  ['a restore if the survivor has no Swarm state', { mg0: 'gone', mg1: 'gone' }, { engines: [NO_STATE] }, ['restore']],
  [
    'the start of a manager that may have it',
    { mg0: 'gone', mg1: 'off' },
    { engines: [NO_STATE] },
    ['start', 'rebuild'],
  ],
  ['a worker before its data', { node1: 'gone' }, { copies: [LOST_COPY] }, ['workers', 'volumes']],
  ['a restart instead of the replacement of an unreachable worker', { node1: 'unreachable' }, {}, ['restart']],
])('plans %s', (_title, conditions, more, kinds) => {
  expect(kindsOf(planRecovery(factsOf(conditions, more), {}))).toEqual(kinds);
});

test('only an operator gives up a region', () => {
  const facts = factsOf({ mg0: 'unreachable!', node1: 'unreachable!', mg2: 'off' });

  expect(planRecovery(facts, {})).toMatchObject({ stages: [{ kind: 'start' }], undecided: ['ec2:eu-west-1'] });
  expect(planRecovery(facts, { relocate: ['eu-west-2=x'] }).undecided).toEqual(['ec2:eu-west-1']);
  expect(kindsOf(planRecovery(facts, { relocate: ['eu-west-1=x'] }))).toEqual(['start', 'relocate']);
});

test('continues a relocation whose new machines have no agent yet, unless their API is down too', () => {
  const unfinished = { unfinishedRelocation: ['us-west-1=eu-west-1'] };

  expect(kindsOf(planRecovery(factsOf({ mg0: 'unreachable', node1: 'unreachable' }, unfinished), {}))).toEqual([
    'relocate',
  ]);
  expect(planRecovery(factsOf({ mg0: 'unreachable!', node1: 'unreachable!' }, unfinished), {}).undecided).toHaveLength(
    1,
  );
});

test("suspects the operator's connection if only the cloud answers", () => {
  const facts = factsOf(all('unreachable'));

  expect(planRecovery(facts, {})).toEqual({ stages: [], undecided: [] });
  expect(obstacleIn(facts).hint.text).toContain('your own connection');
});

test("restores the operator's own servers only with --onto", () => {
  const facts = factsOf(all('unreachable'), {}, 'generic');

  expect(obstacleIn(facts).hint.text).toContain('--onto');
  expect(kindsOf(planRecovery(facts, { onto: ['root@192.0.2.9'] }))).toEqual(['restore']);
});

test('tries a stage once, and then names what is missing', () => {
  const facts = factsOf({ node1: 'off' });
  const tried = new Set(planRecovery(facts, {}).stages.flatMap(subjectsOf));

  expect(kindsOf(planRecovery(facts, {}, tried))).toEqual(['abandon', 'workers']);

  for (const subject of planRecovery(facts, {}, tried).stages.flatMap(subjectsOf)) tried.add(subject);
  expect(planRecovery(facts, {}, tried).stages).toEqual([]);
  expect(obstacleIn(facts)).toMatchObject({ code: 'refused', message: 'node1 is powered off.' });
});

test('proposes a nearby region without managers first', () => {
  const place = 'ec2:eu-west-1';
  const regions = ['ap-south-1', 'eu-west-1', 'eu-west-2', 'eu-west-3'];

  expect(rankTargets({ facts: factsOf({}), place, lost: [place], regions, chosen: [] })).toEqual([
    'ec2:eu-west-3',
    'ec2:ap-south-1',
    'ec2:eu-west-2',
    'ec2:us-east-1',
  ]);
});

test('redirects a relocation whose target is lost too', () => {
  expect(withTarget(['a=d', 'b=e'], 'ec2:d', 'ec2:g')).toEqual(['a=g', 'b=e', 'ec2:d=g']);
});
