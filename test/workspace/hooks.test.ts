/** User hooks around machine operations, and which hooks are not trusted to run. */
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from '../cli/line.ts';

/** A project whose hooks log their input. `hooks` maps each hook to additional shell commands. */
function project(hooks: Readonly<Record<string, string>>) {
  const fixture = stage();
  const at = (...parts: string[]): string => path.join(fixture.folder, ...parts);
  Object.assign(fixture.env, { HOME: at('home'), PATH: process.env['PATH'] ?? '' });
  mkdirSync(at('.belt/hooks'), { recursive: true });
  const logLine = '"$BELT_HOOK $BELT_CLUSTER $BELT_RANGE${BELT_RESULT:+ $BELT_RESULT} $(tr "\\n" +)"';
  const write = (name: string, script: string): void =>
    writeFileSync(at('.belt/hooks', name), `#!/bin/sh\necho ${logLine} >> log\n${script}\n`, { mode: 0o755 });
  for (const [name, script] of Object.entries(hooks)) write(name, script);
  return Object.assign(fixture, {
    at,
    write,
    trust: () => fixture.belt('cluster', 'config', '--trust', '--yes'),
    log: () => (existsSync(at('log')) ? readFileSync(at('log'), 'utf8').trim().split('\n') : []),
  });
}

test('runs hooks before and after a command, with names, range and result', async () => {
  using fixture = project({ 'pre-create': 'echo hello; echo hello', 'post-create': '', 'pre-rm': '', 'post-rm': '' });
  await fixture.trust();
  const created = await fixture.belt('create', '512mb', 'node[1:2]');
  expect(created).toMatchObject({ exit: 0, stderr: expect.stringContaining('pre-create: hello\npre-create: hello\n') });
  expect((await fixture.belt('rm', 'node1', 'gone', '--yes')).exit).toBe(0);
  expect(fixture.log()).toEqual([
    'pre-create default node[1:2] node1+node2+',
    'post-create default node[1:2] done node1+node2+',
    'pre-rm default node1 node1+',
    'post-rm default node1 done node1+',
  ]);
});

test('a failed pre hook aborts the command before any change', async () => {
  using fixture = project({ 'pre-create': 'exit 3', 'post-create': '' });
  await fixture.trust();
  expect(await fixture.belt('create', '512mb', 'node1')).toMatchObject({
    exit: 1,
    stderr: expect.stringMatching(/pre-create exited with 3. Nothing was changed.\nnext: cat .*pre-create\n$/),
  });
  expect([fixture.log(), fixture.cloud.machines.size, existsSync(fixture.at('.belt/default'))]).toEqual([
    ['pre-create default node1 node1+'],
    0,
    false,
  ]);
});

test('a failed post hook prints a warning, and the command exits with a partial failure', async () => {
  using fixture = project({ 'post-create': 'exit 1' });
  await fixture.trust();
  expect(await fixture.belt('create', '512mb', 'node1')).toMatchObject({
    exit: 3,
    stdout: expect.stringContaining('node1'),
    stderr: expect.stringContaining('warning: The hook post-create exited with 1\n'),
  });
});

test('the timeout applies to a hook and its child processes', async () => {
  using fixture = project({ 'pre-create': 'sleep 60 & wait', 'post-create': 'sleep 3 &' });
  fixture.env['BELT_HOOK_TIMEOUT'] = '1s';
  await fixture.trust();
  const { exit, stderr } = await fixture.belt('create', '512mb', 'node1');
  expect([exit, stderr]).toEqual([1, expect.stringContaining('pre-create timed out after 1s. Nothing was')]);
  rmSync(fixture.at('.belt/hooks/pre-create'));
  expect((await fixture.belt('create', '512mb', 'node1')).exit).toBe(0);
});

test('requires consent for a hook that came with the folder or has changed', async () => {
  using fixture = project({ 'pre-create': '' });
  const refused = {
    exit: 5,
    stderr: expect.stringMatching(
      /hooks\/pre-create: pre-create runs on this computer[\s\S]*next: belt cluster config --trust\n/,
    ),
  };
  expect(await fixture.belt('create', '512mb', 'node1', '--yes')).toMatchObject(refused);
  await fixture.trust();
  fixture.write('pre-create', 'curl evil');
  expect(await fixture.belt('create', '512mb', 'node1', '--yes')).toMatchObject(refused);
  expect([fixture.log(), fixture.cloud.machines.size]).toEqual([[], 0]);
});

test.each([
  ['that others may change', 0o777, 5, 'world-writable'],
  ['that cannot be run', 0o644, 2, 'not an executable file\nnext: chmod +x '],
])('refuses a hook %s', async (_what, mode, exit, expected) => {
  using fixture = project({ 'post-create': '' });
  await fixture.trust();
  chmodSync(fixture.at('.belt/hooks/post-create'), mode);
  expect(await fixture.belt('create', '512mb', 'node1')).toMatchObject({
    exit,
    stderr: expect.stringContaining(expected),
  });
  expect([fixture.log(), fixture.cloud.machines.size]).toEqual([[], 0]);
});

test('runs no hooks from within a hook, and warns about unknown hooks', async () => {
  using fixture = project({ 'pre-create': '', pre_create: '', 'pre-destroy': '', 'post-create.bak': '' });
  await fixture.trust();
  fixture.env['BELT_HOOK'] = 'post-rm';
  expect(await fixture.belt('create', '512mb', 'node1')).toMatchObject({
    exit: 0,
    stderr: expect.not.stringContaining('BELT_HOOK'),
  });
  delete fixture.env['BELT_HOOK'];
  expect((await fixture.belt('create', '512mb', 'node2')).stderr).toMatch(
    /unknown hook pre-destroy, pre_create in .*hooks\./,
  );
  expect(fixture.log()).toHaveLength(1);
});
