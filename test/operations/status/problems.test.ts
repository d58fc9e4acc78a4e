/** The notices that a sequence of cluster states causes. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { ControllerHook } from '../../../src/operations/control-loop/controller-hook.ts';
import { missingData } from '../../../src/planning/backups/coverage.ts';
import { withScheduleState } from '../../../src/planning/docker/jobs.ts';
import { afterSending, dueNotices, trackProblems } from '../../../src/planning/problems/notices.ts';
import { problemDocument } from '../../../src/planning/problems/problem.ts';
import { journalDecision } from '../../../src/swarm/records/journal.ts';
import { observe } from './checked-cluster.ts';

const HOUR = 3_600_000;
const NOW = 100 * HOUR;

/** The notices after each state, such as `+job/a` and `-job/a`. */
async function noticesOf(states, open = []) {
  let all = open;
  const sent = [];
  for (const state of states) {
    const moment = { now: state.now ?? NOW, settleMs: 0 };
    const observed = await observe({ now: NOW, ...state });
    all = trackProblems(trackProblems(all, observed, moment), observed, moment);
    const due = dueNotices(all, moment);
    all = due.reduce(afterSending, all);
    sent.push(due.map(({ event, about }) => (event === 'problem' ? '+' : '-') + about.id).join(' '));
  }
  return sent;
}

/** An error of undefined is a job that has not run. */
const jobs = (errors) => ({
  services: Object.entries(errors).map(([name, error]) => {
    const spec = { Name: name, Labels: { 'belt.schedule': '0 * * * *' }, Mode: { ReplicatedJob: {} } };
    const last = error === undefined ? undefined : { dueAt: 0, endedAt: 0, error };
    return { name, unhealthy: null, service: { Spec: withScheduleState(spec, { after: 0, last }) } };
  }),
});

const schedule = { entry: { every: '1h', to: 's3://backups/shop' }, everyMs: HOUR, declared: null };
const backups = (state) => ({
  records: {
    backups: {
      ...{ version: 1, generation: 1, schedule, dueAt: NOW + HOUR, problem: null, failures: 0, compactedAt: 0 },
      ...{ authority: 'a', last: null, lastComplete: null, run: null, ...state },
    },
  },
});
function lacking(...volumes) {
  const parts = volumes.map((name) => missingData(name, 'node1', 'the dump failed'));
  return { id: 'b', takenAt: NOW, to: 's3://backups/shop', missing: parts.map(({ why }) => why), warnings: [], parts };
}
const partial = (last) => backups({ last, problem: 'partial', partialAt: NOW });
const FAILING = backups({ problem: 'access denied' });
const WORKING = backups({ last: lacking() });

test('an election neither reports nor resolves a worker that the new leader has not heard from', async () => {
  const workers = (...statuses) => ({
    status: { workers: { ready: statuses.filter((one) => one === 'ready').length, total: statuses.length } },
    nodes: statuses.map((status, index) => ({ name: `node${index + 1}`, role: 'worker', status })),
  });
  const states = [workers('down', 'ready'), workers('unknown', 'unknown'), workers('down', 'ready'), workers('ready')];
  expect(await noticesOf(states)).toEqual(['+node/node1', '', '', '-node/node1']);
});

test('each job has its own notice, which only a successful run or its removal resolves', async () => {
  const states = [{ a: 'exit 2', b: null }, { a: 'exit 3', b: 'exit 2' }, { a: undefined, b: null }, {}];
  expect(await noticesOf(states.map(jobs))).toEqual(['+job/a', '+job/b', '-job/b', '-job/a']);
});

test("a job's problem names its log, and has no password", async () => {
  const { problems } = await observe(jobs({ a: 'postgres://app:hunter2@db/app' }));
  expect(problems.map(problemDocument)).toEqual([
    {
      id: 'job/a',
      severity: 'warning',
      subject: { kind: 'service', name: 'a' },
      message: expect.stringContaining('app:[redacted]@db'),
      commands: ['belt service logs a'],
    },
  ]);
});

test('the catalog and the journal get no password', async () => {
  const failure = 'postgres://app:hunter2@db/app';
  const stored = [missingData('db', null, failure)];
  await journalDecision(
    { cluster: async (_call, params) => stored.push(params) },
    { action: 'x', on: ['a'], why: failure },
    failure,
  );
  expect(JSON.stringify(stored).match(/app:[^@]*@/g)).toEqual(Array(3).fill('app:[redacted]@'));
});

test('a failing volume hides neither another volume nor a failing store', async () => {
  const states = [
    partial(lacking('a')),
    partial(lacking('a', 'b')),
    backups({ last: lacking('a', 'b'), problem: 'denied' }),
    partial(lacking('b')),
  ];
  expect(await noticesOf(states)).toEqual([
    '+backup/partial/data/a/node1',
    '+backup/partial/data/b/node1',
    '+backup/failing',
    '-backup/partial/data/a/node1 -backup/failing',
  ]);
});

