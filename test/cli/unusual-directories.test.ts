/** belt in unusual directories, home directories and disks. It reports the obstacle and never hangs. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { atNight } from '../nightly.ts';
import { BELT } from '../program.ts';

const root = mkdtempSync(path.join(tmpdir(), 'belt-odd-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Runs a shell command in a new directory. */
function runShell(command: string, env: Readonly<Record<string, string>> = {}): { exit: number | null; says: string } {
  const cwd = mkdtempSync(path.join(root, 'at-'));
  const { status, stdout, stderr } = spawnSync('bash', ['-c', command], {
    cwd,
    encoding: 'utf8',
    env: { PATH: process.env['PATH'] ?? '', HOME: cwd, belt: BELT, ...env },
  });
  return { exit: status, says: `${stdout}${stderr}`.replaceAll(cwd, '<here>') };
}

test.each<[string, string, RegExp]>([
  [
    'a deleted working directory',
    'mkdir x && cd x && rmdir ../x && "$belt" ls',
    /^belt: The current directory no longer exists\nnext: cd$/m,
  ],
  ['a file called .belt', 'touch .belt && "$belt" ls', /^belt: <here>\/\.belt is not a directory.*\nnext: ls -ld/m],
  ['a dangling link', 'ln -s /nowhere/x .belt && "$belt" create 512mb n1', /^belt: <here>\/\.belt is not a directory/m],
  [
    'an invalid backup on stdin',
    '"$belt" cluster new one >/dev/null; echo x | "$belt" backup verify --from -',
    /^belt: .*stdin.*\nnext: /m,
  ],
  ['importing a directory', 'mkdir alice && "$belt" cluster import alice', /^belt: Failed to read <here>\/alice: /m],
  ['importing a missing file', '"$belt" cluster import alice.age', /^belt: Failed to read <here>\/alice\.age: /m],
  ['copying a directory', 'cd / && "$belt" cp tmp node1:', /^belt: tmp is a directory.*\nnext: tar -C \/ -cf/m],
  [
    'an export into a missing directory',
    '"$belt" create 512mb n1 >/dev/null 2>&1; "$belt" cluster export x/y.age --to age1; e=$?; "$belt" rm n1 --yes >/dev/null; exit $e',
    /^belt: Directory <here>\/x not found\nnext: mkdir -p <here>\/x$/m,
  ],
  [
    'a file as the output directory',
    '"$belt" cluster new one >/dev/null; touch f; "$belt" certs operator bob --out f',
    /^belt: EEXIST.*\nnext: ls -ld <here>$/m,
  ],
  ['a full disk', '"$belt" help > /dev/full', /^belt: Failed to write to stdout: ENOSPC.*\nnext: df/m],
])('%s', (_name, command, expected) => {
  const output = runShell(command);
  expect(output).toEqual({
    exit: expect.toSatisfy((code) => code === 1 || code === 2),
    says: expect.stringMatching(expected),
  });
  expect(output.says).not.toMatch(/Internal error|^ {4}at /m);
});

test.each(['w\\"x', '50%h', ...atNight("it's", 'a"b', 'back\\slash', '$x y')])(
  'ssh finds the keys in a directory named %s',
  (name) => {
    const output = runShell(
      'mkdir "$name"; cd "$name"; "$belt" create 512mb n1; "$belt" ssh-config >/dev/null; ssh -F .belt/default/ssh_config n1 echo in; "$belt" rm n1 --yes',
      { name },
    );
    expect([output.exit, output.says]).toEqual([0, expect.stringMatching(/^in$/m)]);
  },
);

test('reports a directory name that OpenSSH would expand as a variable', () => {
  const command = 'mkdir \'${x}\'; cd \'${x}\'; "$belt" cluster new one; "$belt" ssh-config';
  expect(runShell(command).says).toContain('<here>/${x}/.belt/one, because OpenSSH expands');
});

test('resolves a relative HOME against the directory in which belt started', () => {
  const created = runShell('"$belt" create 512mb n1 && "$belt" rm n1 --yes && ls -d home/.local/state/belt/local', {
    HOME: 'home',
  });
  expect([created.exit, created.says]).toEqual([
    0,
    expect.stringMatching(/^n1: removed\nhome\/.local\/state\/belt\/local$/m),
  ]);
});

test('accepts a symlink to a directory that the user owns', () => {
  mkdirSync(path.join(root, 'real'));
  const cwd = mkdtempSync(path.join(root, 'linked-'));
  symlinkSync(path.join(root, 'real'), path.join(cwd, '.belt'));
  writeFileSync(path.join(cwd, '.belt.yml'), 'region: a\n');
  const { status } = spawnSync(BELT, ['cluster', 'new', 'one'], { cwd, env: { ...process.env, HOME: cwd } });
  expect([status, existsSync(path.join(root, 'real', 'one'))]).toEqual([0, true]);
});
