/** What a lost machine that answers is running. The script is the real one. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { deferredProblems } from '../../../src/operations/deferred/problems.ts';
import { listServices } from '../../../src/operations/deferred/reach-lost.ts';
import { deferredKey, newLostMachine } from '../../../src/planning/machines/deferred.ts';

const MACHINE = { name: 'node1', driver: 'ec2', id: 'i-a', datacenter: 'ec2:a', sshUser: 'root', tags: {} };
const ENTRY = { ...newLostMachine(MACHINE, undefined, 0), state: 'off' };

/** A machine with one process, on which `timeout 5 docker ps` does what `script` does. */
function machineWith(script, process) {
  const folder = mkdtempSync(`${tmpdir()}/belt-tasks-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(`${folder}/1`);
  writeFileSync(`${folder}/1/comm`, `${process}\n`);
  writeFileSync(`${folder}/timeout`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });

  return async (command) => {
    const options = { env: { PATH: `${folder}:/usr/bin:/bin` }, encoding: 'utf8' };
    const { status, stdout } = spawnSync('/bin/sh', ['-c', command.replace('/proc', folder)], options);
    return { code: status, stdout };
  };
}

async function reportOf(exec) {
  const running = await listServices(new AbortController(), ENTRY, { exec });
  const activity = { services: new Map([[deferredKey(ENTRY), running]]), restarted: new Set() };
  return deferredProblems([ENTRY], activity).find(({ id }) => id.startsWith('deferred/returned/'))?.message ?? 'none';
}

test.each([
  ['runs a task', 'echo belt: task db', 'dockerd', 'runs db'],
  ['runs no task', 'exit 0', 'dockerd', 'none'],
  ['is stopped', 'exit 1', 'sshd', 'none'],
  ['hangs', 'exit 124', 'dockerd', 'may run its old tasks'],
  ['fails', 'exit 1', 'dockerd', 'may run its old tasks'],
])('Docker on a lost machine %s', async (_, script, process, expected) => {
  expect(await reportOf(machineWith(script, process))).toContain(expected);
});

test('a script that never ends has no result', async () => {
  expect(await reportOf(() => Promise.reject(new BeltError('timeout', 'Timed out')))).toContain('may run');
});
