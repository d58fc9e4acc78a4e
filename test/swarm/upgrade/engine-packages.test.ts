/** The apt commands of the package upgrade scripts, tested with stubs that mimic apt. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { engineOffer, type EngineSource, installEngine } from '../../../src/swarm/upgrade/engine-packages.ts';
import type { EngineOffer } from '../../../src/swarm/upgrade/engine-version.ts';
import type { SwarmAccess } from '../../../src/swarm/client/access.ts';
import { systemState } from '../../../src/swarm/upgrade/system-packages.ts';
import { renderShell } from '../../../src/files/template.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-engine-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** How apt and dnf list the machine's package sources. */
const SOURCES = `case "$*" in *indextargets*) echo 'Identifier: Packages'; exit ;; *repolist) echo 'base Base'; exit ;; esac`;

const program = (name: string, text: string): void =>
  writeFileSync(path.join(folder, name), `#!/bin/sh\n${SOURCES}\n${text}\n`, { mode: 0o755 });

/** Returns the install command. Takes the packages that apt would remove, and those that it may remove. */
function installCommand(removes: readonly string[], removable = ''): string {
  const calls = path.join(folder, 'calls');
  const aptOutput = removes.map((name) => `Remv ${name} [26.1.5]`).join('\n');
  program('apt-get', `case " $* " in *" -s "*) echo '${aptOutput}' ;; *) echo "$*" >>${calls} ;; esac`);
  program('apt-cache', 'case $2 in docker.io) echo " docker.io | 20.10.24 | http://deb.debian.org" ;; esac');
  program('dockerd', 'echo "Docker version 20.10.24, build 1"');
  program('docker', 'echo 20.10.24');
  program('dpkg', '');
  writeFileSync(calls, '');
  const script = renderShell('engine/upgrade.sh', { package: 'docker.io', version: '20.10.24', goes: removable });
  const { status, stdout } = spawnSync('sh', ['-c', script.replaceAll('/var/lib/belt', folder)], {
    env: { PATH: `${folder}:/usr/bin:/bin` },
    encoding: 'utf8',
  });
  expect([status, stdout]).toEqual([0, '20.10.24\n']);
  return readFileSync(calls, 'utf8');
}

test('a downgrade to an engine with a bundled client removes the separate client package', () => {
  expect(installCommand(['docker-cli'])).toMatch(/^-q -y(?!.*--no-remove).* docker\.io=20\.10\.24$/m);
});

test.each([[[]], [['docker-cli', 'docker-compose']], [['docker.io']]])('nothing else is removed: %j', (removes) => {
  expect(installCommand(removes)).toContain('--no-remove');
});

test('switching the package source removes only the former engine’s packages', () => {
  const former = 'docker-ce docker-ce-cli containerd.io';
  expect(installCommand(former.split(' '), former)).toMatch(
    /^-q -y(?!.*--no-remove).* docker\.io=20\.10\.24 docker-ce- docker-ce-cli- containerd\.io-$/m,
  );
  expect(installCommand([...former.split(' '), 'podman'], former)).toContain('--no-remove');
});

/** Returns the available versions on a machine with Debian's engine and without Docker's repository. */
function availableVersions(source: EngineSource | null): Promise<EngineOffer> {
  program('apt-get', `echo "$*" >>${path.join(folder, 'lists')}`);
  program('apt-mark', '');
  program(
    'apt-cache',
    `case "$*" in *-o*docker-ce) echo " docker-ce | 5:28.5.1 | https://download.docker.com" ;; esac`,
  );
  program('dpkg', 'echo amd64');
  program(
    'dpkg-query',
    `case "$*" in *Version*) echo 20.10.24 ;; *docker.io | *runc) echo install ok installed ;; esac`,
  );
  program('node', `[ "$2" = https://download.docker.com/linux/debian/gpg ] && echo key >"$4"`);
  const exec = (command: string) => {
    const script = command.replaceAll('/var/lib/belt', folder).replaceAll('/opt/belt', folder);
    const { status, stdout, stderr } = spawnSync('sh', ['-c', script], {
      env: { PATH: `${folder}:/usr/bin:/bin` },
      encoding: 'utf8',
    });
    return Promise.resolve({ code: status, stdout, stderr });
  };
  const connection = { exec, [Symbol.asyncDispose]: () => Promise.resolve() };
  const access = { signal: new AbortController().signal, connections: { connect: () => Promise.resolve(connection) } };
  return engineOffer(access as unknown as SwarmAccess, { name: 'node1', sshUser: 'root' } as Machine, source);
}

