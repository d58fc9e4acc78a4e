/** When scheduled jobs run. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { parseSchedule, whenIdle, whenRunning } from '../../../src/operations/stacks/job-schedule.ts';
import { ScheduledJob } from '../../../src/operations/services/scheduled-jobs.ts';
import { withScheduleState } from '../../../src/planning/docker/jobs.ts';
import { succeeding } from '../../../src/planning/stacks/specification.ts';
import { liveService, liveTask } from '../../planning/stacks/live.ts';

const HOUR = 3_600_000;

test.each([
  '',
  '* * * *',
  '* * * * * *',
  '61 * * * *',
  '0 0 31 2 *',
  'CRON_TZ=Mars/Base @daily',
  '2030-01-01T00:00:00',
])('"%s" is invalid', (text) => {
  expect(parseSchedule(text)).toEqual(expect.any(String));
});

test.each([
  ['begins', '2030-03-30T22:00Z'],
  ['ends', '2030-10-26T22:00Z'],
])('a job at 02:30 runs once in the night when summer time %s', (_what, evening) => {
  const schedule = parseSchedule('CRON_TZ=Europe/Berlin 30 2 * * *');
  const from = Date.parse(evening);
  let [state, runs] = [{ after: from }, 0];
  for (let now = from; now < from + 6 * HOUR; now += HOUR / 12) {
    const next = whenIdle(schedule, state, now);
    if (next?.starts) [state, runs] = [{ after: now + 0.6 * HOUR }, runs + 1];
  }
  expect(runs).toBe(1);
});

test('missed due times give one run, unless the last one is more than an hour old', () => {
  expect(whenIdle(parseSchedule('*/10 * * * *'), { after: 0 }, 5 * HOUR + 1)).toMatchObject({
    starts: true,
    state: { after: 5 * HOUR },
  });
  expect(whenIdle(parseSchedule('0 3 * * *'), { after: 0 }, 5 * HOUR)).toMatchObject({
    starts: false,
    state: { last: { dueAt: 3 * HOUR } },
  });
});

test.each([
  [liveTask('a', 'running'), undefined],
  [liveTask('a', 'complete'), null],
  [liveTask('a', 'failed', { error: 'exit 2' }), 'exit 2'],
  [liveTask('a', 'running', { NodeID: 'down' }), 'its node is down'],
  [liveTask('a', 'pending', { NodeID: '', error: 'no suitable node' }), 'no suitable node'],
])('result %# of a run', (task, error) => {
  expect(whenRunning({ after: 0 }, [task], new Set(['down']), HOUR)?.last.error).toBe(error);
});

/** An hourly job. Its engine rejects an update of an outdated version, and lists `tasks` for the job's copy. */
function hourlyJob(tasks = []) {
  const job = liveService('job', { Mode: { ReplicatedJob: { TotalCompletions: 0 } } });
  const specs = [withScheduleState({ ...job.Spec, Labels: { 'belt.schedule': '@hourly' } }, { after: 0 })];
  const copies = [];
  const engine = async ({ method, path, body }) => {
    if (path === '/services/create') return copies[copies.push({ ID: 'copy', Spec: body }) - 1];
    if (path.startsWith('/services/copy')) return copies[0];
    if (path.startsWith('/services?')) return path.includes('copy') ? copies : [];
    if (path.startsWith('/tasks')) return tasks;
    if (method === 'GET') return { Version: { Index: specs.length }, Spec: specs.at(-1) };
    if (!path.endsWith(`=${specs.length}`)) throw new BeltError('engine', 'outdated', { reason: 'out of sequence' });
    return specs.push(body);
  };
  const swarm = { engine, cluster: async () => ({ nodes: [] }) };
  const controller = (Spec = specs.at(-1)) =>
    new ScheduledJob(swarm, { ...job, Spec }, [...copies]).advance({ ports: { now: () => HOUR + 1 } });
  return { specs, copies, controller };
}

test('overlapping controllers start a due time once, and a deployment does not reset it', async () => {
  const { specs, copies, controller } = hourlyJob([liveTask('a', 'failed', { error: 'exit 2' })]);
  await Promise.all([controller(), controller()]);
  specs.push(succeeding(specs[0], specs.at(-1), 0));
  await Promise.all([controller(specs[0]), controller(), controller()]);
  expect([await controller(), copies.length]).toEqual(['exit 2', 1]);
});

test("a run whose node lacks the image moves once to the job's own service, which has the registry login", async () => {
  const { specs, controller } = hourlyJob([liveTask('a', 'rejected', { error: 'No such image: private' })]);
  for (let round = 0; round < 3; round += 1) await Promise.all([controller(), controller()]);
  expect(specs.map(({ Mode }) => Mode.ReplicatedJob.TotalCompletions)).toEqual([0, 0, 1]);
});
