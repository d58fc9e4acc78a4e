/** What belt does on macOS and Windows, as far as Linux can show it. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { installTools, listProcesses, parseProcesses } from '../../drivers/local/portable.ts';
import { initStack } from '../../src/operations/stacks/init-stack.ts';
import { nightlyTest } from '../nightly.ts';
import { BELT } from '../program.ts';

/** Programs that every Mac has. timeout, setsid and sha256sum are not among them. */
const TOOLS = 'sh env id uname ps dd cat mkdir rm mv ln chmod mkfifo readlink base64 tr cut wc tail sed grep sleep';

function scratch() {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-mac-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

nightlyTest("the README's fleet example runs on one address without GNU tools", { timeout: 300_000 }, async () => {
  const cwd = scratch();
  const bin = path.join(cwd, 'bin');
  const which = (name) => execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim();
  mkdirSync(bin);
  for (const name of TOOLS.split(' ')) symlinkSync(which(name), path.join(bin, name));
  symlinkSync(process.execPath, path.join(bin, 'node'));
  // Like BSD's head, this one reads more than it prints.
  writeFileSync(path.join(bin, 'head'), `#!/bin/sh\ndd bs=16384 count=1 2>/dev/null | ${which('head')} "$@"\n`, {
    mode: 0o755,
  });
  const env = { PATH: bin, HOME: cwd, BELT_LOCAL_PORTABLE: 'true' };
  const belt = async (line) => (await promisify(execFile)(BELT, line.split(' '), { cwd, env })).stdout;

  const readme = readFileSync('README.md', 'utf8');
  const [section] = /^## Build a swarm.*?^## /ms.exec(readme);
  const example = section.match(/(?<=^belt ).*/gm).map((line) => line.replaceAll("'", ''));
  for (const line of example.slice(0, 2)) await belt(line);
  await expect(belt('swarm join mg7 node[1:3]')).rejects.toThrow(
    "next: belt create 512mb mg7 && belt swarm init mg7 && belt swarm join mg7 'node[1:3]'",
  );
  for (const line of example.slice(2, -1)) await belt(line);
  const machines = JSON.parse(await belt('ls --json'));
  expect(machines.map(({ publicIpv4 }) => publicIpv4)).toEqual(Array(15).fill('127.0.0.1'));
  expect(JSON.parse(await belt('swarm nodes --json')).map(({ status }) => status)).toEqual(Array(15).fill('ready'));
  expect(JSON.parse(await belt('bootstrap node1 --json'))).toMatchObject([{ changed: false }]);
  await belt('network --check');

  const running = () => machines.filter(({ id }) => listProcesses().some(({ machine }) => machine === id));
  await belt('stop node1 --yes');
  expect(running()).toHaveLength(14);
  await belt('start node1');
  expect(running()).toHaveLength(15);
  await belt(example.at(-1));
  expect(running()).toEqual([]);
});

test.each([
  ['timeout -k 10 60 sh -c "exit 3"', 3],
  [`timeout -k 0.1 0.2 sh -c 'trap "" TERM; exec sleep 600'`, 124],
  ['exec 9>>lock; flock -w 60 9 || exit 7; flock -n lock true', 1],
  ['exec 9>>lock; flock 9 || exit 7; flock -w 1 lock true', 1],
  ['exec 9>>lock; flock 9; exec 9>&-; flock -n lock true', 0],
])('with the stand-ins, %s exits with %i', (script, status) => {
  const cwd = scratch();
  const env = { PATH: `${installTools(cwd)}:${process.env.PATH}` };
  expect(spawnSync('sh', ['-c', script], { cwd, env, encoding: 'utf8' })).toMatchObject({ status, stderr: '' });
});

test("reads BSD's process list, and ignores other users", () => {
  const row = (uid) =>
    `  ${uid}  4711 Ss   Mon Mar  2 09:15:01 2026     /opt/node agent.mjs BELT_MACHINE=l-0123456789abcdef LANG=C`;
  expect(parseProcesses(`${row(501)}\n${row(502)}\n`, 501)).toEqual([
    { machine: 'l-0123456789abcdef', pid: 4711, state: 'S', startTime: 'Mon Mar  2 09:15:01 2026' },
  ]);
});

test('the hello template uses a base image on macOS', async () => {
  const folder = scratch();
  await initStack({}, 'hello', folder, 'darwin');
  expect(readFileSync(path.join(folder, 'Dockerfile'), 'utf8')).toMatch(/^FROM node:.*COPY server.mjs/s);
  expect(existsSync(path.join(folder, 'runtime'))).toBe(false);
});

test.each(['src/cli/main.ts', 'scripts/prepare.mjs'])('%s points to WSL on Windows', (file) => {
  const windows = "data:text/javascript,Object.defineProperty(process,'platform',{value:'win32'})";
  const { status, stderr } = spawnSync(process.execPath, ['--import', windows, file, 'ls'], { encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringMatching(/^[^\n]*WSL[^\n]*\n$/) });
});
