/** The critical path and the timeouts that end a command with --debug. */
import { expect, test } from 'vitest';

import { criticalPathLines, timeoutLines } from '../../src/cli/trace/critical-path.ts';
import { Trace } from '../../src/cli/trace/trace.ts';
import { untilAborted, within } from '../../src/concurrency/clock.ts';
import { pollUntil } from '../../src/concurrency/poll.ts';
import { inPhase, waitingFor } from '../../src/concurrency/trace.ts';
import { BeltError } from '../../src/errors.ts';
import { stage } from './line.ts';

const { signal } = new AbortController();
const wait = (title, from, to) => ({ title, startMs: from * 1000, endMs: to * 1000 });
const phase = (title, from, to, more = {}) => ({ ...wait(title, from, to), cpuMs: 0, bytes: 0, parts: [], ...more });

test('the path has the phases that the command waited for, and what each did', () => {
  const parts = [
    phase('plan', 0, 1, { cpuMs: 900 }),
    phase('firewall', 1, 2),
    phase('upload', 1, 3, { bytes: 30e6 }),
    phase('join', 3, 9, { parts: [wait('node1', 3, 4), wait('node2', 3, 9)] }),
    wait('the lease', 0, 10),
    wait('the journal', 9, 10),
  ];
  expect(criticalPathLines(phase('belt apply', 0, 10, { cpuMs: 900, bytes: 30e6, parts }))).toEqual([
    'Critical path:',
    '  10.0s  belt apply',
    '   1.0s    plan: computed',
    '   2.0s    upload: transferred 30 MB',
    '   6.0s    join: waited for node2 (6.0s)',
    '   1.0s    other: waited for the journal (1.0s)',
  ]);
});

async function timeoutsOf(act) {
  const trace = new Trace();
  await trace.run('belt test', () => inPhase('join', act)).catch(() => undefined);
  return timeoutLines(trace.timeouts);
}

/** Outlasts an earlier time limit of 1 ms without listening to it. It also keeps the process alive until then. */
const afterLimit = () => new Promise((resolve) => setTimeout(resolve, 5));

test('a time limit counts only if it cancels a wait, even if the caller ignores that', async () => {
  const limited = (work) => async () => {
    const waiting = untilAborted(work, within(1, signal)).catch(() => undefined);
    await Promise.all([waiting, afterLimit()]);
  };
  expect(await timeoutsOf(limited(new Promise(() => undefined)))).toEqual([expect.stringMatching(/^join: .*limit/)]);
  expect(await timeoutsOf(limited(Promise.resolve()))).toEqual([]);
});

test('a poll counts only if it gives up', async () => {
  const poll = (isDone) => () => pollUntil(() => isDone, Boolean, { forMs: 5, everyMs: 1 }, signal);
  expect(await timeoutsOf(poll(false))).toEqual([expect.stringMatching(/^join: Polling/)]);
  expect(await timeoutsOf(poll(true))).toEqual([]);
});

test('a call that times out counts once, and also if a retry hides it', async () => {
  const call = () => waitingFor('mg0', Promise.reject(new BeltError('timeout', 'mg0 is slow')));
  expect(await timeoutsOf(call)).toEqual(['join: mg0 is slow']);
  expect(await timeoutsOf(() => call().catch(call))).toEqual(['join: mg0 is slow (2 times)']);
});

test('only --debug and BELT_DEBUG print the report, after an error too, but not beside JSON', async () => {
  using cli = stage();
  const report = /Critical path:\n +[\d.]+s {2}belt \w+.*\nNo timeout was reached\n$/s;
  expect((await cli.belt('create', '1gb', 'node1', '--debug')).stderr).toMatch(report);
  expect(await cli.belt('plan', '--debug')).toMatchObject({ exit: 1, stderr: expect.stringMatching(report) });
  expect(JSON.parse((await cli.belt('plan', '--debug', '--json')).stderr)).toMatchObject({ code: 'failed' });
  expect((await cli.belt('ls')).stderr).toBe('');

  cli.env['BELT_DEBUG'] = '1';
  expect((await cli.belt('ls')).stderr).toMatch(report);
});
