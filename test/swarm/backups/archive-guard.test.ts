/** The snapshot script in a temporary directory, with an rsync that fills the disk. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

test('the first pass stops before the disk is full, also if timeout 0 ignores signals as in Rust coreutils', () => {
  const root = mkdtempSync(`${tmpdir()}/belt-archive-`);
  onTestFinished(() => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));
  mkdirSync(`${root}/volumes/db/_data`, { recursive: true });
  const programs = {
    timeout: `[ "$1" != 0 ] || trap '' TERM; shift; exec "$@"`,
    rsync: `touch ${root}/full; exec sleep 60`,
  };
  for (const [name, text] of Object.entries(programs))
    writeFileSync(`${root}/${name}`, `#!/bin/sh\n${text}\n`, { mode: 0o755 });

  const script = [
    `PATH=${root}:$PATH`,
    renderShell('volumes/common.sh', { root }),
    renderShell('volumes/archive.sh'),
    `free_kb() { if [ -e ${root}/full ]; then echo 1; else echo 999999; fi; }`,
    'lock() { :; }; flush() { :; }; snapshot no db',
  ];
  const { status, stderr } = spawnSync('sh', ['-c', script.join('\n')], { input: '', encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 73, stderr: expect.stringContaining('too full') });
});
