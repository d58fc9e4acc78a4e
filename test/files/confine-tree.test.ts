import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { confineTree } from '../../src/files/confine-tree.ts';

test('removes what could leave the tree, and keeps the links inside it', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'belt-tree-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const script = `mkdir a; touch file; chmod 4755 file; mkfifo pipe
    ln -s file near; ln -s ../file a/near; ln -s .. a/top
    ln -s /etc absolute; ln -s .. up; ln -s ../../x a/up; ln -s a/top/.. chain; chmod 500 a`;
  execFileSync('sh', ['-ec', script], { cwd: root });

  expect(confineTree(root)).toEqual(['a/up -> ../../x', 'absolute -> /etc', 'chain -> a/top/..', 'pipe', 'up -> ..']);
  expect(readdirSync(root)).toEqual(['a', 'file', 'near']);
  expect(readdirSync(path.join(root, 'a'))).toEqual(['near', 'top']);
  expect(statSync(path.join(root, 'file')).mode & 0o7777).toBe(0o755);
});
