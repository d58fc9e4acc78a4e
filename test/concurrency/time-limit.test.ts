/** An expired time limit is a timeout, and only the user's signal is an interruption. */
import { EventEmitter, once } from 'node:events';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';

import { realPace, within } from '../../src/concurrency/clock.ts';
import { runAll } from '../../src/concurrency/run-all.ts';
import { asTimeout } from '../../src/concurrency/time-limit.ts';
import { runCommand } from '../../src/ssh/channel.ts';
import { runScript } from '../../src/swarm/client/machine-script.ts';

const NEVER = new AbortController().signal;

/** Runs a command that never ends. */
function exec(command, options) {
  const channel = new PassThrough({ autoDestroy: false });
  Object.assign(channel, { stderr: new PassThrough(), signal() {}, close() {} });
  const client = Object.assign(new EventEmitter(), { exec: (_command, _options, done) => done(undefined, channel) });
  return runCommand(client, 'mg2', command, options);
}

function hangingScript(ms, signal) {
  const connections = { connect: async () => ({ exec, [Symbol.asyncDispose]: async () => {} }) };
  const request = { script: 'sleep 600', ms, action: 'check for package updates', hint: { rerun: true } };
  return runScript({ connections, signal }, { name: 'mg2', sshUser: 'root' }, request);
}

test('a script that exceeds its limit fails with the action and the limit', async () => {
  await expect(hangingScript(20, NEVER)).rejects.toMatchObject({
    code: 'timeout',
    machine: 'mg2',
    message: expect.stringMatching(/0\.02s .*check for package updates on mg2/),
  });
});

test('a script that the user stops is interrupted', async () => {
  const stop = new AbortController();
  setTimeout(() => stop.abort(), 10);
  await expect(hangingScript(60_000, stop.signal)).rejects.toMatchObject({ code: 'interrupted' });
});

test('a command under the limit of its caller times out', async () => {
  await expect(exec('sleep 600', { signal: within(10, NEVER) })).rejects.toMatchObject({ code: 'timeout' });
});

test.each([
  ['a wait', (signal) => realPace.sleep(60_000, signal).catch((error) => error)],
  ['a queue', async (signal) => (await runAll(['a'], async () => {}, { limit: 1, signal, nameOf: String }))[0].error],
])('an operation reports %s that a limit has ended as a timeout', async (_, errorOf) => {
  const expired = within(1, NEVER);
  await once(expired, 'abort');

  expect(asTimeout(await errorOf(expired)).code).toBe('timeout');
  expect(asTimeout(await errorOf(AbortSignal.abort())).code).toBe('interrupted');
});
