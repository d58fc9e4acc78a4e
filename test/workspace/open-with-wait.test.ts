/** Two commands in one folder: a command waits for a lock that is held only briefly. */
import path from 'node:path';
import { expect, test } from 'vitest';

import { takeLock } from '../../src/state/lock.ts';
import { stage } from '../cli/line.ts';

test('waits for a command that holds the lock briefly', async () => {
  using on = stage();
  expect((await on.belt('create', '512mb', 'node[1:2]')).exit).toBe(0);
  // Warm up, because the first command's module loading would outlast the lock.
  expect((await on.belt('rm', 'node2', '--yes')).exit).toBe(0);
  const lock = takeLock(path.join(on.folder, '.belt/default/lock'), 'env', on.nowMs);
  const line = on.belt('rm', 'node1', '--yes');
  setTimeout(() => lock.release(), 500);
  expect(await line).toMatchObject({ exit: 0 });
});

test('reports a command that holds the lock for longer', async () => {
  using on = stage();
  expect((await on.belt('create', '512mb', 'node1')).exit).toBe(0);
  const lock = takeLock(path.join(on.folder, '.belt/default/lock'), 'create', on.nowMs);
  const { exit, stderr } = await on.belt('rm', 'node1', '--yes');
  lock.release();
  expect([exit, stderr]).toEqual([5, expect.stringContaining("The cluster is locked by 'belt create'")]);
});

test('two concurrent first commands create one cluster and both use it', async () => {
  using on = stage();
  const lines = await Promise.all(['a1', 'b1'].map((name) => on.belt('create', '512mb', name)));
  expect(lines.map(({ exit, stderr }) => [exit, exit === 0 ? '' : stderr])).toEqual([
    [0, ''],
    [0, ''],
  ]);
  expect((await on.belt('ls', '-q')).stdout).toBe('a1\nb1\n');
});