test('lists the versions in Docker’s repository before it is added to the machine', async () => {
  expect(await availableVersions('docker-ce')).toMatchObject({
    package: 'docker-ce',
    installed: '20.10.24',
    replaces: ['docker.io', 'runc'],
    offered: ['5:28.5.1'],
  });
  expect(await availableVersions(null)).toMatchObject({
    package: 'docker.io',
    installed: '20.10.24',
    replaces: [],
    offered: [],
  });
});

test('a rerun does not refresh the package lists again', async () => {
  const lists = path.join(folder, 'lists');
  const stamp = path.join(folder, 'lists-read');
  const refreshes = async (): Promise<boolean> => {
    writeFileSync(lists, '');
    await availableVersions(null);
    return readFileSync(lists, 'utf8').includes('update');
  };
  rmSync(stamp, { force: true });
  expect([await refreshes(), await refreshes()]).toEqual([true, false]);
  utimesSync(stamp, 0, 0);
  expect(await refreshes()).toBe(true);
});

test('does not count new dependencies of a newer engine as outdated packages', () => {
  program(
    'apt-get',
    `case " $* " in *" -s "*) printf 'Inst docker.io [20.10.24] (26.1.5 deb)\\nInst libpam-systemd (252 deb)\\nInst perl [5.36.0-7] (5.36.1 deb)\\n' ;; esac`,
  );
  const script = renderShell('system/updates.sh', { act: 'look' }).replaceAll('/var/lib/belt', folder);
  const { stdout } = spawnSync('sh', ['-c', script], { env: { PATH: `${folder}:/usr/bin:/bin` }, encoding: 'utf8' });
  expect(stdout).toMatch(/^old 1$/m);
});

test.each([
  ['that requires a restart', '*--help*) exit 0 ;; *needs-restarting*) exit 1', ['old 0', 'restart yes']],
  ['that requires no restart', '*needs-restarting*) exit 0', ['old 0']],
  ['without needs-restarting', '*needs-restarting*) exit 1', ['old 0']],
])('a dnf system %s', (_what, answers, expected) => {
  const bin = mkdtempSync(path.join(folder, 'dnf-'));
  for (const name of ['sh', 'awk', 'grep', 'wc', 'tail']) symlinkSync(`/usr/bin/${name}`, path.join(bin, name));
  program(`${path.basename(bin)}/dnf`, `case "$*" in ${answers} ;; esac`);
  const script = renderShell('system/updates.sh', { act: 'look' }).replaceAll('/run/reboot-required', '/nowhere');
  const { stdout } = spawnSync('/bin/sh', ['-c', script], { env: { PATH: bin }, encoding: 'utf8' });
  expect(stdout.trim().split('\n')).toEqual(expected);
});

test('ignores login profile output when it reads the version', async () => {
  const exec = () => Promise.resolve({ code: 0, stdout: 'Welcome!\n26.1.5\n', stderr: '' });
  const connection = { exec, [Symbol.asyncDispose]: () => Promise.resolve() };
  const access = { signal: new AbortController().signal, connections: { connect: () => Promise.resolve(connection) } };
  const wanted = { package: 'docker.io', version: '26.1.5', replaces: [] };
  expect(await installEngine(access as unknown as SwarmAccess, { name: 'node1' } as Machine, wanted)).toBe('26.1.5');
});

test('a failed update suggests a command with permission to read the log', async () => {
  const exec = () => Promise.resolve({ code: 1, stdout: '', stderr: 'E: no' });
  const connection = { exec, [Symbol.asyncDispose]: () => Promise.resolve() };
  const access = { signal: new AbortController().signal, connections: { connect: () => Promise.resolve(connection) } };
  const machine = { name: 'node1', driver: 'ec2', sshUser: 'admin' } as Machine;
  await expect(systemState(access as unknown as SwarmAccess, machine, 'update')).rejects.toMatchObject({
    next: 'belt exec node1 -- sudo tail /var/lib/belt/packages.log',
  });
});