test.each([
  ['setting the schedule again', backups({ dueAt: NOW })],
  ['a restore', backups({ authority: '', last: lacking() })],
  ['a record that cannot be read', { records: { backups: new BeltError('no_quorum', 'No quorum') } }],
])('%s does not resolve failing backups', async (_what, state) => {
  expect(await noticesOf([FAILING, state, FAILING, WORKING])).toEqual(['+backup/failing', '', '', '-backup/failing']);
});

test('a schedule of an earlier release is a problem until it is removed', async () => {
  const old = { everyMs: HOUR, keep: 1, places: ['node:mg0'], recipients: [], last: null };
  const states = [{ ...WORKING, status: { backup: old } }, WORKING];
  expect(await noticesOf(states)).toEqual(['+backup/old-schedule', '-backup/old-schedule']);
});

test('a check that fails is a problem of its own', async () => {
  const broken = { records: { groups: new BeltError('timeout', 'Timed out') } };
  expect(await noticesOf([broken, {}])).toEqual(['+check/group', '-check/group']);
});

const LOW_DISK = 'low disk space (90 MB of 9 GB free). Run belt rm all';
const lowDisk = (message) => ({ problems: [message], reported: [{ kind: 'low-disk-space', name: null, message }] });
const agent = (health) => ({ healths: [{ machine: 'mg1', health }] });

test('a stored notice whose ID is no longer in use is resolved', async () => {
  const id = 'cluster/scheduled-backups-are-failing';
  const open = [{ id, message: '', command: '', since: 0, endedAt: null, state: 'sent' }];
  expect(await noticesOf([WORKING], open)).toEqual([`-${id}`]);
});

test("an agent's problem keeps its ID when its wording changes", async () => {
  const healths = [lowDisk(LOW_DISK), null, lowDisk('other words'), { problems: [], reported: [] }];
  expect(await noticesOf(healths.map(agent))).toEqual([
    '+agent/mg1/low-disk-space',
    '',
    '',
    '-agent/mg1/low-disk-space',
  ]);
  expect((await observe(agent(healths[0]))).problems[0].commands).toEqual([['belt', 'logs', 'mg1']]);
});

test('a manager without a leader is a problem only if the leader does not hear from it', async () => {
  const message = 'the managers have no leader';
  const health = { problems: [message], reported: [{ kind: 'no-leader', name: null, message }] };
  const idsIf = async (status) => {
    const { problems } = await observe({ ...agent(health), status: { managers: [{ name: 'mg1', status }] } });
    return problems.map(({ id }) => id).filter((id) => id.startsWith('agent/'));
  };

  expect(await idsIf('leader')).toEqual([]);
  expect(await idsIf('reachable')).toEqual([]);
  expect(await idsIf('unreachable')).toEqual(['agent/mg1/no-leader']);
});

test('the hook gets each problem once, and again if it returns', async () => {
  const hook = new ControllerHook(null, 0);
  const events = [];
  hook.notify = async (_ws, { event, id }) => events.push(`${event} ${id}`);
  for (const state of [FAILING, { ...FAILING, ...agent(lowDisk(LOW_DISK)) }, WORKING, FAILING])
    await hook.report({ ports: { now: () => NOW } }, await observe({ now: NOW, ...state }));
  expect(events).toEqual(['backup backup/failing', 'problem agent/mg1/low-disk-space', 'backup backup/failing']);
});

const entry = (action, subject, state, at) => ({
  action,
  subject,
  state,
  why: '',
  intendedAt: new Date(at).toISOString(),
});

test('an unfinished operation is not resolved by a failed rerun, by other entries or by its age', async () => {
  const first = entry('swarm remove', 'node1', 'failed', NOW);
  const rerun = entry('swarm remove', 'node[1:2]', 'failed', NOW);
  const others = Array(300).fill(entry('label', 'node3', 'done', NOW));
  const later = NOW + 30 * HOUR;
  const states = [
    { journal: [first] },
    { journal: [rerun, first] },
    { journal: [...others, rerun, first] },
    { journal: [rerun, first], now: later },
    { journal: [entry('swarm remove', 'node[1:2]', 'done', later), rerun, first], now: later },
  ];
  expect(await noticesOf(states)).toEqual(['+operation/swarm-remove', '', '', '', '-operation/swarm-remove']);
});

test("a node's problem is not resolved when the node becomes unreachable", async () => {
  const locked = { status: { reported: [{ kind: 'locked', name: 'mg1', message: 'mg1 is locked' }] } };
  const unreachable = { status: { managers: [{ name: 'mg1', status: 'unreachable' }] } };
  expect(await noticesOf([locked, unreachable, {}])).toEqual([
    '+swarm/locked/mg1',
    '+node/mg1',
    '-swarm/locked/mg1 -node/mg1',
  ]);
});
