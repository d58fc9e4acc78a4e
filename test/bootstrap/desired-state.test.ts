/** Tests the files that belt installs on machines with the programs that read them. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { serviceFiles, type BootstrapCluster } from '../../src/bootstrap/desired-state.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-start-'));
afterAll(() => rmSync(folder, { recursive: true }));

test.each(['John Doe', "O'Neil", '$X "y"'])('the agent starts in the home of %s', (user) => {
  const root = path.join(folder, user, 'root');
  for (const part of ['opt/belt', 'var/log']) mkdirSync(path.join(root, part), { recursive: true });
  writeFileSync(path.join(root, 'opt/belt/node'), '#!/bin/sh\necho "$NODE_COMPILE_CACHE"\n', { mode: 0o755 });
  const cache = path.join(folder, user, 'cache');

  const { start } = serviceFiles({ name: 'c' } as BootstrapCluster, cache);

  expect(spawnSync('sh', ['-c', start.text], { env: { BELT_ROOT: root }, encoding: 'utf8' }).stderr).toBe('');
  expect(readFileSync(path.join(root, 'var/log/belt-agent.log'), 'utf8')).toBe(`${cache}\n`);
});
