/** Logins in a real shell, with realistic profiles, forced commands and sudo behavior. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import type { Conversation } from '../../src/bootstrap/conversation.ts';
import { type Login, openShell } from '../../src/bootstrap/login.ts';
import { isBeltError } from '../../src/errors.ts';

const folder = mkdtempSync(join(tmpdir(), 'belt-login-'));
afterAll(() => rmSync(folder, { recursive: true }));

const local: Login = { name: 'mg0', driver: 'local', sshUser: 'root' };
const ops: Login = { name: 'mg0', driver: 'generic', sshUser: 'ops' };

const QUICK = { initialMs: 300, intervalMs: 100, lines: 20 };

/** Simulates a login whose shell is `script`. The command is passed as `$1`. */
function loginBy(script: string, path = process.env['PATH'] ?? '') {
  return {
    stream: async (command: string) => {
      const child = spawn('/bin/sh', ['-c', script, 'login', command], { env: { PATH: path }, stdio: 'pipe' });
      const exit = new Promise<{ code: number | null }>((resolve) => child.once('close', (code) => resolve({ code })));
      return { stdin: child.stdin, stdout: child.stdout, stderr: child.stderr, exit, close: () => void child.kill() };
    },
  };
}

async function exchange(conversation: Conversation): Promise<string> {
  await conversation.send("printf 'belt: here %s\\n' yes\n");
  const output = await conversation.next(10_000, AbortSignal.timeout(180_000));
  conversation.close();
  return `${output.word} ${output.rest}`;
}

describe('logins that get a shell', () => {
  const run = 'exec sh -c "$1"';
  test.each([
    ['a plain login', run],
    ['a banner', `echo 'Welcome to mg0'; echo 'belt: is nice'; ${run}`],
    ['a banner without a trailing newline', `printf 'Welcome> '; ${run}`],
    ['a profile that reads a line', `read answer; ${run}`],
    ['a profile that asks three times', `for i in 1 2 3; do printf '? '; read answer; done; ${run}`],
    ['a slow profile', `sleep 1; ${run}`],
    ['noise on stderr', `echo 'stty: not a terminal' >&2; ${run}`],
  ])('%s', async (_what, script) => {
    expect(await exchange(await openShell(loginBy(script), local, AbortSignal.timeout(180_000), QUICK))).toBe(
      'here yes',
    );
  });
});

test('gives up on a login that prints many protocol-like lines and then hangs', async () => {
  const script = "for i in $(seq 30); do echo 'belt: hum'; done; exec sleep 20";
  const opening = openShell(loginBy(script), local, AbortSignal.timeout(180_000), QUICK);
  await expect(opening).rejects.toMatchObject({ code: 'no_shell' });
});

/** Returns a minimal PATH with a fake sudo that prints `text` and exits with `code`. */
function fakeSudo(name: string, text: string, code: number): string {
  const bin = mkdtempSync(join(folder, `${name}-`));
  writeFileSync(join(bin, 'sudo'), `#!/bin/sh\necho '${text}' >&2\nexit ${code}\n`, { mode: 0o755 });
  return `${bin}:/usr/bin:/bin`;
}
/** A PATH without sudo, as on slim images. */
symlinkSync('/usr/bin/env', join(folder, 'env'));
const NO_SUDO = folder;

describe('logins that get no shell', () => {
  const run = 'exec sh -c "$1"';
  test.each<[string, string, string, string, RegExp, RegExp]>([
    [
      'nologin',
      'echo "This account is currently not available."; exit 1',
      '',
      'no_shell',
      /User ops cannot run commands on mg0 \(exit 1\): "This account is currently not available\."/,
      /chsh -s \/bin\/sh ops/,
    ],
    [
      'a forced command',
      'echo "Backups only."',
      '',
      'no_shell',
      /cannot run commands on mg0: "Backups only\."/,
      /forced command/,
    ],
    [
      'a cloud that requires another user',
      `echo 'Please login as the user "ubuntu" rather than the user "root".'; exit 142`,
      '',
      'no_shell',
      /mg0 does not allow logging in as ops/,
      /ssh_user: ubuntu/,
    ],
    ['a profile that exits', 'exit 0', '', 'no_shell', /cannot run commands on mg0$/, /chsh/],
    [
      'a profile that waits forever',
      'echo "Press any key"; sleep 60',
      '',
      'no_shell',
      /Timed out after 2.3s.*"Press any key"/,
      /\.bashrc/,
    ],
    [
      'sudo with a password',
      run,
      fakeSudo('password', 'sudo: a password is required', 1),
      'no_root',
      /sudo on mg0 requires a password or a terminal for user ops: "sudo: a password/,
      /NOPASSWD: ALL' > \/etc\/sudoers\.d\/90-belt/,
    ],
    [
      'the sudo of Ubuntu 25.10 and newer with a password',
      run,
      fakeSudo('rust', 'sudo: interactive authentication is required', 1),
      'no_root',
      /sudo on mg0 requires a password/,
      /NOPASSWD/,
    ],
    [
      'sudo with a terminal',
      run,
      fakeSudo('tty', 'sudo: sorry, you must have a tty to run sudo', 1),
      'no_root',
      /sudo on mg0 requires a terminal/,
      /Defaults:ops !requiretty/,
    ],
    [
      'not in sudoers',
      run,
      fakeSudo('rights', 'ops is not in the sudoers file.', 1),
      'no_root',
      /User ops is not allowed to use sudo on mg0: "ops is not/,
      /NOPASSWD/,
    ],
    [
      'sudo limited to other commands',
      run,
      fakeSudo('other', 'Sorry, user ops is not allowed to execute /bin/sh as root on mg0.', 1),
      'no_root',
      /not allowed to use sudo/,
      /NOPASSWD/,
    ],
    ['sudo with noexec', 'echo "belt: hello "; cat', '', 'no_root', /sudo on mg0 .*\(noexec\)/, /Defaults:ops !noexec/],
    [
      'no sudo',
      'exec /bin/sh -c "$1"',
      NO_SUDO,
      'no_root',
      /sudo is not installed on mg0, and user ops is not root/,
      /Log in as root/,
    ],
  ])('%s', async (_what, script, path, code, message, next) => {
    const opening = openShell(loginBy(script, path || undefined), ops, AbortSignal.timeout(180_000), QUICK);
    const error = await opening.then(
      () => null,
      (thrown: unknown) => thrown,
    );
    if (!isBeltError(error)) throw new Error(`expected a BeltError, got ${String(error)}`);
    expect([error.code, error.retryable, error.machine]).toEqual([code, false, 'mg0']);
    expect(error.message).toMatch(message);
    expect(error.next).toMatch(next);
  });
});
