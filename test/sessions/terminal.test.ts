/** `belt ssh -t` attaches a remote command to the operator's terminal, like ssh(1). */
import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';

import { afterAll, expect, test } from 'vitest';

import { CrashSite, MAIN } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(async () => {
  await site.belt(['cluster', 'rm', 'default', '--yes', '--force']);
  site.remove();
});

/** Returns a command's output on a pseudo-terminal from script(1). */
async function runInTerminal(command: string): Promise<string> {
  const child = spawn('script', ['-qec', `${process.execPath} ${MAIN} ${command}`, '/dev/null'], {
    cwd: site.folder,
    env: site.env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  return (await text(child.stdout)).trim();
}

test('allocates a terminal only with -t', { timeout: 60_000 }, async () => {
  await site.done('create 512mb a1');
  await site.done('ssh a1 true');
  expect(await runInTerminal('ssh a1 tty')).toBe('not a tty');
  for (const command of ['ssh -t a1 tty', 'ssh a1 -t tty'])
    expect(await runInTerminal(command)).toMatch(/^\/dev\/pts\/\d+$/);
});
