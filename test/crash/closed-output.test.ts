/** A command ends cleanly when its output pipe or its terminal closes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { CrashSite, MAIN } from './crash.ts';

const site = new CrashSite();
beforeAll(() => site.done('create 512mb node1 --region a'));
afterAll(async () => {
  await site.belt(['cluster', 'rm', 'default', '--yes', '--force']);
  site.remove();
});

function start(command: string): ChildProcess {
  return spawn(process.execPath, [MAIN, ...command.split(' ')], { cwd: site.folder, env: site.env });
}

/** Resolves on belt's first output to stderr. */
const firstOutput = (child: ChildProcess): Promise<unknown> => once(child.stderr as NodeJS.ReadableStream, 'data');

test('a change does not report success if stdout closes midway', { timeout: 120_000 }, async () => {
  writeFileSync(
    path.join(site.folder, 'belt.cluster.yml'),
    "cluster: default\ngroups:\n  web: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:0]' }\n",
  );
  const child = start('apply --yes');
  child.stdout?.destroy();
  let output = '';
  child.stderr?.on('data', (chunk: Buffer) => (output += chunk.toString()));
  expect([await once(child, 'close'), output]).toEqual([
    [130, null],
    expect.stringMatching(/stdout was closed[\s\S]*\nnext: belt apply/),
  ]);
});

test('a command completes after stderr closes', { timeout: 120_000 }, async () => {
  const child = start('--progress json create 512mb node[1:3] --region a');
  await firstOutput(child);
  child.stderr?.destroy();
  expect(await once(child, 'exit')).toEqual([0, null]);
  expect(await site.done('ls -q')).toBe('node1\nnode2\nnode3\n');
});

test('SIGHUP stops a command cleanly if its terminal closed, and is ignored without a terminal', {
  timeout: 120_000,
}, async () => {
  const pathOf = (name: string): string => path.join(site.folder, name);
  // Simulates a shell that outlives its terminal long enough to signal its jobs.
  const script = `trap '' HUP; ${process.execPath} ${MAIN} status --wait active=99 & echo $! >pid; wait $!; echo $? >code`;
  const terminal = spawn('script', ['-qc', script, '/dev/null'], { cwd: site.folder, env: site.env });
  await once(terminal.stdout, 'data');
  terminal.kill('SIGKILL');
  process.kill(Number(readFileSync(pathOf('pid'), 'utf8')), 'SIGHUP');
  await expect.poll(() => existsSync(pathOf('code')) && readFileSync(pathOf('code'), 'utf8')).toBe('130\n');

  const child = start('status --wait active=99 --timeout 3s');
  await firstOutput(child);
  child.kill('SIGHUP');
  // The command ran until its timeout.
  expect(await once(child, 'exit')).toEqual([4, null]);
});
