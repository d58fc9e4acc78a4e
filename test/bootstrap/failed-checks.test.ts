/** Scripts must not take a command that failed for one that found nothing. The programs are shell functions. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../src/files/template.ts';

const PROGRAMS = 'timeout() { shift; "$@"; }; systemctl() { echo "systemctl $*"; }; say() { :; }; finish() { :; }';
const run = (programs, script) => spawnSync('sh', ['-c', `${PROGRAMS}\n${programs}\n${script}`], { encoding: 'utf8' });

function folderWith(...folders) {
  const root = mkdtempSync(`${tmpdir()}/belt-checks-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const name of folders) mkdirSync(`${root}/${name}`, { recursive: true });
  return root;
}

test.each([
  [0, true],
  [1, false],
])('a new proxy restarts Docker if docker ps prints nothing and exits with %d: %s', (status, restarts) => {
  const { stdout } = run(`docker() { return ${status}; }`, renderShell('bootstrap/proxy-apply.sh'));
  expect(stdout.includes('systemctl restart')).toBe(restarts);
});

test('the gossip of an engine that does not answer is not healthy', () => {
  expect(run('docker() { return 1; }', renderShell('engine/restore-gossip.sh')).status).toBe(1);
});

test('the Swarm state survives if it cannot be moved aside', () => {
  const root = folderWith('swarm/raft');
  const docker = `docker() { case $* in *RootDir*) echo ${root} ;; *Error*) echo certificate has expired ;; esac; }`;

  expect(run(`${docker}; mv() { return 1; }`, renderShell('engine/revive-swarm.sh')).status).toBe(1);
  expect(existsSync(`${root}/swarm/raft`)).toBe(true);
});

test.each([
  ['a volume that cannot be read has data', 'find() { return 1; }', 'has_data db && has_own_data "$root"'],
  ['an empty or missing volume has none', '', '! has_data db && ! has_data absent'],
  [
    'the users of a path are unknown without the list of volumes',
    'docker() { [ "$1" = ps ]; }',
    '[ "$(users_of "$root")" = unknown ]',
  ],
])('%s', (_, programs, check) => {
  const root = folderWith('volumes/db/_data');
  expect(run(programs, renderShell('volumes/common.sh', { root }) + check).status).toBe(0);
});

test('doctor’s check for security updates fails if apt cannot read its lists', () => {
  const root = folderWith();
  writeFileSync(`${root}/apt-cache`, '#!/bin/sh\nexit 100\n', { mode: 0o755 });
  const script = renderShell('system/engine-updates.sh').replace('/etc/apt/apt.conf.d/52belt-engine', '/');
  expect(run(`PATH=${root}`, script).status).toBe(1);
});

test.each([
  ['succeeds with a broken engine', 'docker() { return 1; }', 0],
  ['fails if Docker stays in the swarm', 'docker() { [ "$1" = info ] && echo active; }', 1],
  ['fails if the keys stay', 'docker() { :; }; rm() { return 1; }', 1],
])('the removal of belt from a host %s', (_, programs, status) => {
  const root = folderWith('var/lib/belt/pki');
  writeFileSync(`${root}/var/lib/belt/node.json`, '');
  const script = renderShell('bootstrap/take-away.sh', { config: 'keep', cluster: 'c', reloads: '' });
  const confined = script.replaceAll(/(?<=[\s=>])\/(?=etc|opt|var)/g, `${root}/`);

  expect(run(`ip() { :; }; nft() { :; }; sysctl() { :; }; ${programs}`, confined).status).toBe(status);
});
