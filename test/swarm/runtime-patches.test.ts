/** Patching containerd, runc and engine revisions: the real scripts, with programs that answer as apt and dnf do. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { changeEngines, engineChanges } from '../../src/operations/upgrade/engine-changes.ts';
import { systemState } from '../../src/swarm/upgrade/system-packages.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-patches-'));
afterAll(() => rmSync(folder, { recursive: true }));

const TOOLS = 'sh env awk grep sed sort wc tail head find touch readlink cat seq timeout tr'.split(' ');
/** How apt and dnf list the host's package sources. */
const SOURCES = `case "$*" in *indextargets*) echo 'Identifier: Packages'; exit ;; *repolist) echo 'base Base'; exit ;; esac`;
const machine = { name: 'node1', sshUser: 'root' };

/** A host with only these programs. `files` replace those below /etc. */
function hostWith(programs, files = {}) {
  const bin = mkdtempSync(path.join(folder, 'host-'));
  for (const name of TOOLS) symlinkSync(`/usr/bin/${name}`, path.join(bin, name));
  for (const [name, text] of Object.entries({ calls: '', 'os-release': '', ...files }))
    writeFileSync(path.join(bin, name), text);
  for (const [name, text] of Object.entries({ docker: 'echo 26.1.5', systemctl: '', ...programs }))
    writeFileSync(path.join(bin, name), `#!/bin/sh\necho "${name} $*" >>${bin}/calls\n${SOURCES}\n${text}\n`, {
      mode: 0o755,
    });
  const exec = async (line) => {
    const script = line.replaceAll(/\/var\/lib\/belt|\/etc(\/dnf\/vars)?(?=\/(os-release|releasever))/g, bin);
    const { status, stdout, stderr } = spawnSync('/bin/sh', ['-c', script], { env: { PATH: bin }, encoding: 'utf8' });
    return { code: status, stdout, stderr };
  };
  const connection = { exec, [Symbol.asyncDispose]: async () => undefined };
  const access = { signal: new AbortController().signal, connections: { connect: async () => connection } };
  const calls = () => readFileSync(path.join(bin, 'calls'), 'utf8');
  /** Runs `--engine 26.1`. Resolves with the commands that ran, or null if nothing was due. */
  const upgrade = async () => {
    const changes = await engineChanges({ access }, [machine], '26.1', null);
    if (changes.size === 0) return null;
    expect(await changeEngines(access, [machine], changes)).toMatchObject([{ ok: true }]);
    return calls();
  };
  return { access, calls, upgrade };
}

describe('with apt', () => {
  /** `runc`: what a simulated upgrade of runc prints. */
  const debian = ({ offered = '26.1.5+dfsg1-9', runc = '', status = 'install', ...programs }) =>
    hostWith({
      'apt-get': `case "$*" in *'-s runc') printf '${runc}' ;; esac`,
      'apt-cache': `[ "$2" != docker.io ] || echo ' docker.io | ${offered} | http://deb.debian.org'`,
      'apt-mark': '',
      'dpkg-query': `case "$*" in *Version*) echo 26.1.5+dfsg1-9 ;; *runc) echo ${status} ok installed ;; *docker.io | *containerd) echo install ok installed ;; esac`,
      ...programs,
    });
  const NEWER = 'Inst runc [1.1.15] (1.1.15+deb13u1 Debian)\\n';

  test('a patched host is left alone', async () => {
    expect(await debian({}).upgrade()).toBeNull();
  });

  test('a new revision of the same version restarts the daemon', async () => {
    const calls = await debian({ offered: '26.1.5+dfsg1-9+deb13u1' }).upgrade();
    expect(calls).toMatch(/docker\.io=26\.1\.5\+dfsg1-9\+deb13u1\n[\s\S]*^systemctl restart docker$/m);
  });

  test('a daemon that its package has restarted is not restarted again', async () => {
    const calls = await debian({ offered: '26.1.5+dfsg1-10', systemctl: 'echo $$' }).upgrade();
    expect(calls).not.toContain('systemctl restart');
    expect(calls).toMatch(/^systemctl reset-failed docker\.service [\s\S]* install --no-install-recommends /m);
  });

  test('--engine and --os both patch runc', async () => {
    expect(await debian({ runc: NEWER }).upgrade()).toMatch(/install --only-upgrade runc$/m);
    const { access, calls } = debian({ runc: NEWER });
    expect(await systemState(access, machine, 'look')).toMatchObject({ outdated: 1 });
    expect(calls()).not.toMatch(/install --only-upgrade runc$/m);
    await systemState(access, machine, 'update');
    expect(calls()).toMatch(/install --only-upgrade runc$/m);
  });

  test.each([
    ['is held', { runc: NEWER, status: 'hold' }],
    ['would pull in another engine', { runc: `${NEWER}Inst docker.io [26.1.5] (28.5.2 Debian)\\n` }],
  ])('a runc that %s is left alone', async (_why, state) => {
    expect(await debian(state).upgrade()).toBeNull();
  });

  test.runIf(process.platform === 'linux').each(['docker', 'containerd'])(
    'a rerun restarts a %s that still runs the replaced program',
    async (unit) => {
      const program = path.join(folder, unit);
      copyFileSync('/bin/sh', program);
      const daemon = spawn(program, ['-c', 'echo ready; read -r _']);
      try {
        await once(daemon.stdout, 'data');
        const host = debian({ systemctl: `case "$*" in show*${unit}) echo ${daemon.pid} ;; esac` });
        expect(await host.upgrade()).toBeNull();
        rmSync(program);
        expect(await host.upgrade()).toContain(`systemctl restart ${unit}\n`);
      } finally {
        daemon.kill();
      }
    },
  );
});

