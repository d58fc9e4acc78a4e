import { expect, test } from 'vitest';

import { BeltError, cmd } from '../../../src/errors.ts';
import { formatHint } from '../../../src/hint.ts';
import { NO_PROTECTION } from '../../../src/planning/recovery/recover/facts.ts';
import { obstacleIn } from '../../../src/planning/recovery/recover/obstacle.ts';
import { planRecovery, usesBackup } from '../../../src/planning/recovery/recover/plan.ts';

const PLACES = { mg0: 'docker:a', mg1: 'docker:b', mg2: 'docker:c', node1: 'docker:c' };
const DATA = { volume: 'pg', node: 'node1', savedAt: 1, isLost: false };

const factsWith = (conditions, more = {}, own = {}) => ({
  cluster: 'shop',
  quorum: 'healthy',
  nodes: Object.entries(PLACES).map(([name, datacenter]) => ({
    name,
    datacenter,
    role: name.startsWith('mg') ? 'manager' : 'worker',
    condition: conditions[name] ?? 'ready',
    isInOutage: false,
    isStopped: false,
    ...own[name],
  })),
  isMesh: false,
  outages: [],
  hasCloudLists: true,
  engines: [],
  copies: [],
  blockedAddress: null,
  unfinishedRestore: null,
  unfinishedRelocation: [],
  unfinishedRejoins: [],
  returned: [],
  superseded: [],
  failedRestarts: [],
  protection: NO_PROTECTION,
  ...more,
});
const stagesOf = (facts, ...tried) => planRecovery(facts, {}, new Set(tried)).stages;
const kindsOf = (facts, ...tried) => stagesOf(facts, ...tried).map(({ kind }) => kind);
const adviceOf = (facts) => formatHint(obstacleIn(facts).hint);
const HUNG = { node1: 'unreachable' };

test('a machine that hangs is restarted, and only replaced once that has failed', () => {
  const facts = factsWith(HUNG, { copies: [DATA] });
  expect(kindsOf(facts)).toEqual(['restart']);
  expect(kindsOf(facts, 'restart node1')).toEqual(['abandon', 'workers', 'volumes']);
  expect(kindsOf({ ...facts, failedRestarts: ['node1'] })).toEqual(['abandon', 'workers', 'volumes']);
});

test.each([
  ['with a backup', [DATA], true],
  ['without a backup', [{ ...DATA, savedAt: null }], true],
  ['on a cloud disk', [{ ...DATA, isOnDisk: true }], false],
  ['on another node', [{ ...DATA, node: 'mg0' }], false],
])('giving up a machine with data %s', (_name, copies, requiresConsent) => {
  const [abandon] = stagesOf(factsWith(HUNG, { copies }), 'restart node1');
  expect(usesBackup(abandon)).toBe(requiresConsent);
});

test.each([
  ['without quorum', { quorum: 'lost' }, {}],
  ["without the cloud's list", { hasCloudLists: false }, {}],
  ['on an own server', {}, { node1: { datacenter: 'generic:default' } }],
])('nothing is restarted or given up %s', (_name, more, own) => {
  const facts = factsWith(HUNG, more, own);
  for (const tried of [[], ['restart node1']])
    expect(kindsOf(facts, ...tried).filter((kind) => ['restart', 'abandon'].includes(kind))).toEqual([]);
});

test('a machine with a hung agent is restarted after its repair has failed, unless it refuses connections', () => {
  const refusing = { node1: { failure: new BeltError('unreachable', 'refused', { reason: 'ECONNREFUSED' }) } };
  expect(kindsOf(factsWith({ node1: 'no-agent' }))).toEqual(['agents']);
  expect(kindsOf(factsWith({ node1: 'no-agent' }), 'agents node1')).toEqual(['restart']);
  expect(kindsOf(factsWith({ node1: 'no-agent' }, {}, refusing), 'agents node1')).toEqual([]);
});

test.each([
  ['unreachable', {}],
  ['off', {}],
  ['unreachable', { node1: { datacenter: 'generic:default' } }],
])('the advice for an %s machine never removes the only current copy', (condition, own) => {
  const advice = adviceOf(factsWith({ node1: condition }, { copies: [DATA] }, own));
  expect(advice).toContain('Keep node1');
  expect(advice).not.toMatch(/belt (rm|swarm remove)/);
});

test('the advice for two regions with one node each names --relocate', () => {
  expect(adviceOf(factsWith({ mg0: 'unreachable', mg1: 'unreachable' }))).toContain(
    '--relocate docker:a,docker:b=REGION',
  );
  expect(adviceOf(factsWith(HUNG))).not.toContain('--relocate');
});

test('the advice has the reason why belt cannot ask the cloud, and its repair', () => {
  const cloudFailure = new BeltError('protected', 'docker.share_socket is not trusted', {
    hint: cmd`belt cluster config --trust`,
  });
  const advice = adviceOf(factsWith(HUNG, { hasCloudLists: false, cloudFailure }));
  expect(advice).toContain('docker.share_socket is not trusted');
  expect(advice).toContain('belt cluster config --trust');
  expect(advice).not.toContain('credentials');
});

test('a backup follows a change of the nodes or data, and not a mere start', () => {
  const protection = { ...NO_PROTECTION, hasSchedule: true };
  expect(kindsOf(factsWith({ node1: 'off' }, { protection }))).toEqual(['start']);
  expect(kindsOf(factsWith({ node1: 'gone' }, { protection }))).toEqual(['workers', 'backup']);
  expect(kindsOf(factsWith({}, { protection }), 'workers node1')).toEqual(['backup']);
  expect(kindsOf(factsWith({}, { protection }))).toEqual([]);
});

test('the plan of a rebuild starts the managers that it has powered off', () => {
  const facts = factsWith({ mg0: 'unreachable', mg1: 'unreachable' }, { quorum: 'lost' });
  expect(kindsOf(facts)).toEqual(['rebuild', 'start']);
  expect(kindsOf(facts, 'rebuild the quorum')).toEqual([]);
});
