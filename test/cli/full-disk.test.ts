/**
 * Fills or write-protects the operator's disk, using a small real file system that only root can mount. Read-only
 * commands keep working, commands that write report the problem, and existing data stays intact.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { runScript } from '../clouds/terminal-script.ts';

const READ_COMMANDS = ['ls', 'cluster ls', 'doctor', 'swarm status', 'swarm token worker'];
const WRITES = [
  'create 512mb node2',
  'cluster new other',
  'certs operator alice',
  'backup create --to here',
  'swarm join mg0 node1',
  'cp node1:big .',
  'ls > listed',
  'ls --json > listed',
];

describe.skipIf(process.getuid?.() !== 0)('a full disk', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-full-'));
  const disk = path.join(folder, 'disk');
  const runCommands = (commands: readonly string[]) =>
    runScript(commands.join('\n'), disk, { BELT_LOCAL_HOME: path.join(folder, 'machines') });
  beforeAll(() => {
    mkdirSync(disk);
    expect(spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=40m,mode=700', 'tmpfs', disk]).status).toBe(0);
  });
  afterAll(() => {
    spawnSync('umount', ['--lazy', disk]);
    rmSync(folder, { recursive: true, force: true });
  });

  test('fails only commands that write, and suggests df', async () => {
    const before = await runCommands([
      'belt create 512mb mg0 node1',
      'belt swarm init mg0',
      "belt exec node1 -- sh -c 'head -c 3000000 /dev/zero > big'",
    ]);
    expect(before.errors).toEqual([]);
    const full = await runCommands([
      'dd if=/dev/zero of=fill bs=1k',
      ...READ_COMMANDS.map((command) => `belt ${command}`),
      ...WRITES.map((command) => `belt ${command}`),
    ]);
    const outcomes = full.results.slice(1).map(({ command, exit, output }) => {
      const next = /^next: (df -h .*)$|"next":"(df -h [^"]*)"/m.exec(output);
      const shown = (next?.[1] ?? next?.[2])?.replace(/ \S*belt-full\S*/, ' DISK');
      return `${command}: ${exit}${shown === undefined ? '' : ` ${shown}`}`;
    });
    expect(outcomes).toEqual([
      ...READ_COMMANDS.map((command) => `belt ${command}: 0`),
      ...WRITES.map((command) => `belt ${command}: 1 df -h ${command.includes('>') ? '.' : 'DISK'}`),
    ]);
    const after = await runCommands([
      'rm fill',
      ...WRITES.map((command) => `belt --cluster default ${command}`),
      'belt cluster rm default --yes',
    ]);
    expect(after.errors).toEqual([]);
  }, 300_000);

  test('still allows read-only commands and ssh when mounted read-only', async () => {
    const home = path.join(folder, 'home');
    const runWithHome = (...commands: string[]) =>
      runScript(commands.join('\n'), disk, {
        BELT_LOCAL_HOME: path.join(folder, 'machines'),
        HOME: home,
        XDG_CACHE_HOME: '',
      });
    const ssh = `ssh -F ${home}/.cache/belt/ssh/*/ssh_config node1 true`;
    expect((await runWithHome('belt cluster new still', 'belt create 512mb node1')).errors).toEqual([]);
    spawnSync('mount', ['-o', 'remount,ro', disk]);
    const results = await runWithHome('belt ls', 'belt ssh-config', 'belt inventory', ssh, 'belt doctor');
    expect(results.errors).toEqual([]);
    expect((await runWithHome('belt group ls')).results[0]?.output).toContain('has no groups');
    spawnSync('mount', ['-o', 'remount,rw', disk]);
    expect((await runWithHome('belt cluster rm still --yes')).errors).toEqual([]);
  });
});