describe('with dnf', () => {
  const rpm = (name) => `case "$*" in *--qf*${name}) echo 26.1.5-1.el9 ;; "-q ${name}") ;; *) exit 1 ;; esac`;

  test('the newest revision is installed with its client, runc is patched, and the daemon restarts', async () => {
    const dnf = `case "$*" in
      *repoquery*) printf '%s\\n\\n' 26.1.5-1.el9 26.1.5-10.el9 26.1.5-2.el9 27.0.1-1.el9 ;;
      *check-update*) printf '\\ncontainerd.io.x86_64  1.7.29-1.el9  docker-ce-stable\\n'; exit 100 ;;
    esac`;
    const calls = await hostWith({ dnf, rpm: rpm('docker-ce') }).upgrade();
    expect(calls).toContain('install docker-ce-26.1.5-10.el9 docker-ce-cli-26.1.5-10.el9\n');
    expect(calls).toContain('systemctl restart docker\n');
    expect(calls).toMatch(/^dnf .* upgrade .* containerd\.io$/m);
  });

  /** Updates exist only in the latest release; dnf wraps the line after a long name. */
  const amazon = `case "$*" in
    *releasever=latest*check-update) printf '\\nkernel.x86_64  6.1.150  amazonlinux\\namazon-linux-repo-s3-with-a-long-name.noarch\\n   2023.9  amazonlinux\\n'; exit 100 ;;
    *releasever=latest*repoquery*--qf*) echo 26.1.5-2.amzn2023 ;;
  esac`;
  const AMAZON = { 'os-release': 'ID="amzn"\nVERSION_ID="2023"\n' };

  test('Amazon Linux is upgraded to its latest release', async () => {
    const { access, calls, upgrade } = hostWith({ dnf: amazon, rpm: rpm('docker') }, AMAZON);
    expect(await systemState(access, machine, 'look')).toMatchObject({ outdated: 2 });
    await systemState(access, machine, 'update');
    expect(calls()).toMatch(/^dnf .*--releasever=latest upgrade/m);
    expect(await upgrade()).toMatch(/--releasever=latest install docker-26\.1\.5-2\.amzn2023$/m);
  });

  test.each([
    ['a pinned release of Amazon Linux', { ...AMAZON, releasever: '2023.8.20250915\n' }],
    ['Fedora', { 'os-release': 'ID=fedora\n' }],
  ])('%s stays on its release', async (_what, files) => {
    const { access, calls } = hostWith({ dnf: amazon }, files);
    await systemState(access, machine, 'update');
    expect(calls()).not.toContain('releasever');
  });
});
