/** Files to and from a machine of `local`, and a shell there, over real SSH; and a host with OpenSSH's server. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { CrashSite, MAIN } from '../crash/crash.ts';
import { SSHD_MISSING, startSshd } from '../ssh/sshd.ts';

const site = new CrashSite();
const here = (name: string): string => path.join(site.folder, name);
beforeAll(() => site.belt(['create', '512mb', 'node1']));
afterAll(() => site.end());

test('a file that nobody else may read over there is read by nobody else here, and what lies beside it is not written to', async () => {
  writeFileSync(here('victim'), 'precious');
  symlinkSync('victim', here('key.belt-cp'));
  expect((await site.belt(['exec', 'node1', '--', 'umask 077; echo secret >key'])).code).toBe(0);
  expect((await site.belt(['cp', 'node1:key', 'key'])).stdout).toBe('node1: copied\n');
  expect(readFileSync(here('key'), 'utf8')).toBe('secret\n');
  expect(statSync(here('key')).mode & 0o777).toBe(0o600);
  expect(readFileSync(here('victim'), 'utf8')).toBe('precious');
});

test('git and Docker ignore a downloaded key, and no other download', async () => {
  await site.done('cp .belt/default/ca.key node1:site.pem');
  await site.done('cp .belt/default/ca.crt node1:site.crt');
  for (const name of ['site.pem', 'site.crt']) await site.done(`cp node1:${name} .`);

  for (const file of ['.gitignore', '.dockerignore']) {
    expect(readFileSync(here(file), 'utf8')).toContain('site.pem');
    expect(readFileSync(here(file), 'utf8')).not.toContain('site.crt');
  }
});

test('a name that looks like an option is a name', async () => {
  writeFileSync(here('f'), 'text', { mode: 0o640 });
  expect((await site.belt(['cp', 'f', 'node1:-f'])).code).toBe(0);
  expect((await site.belt(['cp', 'node1:-f', 'g'])).code).toBe(0);
  expect(readFileSync(here('g'), 'utf8')).toBe('text');
  expect(statSync(here('g')).mode & 0o777).toBe(0o640);
});

test('a tilde over there is the login’s folder, as for scp', async () => {
  writeFileSync(here('motd'), 'hello');
  expect((await site.belt(['cp', 'motd', 'node1:~'])).code).toBe(0);
  expect((await site.belt(['cp', 'node1:~/motd', 'back'])).code).toBe(0);
  expect(readFileSync(here('back'), 'utf8')).toBe('hello');
});

test('a file takes the place of no device or pipe, here or over there', async () => {
  const isPipe = (file: string): boolean => statSync(file).isFIFO();
  execFileSync('mkfifo', [here('pipe')]);
  const root = (await site.belt(['exec', 'node1', '--', 'mkfifo pipe; echo x >f; pwd'])).stdout.trim();
  expect((await site.belt(['cp', 'node1:f', 'pipe'])).stderr).toMatch(
    /is not a regular file\nnext: belt ssh node1 'cat /,
  );
  const shown = (await site.belt(['cp', 'node1:/f', '-'])).stderr;
  expect([shown, existsSync(here('-'))]).toEqual([
    expect.stringMatching(/is not a regular file\nnext: belt ssh node1 'cat -- \.\/f'/),
    false,
  ]);
  writeFileSync(here('motd'), 'hello');
  expect((await site.belt(['cp', 'motd', 'node1:pipe'])).stderr).toContain('is not a regular file');
  expect([isPipe(here('pipe')), isPipe(path.join(root, 'pipe'))]).toEqual([true, true]);
});

test('over there too: no name beside the file can be guessed, and nothing that lies there is written into', async () => {
  const shell = await site.belt(['exec', 'node1', '--', 'mkdir d; echo precious >victim; echo $$; pwd']);
  const [pid = '', root = ''] = shell.stdout.trim().split('\n');
  // The shell's own number was the name once: the next thousands of them are links to another file.
  for (let next = Number(pid); next < Number(pid) + 5000; next += 1)
    symlinkSync('../victim', path.join(root, 'd', `f.belt-cp-${next}`));
  writeFileSync(here('secret'), 'secret');
  expect((await site.belt(['cp', 'secret', 'node1:d/f'])).code).toBe(0);
  expect(readFileSync(path.join(root, 'victim'), 'utf8')).toBe('precious\n');
  expect(readFileSync(path.join(root, 'd', 'f'), 'utf8')).toBe('secret');
});

test('no path of a machine of this computer leads out of the machine’s folder', async () => {
  const root = (await site.belt(['exec', 'node1', '--', 'pwd'])).stdout.trim();
  writeFileSync(here('motd'), 'hello');
  const outside = `${root}-outside`;
  for (const target of [outside, `../${path.basename(outside)}`, '/etc/belt-test-motd'])
    expect((await site.belt(['cp', 'motd', `node1:${target}`])).code).toBe(0);
  expect([existsSync(outside), existsSync('/etc/belt-test-motd')]).toEqual([false, false]);
  expect(readFileSync(path.join(root, 'etc', 'belt-test-motd'), 'utf8')).toBe('hello');
  expect((await site.belt(['cp', 'node1:/etc/belt-test-motd', 'back'])).code).toBe(0);
  expect(readFileSync(here('back'), 'utf8')).toBe('hello');
});

test('a login shell into which no terminal types has none over there either, where it would never end', async () => {
  expect(await site.belt(['ssh', 'node1'])).toMatchObject({ code: 0, stdout: '' });
});

test('a file that cannot be read to its end takes the place of none', async () => {
  writeFileSync(here('f'), 'whole');
  expect((await site.belt(['cp', 'f', 'node1:whole'])).code).toBe(0);
  // It can be opened, and its first byte cannot be read.
  const { code, stderr } = await site.belt(['cp', '/proc/self/mem', 'node1:whole']);
  expect([code, stderr]).toEqual([1, expect.stringContaining('EIO')]);
  // The shell over there tidies up by itself, when belt has gone already.
  const there = async () => (await site.belt(['exec', 'node1', '--', 'cat whole; ls whole*'])).stdout;
  await vi.waitFor(async () => expect(await there()).toBe('wholewhole\n'), 60_000);
});

test('exec on one machine prints what its command prints, byte for byte, however long a line is', () => {
  const words = [MAIN, 'exec', 'node1', '--', 'head -c 1500000 /dev/zero; printf "\\377"'];
  const printed = execFileSync(process.execPath, words, { cwd: site.folder, env: site.env, maxBuffer: 1 << 24 });
  expect([printed.length, printed.at(-1)]).toEqual([1_500_001, 0xff]);
});

test('exec with --json keeps what a document can hold, and says whose output is not in it', async () => {
  await site.done('create 512mb node[1:5]');
  const words = [MAIN, '--json', 'exec', 'node[1:5]', '--', 'head -c 15000000 /dev/zero | tr "\\0" x'];
  const { stdout } = spawnSync(process.execPath, words, { cwd: site.folder, env: site.env, maxBuffer: 1 << 28 });
  const all = JSON.parse(stdout.toString()) as { stdout: string | null; error: { message: string } | null }[];
  expect(all.filter((one) => one.stdout?.length === 15_000_000)).toHaveLength(4);
  expect(all.flatMap(({ error }) => error?.message ?? [])).toEqual([expect.stringContaining('64 MiB')]);
});

test.skipIf(SSHD_MISSING !== false)('half a file takes the place of none where belt is killed', async () => {
  const rack = new CrashSite();
  await rack.done('cluster new --driver generic rack');
  const key = readFileSync(path.join(rack.folder, '.belt/rack/ssh_key.pub'), 'utf8').trim();
  await using host = await startSshd({ authorizedKeys: [key] });
  writeFileSync(path.join(rack.folder, '.belt.yml'), `generic:\n  hosts: ['${host.user}@127.0.0.1:${host.port}']\n`);
  await rack.done('create any h1');
  const far = path.join(rack.folder, 'far');
  mkdirSync(far);
  writeFileSync(path.join(far, 'data'), 'old');
  writeFileSync(path.join(rack.folder, 'long'), '');
  truncateSync(path.join(rack.folder, 'long'), 1 << 30);

  const words = [MAIN, 'cp', 'long', `h1:${far}/data`];
  const child = spawn(process.execPath, words, { cwd: rack.folder, env: rack.env, stdio: 'ignore' });
  const beside = (): string[] => readdirSync(far).filter((name) => name !== 'data');
  const isUnderWay = (): void =>
    expect(beside().map((name) => statSync(path.join(far, name)).size > 0)).toEqual([true]);
  await vi.waitFor(isUnderWay, { timeout: 30_000, interval: 5 });
  child.kill('SIGKILL');
  await once(child, 'exit');
  await vi.waitFor(() => expect(beside()).toEqual([]), 60_000);
  expect(readFileSync(path.join(far, 'data')).subarray(0, 10).toString()).toBe('old');
  rack.remove();
});
