/** The pinned runtime for Arm, under QEMU's user-mode emulation. It downloads Debian's packages, and installs none. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { pinnedRuntime } from '../../src/bootstrap/runtime-download.ts';
import { runtimeProgram } from '../../src/bootstrap/runtime-program.ts';
import { CrashSite } from '../crash/crash.ts';
import { until } from '../e2e/stage.ts';

const LIBRARIES = ['libc6', 'libstdc++6', 'libgcc-s1', 'libatomic1'].map((name) => `${name}-arm64-cross`);

/** Unpacks the emulator and Arm's libraries into `folder`, and returns the command that runs a program with them. */
function installEmulator(folder) {
  mkdirSync(folder);
  execFileSync('apt-get', ['download', '-q', 'qemu-user-static', ...LIBRARIES], { cwd: folder, stdio: 'pipe' });
  for (const file of globSync('*.deb', { cwd: folder })) execFileSync('dpkg', ['-x', file, '.'], { cwd: folder });
  return `${folder}/usr/bin/qemu-aarch64-static -L ${folder}/usr/aarch64-linux-gnu`;
}

test('an Arm agent leads a swarm, admits a worker and keeps a label', { timeout: 900_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(() => site.end(), 60_000);
  const program = await runtimeProgram('aarch64');
  const bytes = readFileSync(program);
  expect(pinnedRuntime('aarch64')).toMatchObject({ sha256: hash('sha256', bytes), size: bytes.length });

  await site.done('create 512mb mg0 node1');
  await site.done('swarm init mg0');
  await site.done('swarm label mg0 before=emulation');

  const { id } = JSON.parse(await site.done('ls --json')).find(({ name }) => name === 'mg0');
  const root = `${site.env.BELT_LOCAL_HOME}/machines/${id}/root`;
  const emulator = installEmulator(path.join(site.folder, 'arm'));
  rmSync(`${root}/opt/belt/node`);
  writeFileSync(`${root}/opt/belt/node`, `#!/bin/sh\nexec ${emulator} ${program} "$@"\n`, { mode: 0o755 });
  await site.done('kill --yes --allow-quorum-loss mg0');
  await site.done('start mg0');

  const status = async () => JSON.parse((await site.belt(['swarm', 'status', '--json'])).stdout);
  await until('mg0 leads', 300_000, async () => (await status()).leader === 'mg0');
  await site.done('swarm join mg0 node1');
  await site.done('swarm label node1 admitted-by=arm');

  expect(JSON.parse(await site.done('swarm nodes --json'))).toMatchObject([
    { name: 'mg0', status: 'ready', labels: { before: 'emulation' } },
    { name: 'node1', status: 'ready', labels: { 'admitted-by': 'arm' } },
  ]);
  const [pid] = readFileSync(`${root}/var/lib/belt/agent.pid`, 'utf8').split(' ');
  expect(readFileSync(`/proc/${pid}/maps`, 'utf8')).toMatch(/aarch64-linux-gnu\/lib\/libatomic/);
});
