import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

test('a killed bootstrap leaves no start script that cannot be executed', () => {
  using root = mkdtempDisposableSync(path.join(tmpdir(), 'belt-service-'));
  const start = path.join(root.path, 'etc/belt/start');
  const step = renderShell('bootstrap/service-start.sh', { text: '#!/bin/sh\n' });
  const run = (prelude) =>
    spawnSync('sh', ['-c', `say() { :; }\n${prelude}\n${renderShell('bootstrap/act.sh')}\n${step}`], {
      env: { PATH: process.env['PATH'], R: root.path },
    });

  expect(run('chmod() { kill -KILL $$; }').signal).toBe('SIGKILL');
  expect(existsSync(start)).toBe(false);

  expect(run('').status).toBe(0);
  expect(statSync(start).mode & 0o777).toBe(0o700);
});
