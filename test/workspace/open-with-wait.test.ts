/** Two commands in one folder: a command waits for a lock that is held only briefly. */
import path from 'node:path';
import { expect, test } from 'vitest';

import { takeLock } from '../../src/state/lock.ts';
import { stage } from '../cli/line.ts';

test('waits for a command that holds the lock briefly', async () => {
  using fixture = stage();
  expect((await fixture.belt('create', '512mb', 'node[1:2]')).exit).toBe(0);
  // Warm up, because the first command's module loading would outlast the lock.
  expect((await fixture.belt('rm', 'node2', '--yes')).exit).toBe(0);
  const lock = takeLock(path.join(fixture.folder, '.belt/default/lock'), 'env', fixture.nowMs);
  const removal = fixture.belt('rm', 'node1', '--yes');
  setTimeout(() => lock.release(), 500);
  expect(await removal).toMatchObject({ exit: 0 });
});

test('reports a command that holds the lock for longer', async () => {
  using fixture = stage();
  expect((await fixture.belt('create', '512mb', 'node1')).exit).toBe(0);
  const lock = takeLock(path.join(fixture.folder, '.belt/default/lock'), 'create', fixture.nowMs);
  const { exit, stderr } = await fixture.belt('rm', 'node1', '--yes');
  lock.release();
  expect([exit, stderr]).toEqual([5, expect.stringContaining("The cluster is locked by 'belt create'")]);
});

test('two concurrent first commands create one cluster and both use it', async () => {
  using fixture = stage();
  const results = await Promise.all(['a1', 'b1'].map((name) => fixture.belt('create', '512mb', name)));
  expect(results.map(({ exit, stderr }) => [exit, exit === 0 ? '' : stderr])).toEqual([
    [0, ''],
    [0, ''],
  ]);
  expect((await fixture.belt('ls', '-q')).stdout).toBe('a1\nb1\n');
});
