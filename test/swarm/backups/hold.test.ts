/** The nodes' lock script in a temporary directory, with a `docker` that records what it is asked. */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

test.each([
  ['belt is killed', (child) => child.stdin.end()],
  ['the script is killed', (child) => process.kill(-child.pid, 'SIGKILL')],
])('the containers resume, and the next operation gets the lock, when %s', { timeout: 180_000 }, async (_, end) => {
  const root = mkdtempSync(`${tmpdir()}/belt-hold-`);
  onTestFinished(() => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));
  mkdirSync(`${root}/volumes/db/_data`, { recursive: true });
  writeFileSync(
    `${root}/docker`,
    `#!/bin/sh\ncase $* in *health=*) ;; ps*) echo c1 ;; *) echo "$*" >>${root}/log ;; esac`,
    { mode: 0o755 },
  );
  const functions = renderShell('volumes/hold.sh').replaceAll('/run/', `${root}/`);
  const script = `PATH=${root}:$PATH\n${renderShell('volumes/common.sh', { root })}${functions}sync() { :; }; hold db`;
  const hold = () => {
    const child = spawn('sh', ['-c', script], { detached: true });
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    onTestFinished(() => void child.stdin.destroy());
    return { child, ask: async (request) => child.stdin.write(`${request}\n`) && (await lines.next()).value.trim() };
  };
  const { child, ask } = hold();
  expect([await ask(''), await ask('mark'), await ask('changes')]).toEqual(['belt-ready', '', '-1']);
  writeFileSync(`${root}/volumes/db/_data/row`, '1');
  expect(await ask('pause')).toMatch(/^\d+$/);
  const next = hold().ask('');
  end(child);
  await next;
  expect(readFileSync(`${root}/log`, 'utf8')).toBe('pause c1\nunpause c1\n');
});
