/** When scheduled jobs run. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { parseSchedule, whenIdle, whenRunning } from '../../../src/operations/services/schedule.ts';
import { advanceJob } from '../../../src/operations/services/scheduled-jobs.ts';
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

test('overlapping controllers start a due time once, and a deployment does not reset it', async () => {
  const read = liveService('job', { Mode: { ReplicatedJob: { TotalCompletions: 0 } } });
  read.Spec = withScheduleState({ ...read.Spec, Labels: { 'belt.schedule': '@hourly' } }, { after: 0 });
  const specs = [read.Spec];
  const engine = async ({ method, path, body }) => {
    if (method === 'GET') return { Version: { Index: specs.length }, Spec: specs.at(-1) };
    if (!path.endsWith(`=${specs.length}`)) throw new BeltError('engine', 'outdated', { reason: 'out of sequence' });
    return specs.push(body);
  };
  const controller = (service) => advanceJob({ ports: { now: () => HOUR + 1 } }, { engine }, service);
  await Promise.all([controller(read), controller(read)]);
  specs.push(succeeding(read.Spec, specs.at(-1), 0));
  await Promise.all([controller(read), controller({ ...read, Spec: specs.at(-1) })]);
  expect(specs.map(({ Mode }) => Mode.ReplicatedJob.TotalCompletions)).toEqual([0, 1, 0]);
});
