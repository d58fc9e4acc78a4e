/** A check for updates that fails has no result. apt is the real one, with folders of its own. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';

import { engineOffer } from '../../../src/swarm/upgrade/engine-packages.ts';
import { systemState } from '../../../src/swarm/upgrade/system-packages.ts';

const NODE = { name: 'node1', sshUser: 'root' };
const CHECKS = {
  '--os': (access) => systemState(access, NODE, 'look'),
  '--engine': (access) => engineOffer(access, NODE, null),
};

function temporaryFolder() {
  const folder = mkdtempSync(`${tmpdir()}/belt-packages-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function accessTo(folder, env) {
  const exec = async (command) => {
    const script = command.replaceAll('/var/lib/belt', folder);
    const { status, stdout, stderr } = spawnSync('/bin/sh', ['-c', script], { env, encoding: 'utf8' });
    return { code: status, stdout, stderr };
  };
  const connect = async () => ({ exec, [Symbol.asyncDispose]: async () => {} });
  return { signal: new AbortController().signal, connections: { connect } };
}

const PACKAGE = 'Package: hello\nArchitecture: all\nMaintainer: test\nDescription: test\n';

/** A machine that has version 1 of a package. Its folder is also a repository that offers version 2. */
function aptMachine(sourceIn) {
  const folder = temporaryFolder();
  for (const name of ['etc/apt/apt.conf.d', 'etc/apt/preferences.d', 'var/lib/apt/lists', 'var/cache/apt'])
    mkdirSync(`${folder}/${name}`, { recursive: true });
  writeFileSync(`${folder}/etc/apt/sources.list`, `deb [trusted=yes] ${sourceIn(folder)} ./\n`);
  writeFileSync(`${folder}/status`, `${PACKAGE}Version: 1\nStatus: install ok installed\n`);
  writeFileSync(`${folder}/Packages`, `${PACKAGE}Version: 2\nFilename: hello.deb\nSize: 1\n`);
  const settings = [`Dir "${folder}"`, `Dir::State::status "${folder}/status"`, 'Acquire::Retries "0"'];
  writeFileSync(`${folder}/apt.conf`, `${settings.join(';\n')};\nAPT::Sandbox::User "root";\n`);
  return { folder, access: accessTo(folder, { PATH: '/usr/bin:/bin', APT_CONFIG: `${folder}/apt.conf` }) };
}

async function closedPort() {
  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server.address().port;
}

describe.runIf(existsSync('/usr/bin/apt-get'))('apt', () => {
  test.each(Object.keys(CHECKS))('%s fails with its error if the mirror is unreachable', async (flag) => {
    const port = await closedPort();
    const { access } = aptMachine(() => `http://127.0.0.1:${port}`);

    await expect(CHECKS[flag](access)).rejects.toMatchObject({
      code: 'remote_command',
      machine: 'node1',
      message: expect.stringContaining(`E: Failed to fetch http://127.0.0.1:${port}`),
    });
  });

  test("quotes apt's errors without their final punctuation", async () => {
    const port = await closedPort();
    const { folder, access } = aptMachine(() => `http://127.0.0.1:${port}`);
    appendFileSync(`${folder}/etc/apt/sources.list`, `deb [trusted=yes] http://127.0.0.1:${port}/other ./\n`);

    const { message } = await CHECKS['--os'](access).catch((error) => error);
    expect(message).toContain('; E: ');
    expect(message).not.toMatch(/[:.](;|$)/);
  });

  test.each(Object.keys(CHECKS))('%s fails without a package source', async (flag) => {
    const { folder, access } = aptMachine((own) => `copy:${own}`);
    writeFileSync(`${folder}/etc/apt/sources.list`, '# deb copy:/opt ./\n');
    await expect(CHECKS[flag](access)).rejects.toThrow(/apt has no package source/);
  });

  test('counts the updates of a repository without a release file', async () => {
    const { access } = aptMachine((folder) => `copy:${folder}`);
    expect(await CHECKS['--os'](access)).toMatchObject({ outdated: 1 });
  });

  test('fails if it cannot plan the upgrade', async () => {
    const { folder, access } = aptMachine((own) => `copy:${own}`);
    writeFileSync(`${folder}/status`, `${PACKAGE}Version: 1\nDepends: absent\nStatus: install ok installed\n`);
    await expect(CHECKS['--os'](access)).rejects.toThrow(/E: Unmet dependencies/);
  });
});

describe('dnf', () => {
  function dnfMachine(script, { repositories = 'repo id  repo name\nbase  Base' } = {}) {
    const folder = temporaryFolder();
    for (const name of ['env', 'sh', 'awk', 'grep', 'tail', 'sort', 'sed', 'readlink'])
      symlinkSync(`/usr/bin/${name}`, `${folder}/${name}`);
    const repolist = `case $* in *repolist*) echo '${repositories}'; exit ;; esac`;
    writeFileSync(`${folder}/dnf`, `#!/bin/sh\n${repolist}\n${script}\n`, { mode: 0o755 });
    return accessTo(folder, { PATH: folder });
  }

  test.each(Object.keys(CHECKS))('%s fails for a repository that it would skip', async (flag) => {
    const access = dnfMachine(
      'case $* in *skip_if_unavailable=False*) echo "Error: Failed to download metadata" >&2; exit 1 ;; esac',
    );
    await expect(CHECKS[flag](access)).rejects.toThrow(/Failed to download metadata/);
  });

  test.each(Object.keys(CHECKS))('%s fails without an enabled repository', async (flag) => {
    for (const repositories of ['', 'repo id  repo name'])
      await expect(CHECKS[flag](dnfMachine('exit 0', { repositories }))).rejects.toThrow(/dnf has no package source/);
  });

  test('exits with 100 if there are updates', async () => {
    const updates = ['openssl.x86_64', 'containerd.io.x86_64', 'docker-ce.x86_64'].join(' 2 base\n');
    const access = dnfMachine(`case $* in *check-update*) echo '${updates} 2 base'; exit 100 ;; esac`);
    expect(await CHECKS['--os'](access)).toMatchObject({ outdated: 2 });
  });
});
