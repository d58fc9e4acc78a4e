/** Uninstalls belt from a host simulated by a folder. No program on the PATH can delete or stop anything. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { eraseState, Grants } from '../../../src/planning/steps/grants.ts';
import type { Machine } from '../../../src/machines/machine.ts';
import { uninstallFromHosts } from '../../../src/swarm/nodes/uninstall-host.ts';
import type { SwarmAccess } from '../../../src/swarm/client/access.ts';

const HOST = { name: 'h1', id: '127.0.0.2:22', driver: 'generic', sshUser: 'root', tags: {} } as Machine;

function hostWith({ profile = ':', owner = 'ours', isGranted = true }) {
  const root = mkdtempSync(path.join(tmpdir(), 'belt-clear-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const folder of ['bin', 'etc/docker', 'etc/belt', 'var/lib/belt'])
    mkdirSync(path.join(root, folder), { recursive: true });
  for (const name of ['env', 'sh', 'cat', 'mv', 'base64', 'sed'])
    symlinkSync(`/usr/bin/${name}`, `${root}/bin/${name}`);
  for (const file of ['etc/docker/daemon.json', 'var/lib/belt/daemon.json.ours'])
    writeFileSync(path.join(root, file), '{"debug":true,"mtu":1400}');
  writeFileSync(path.join(root, 'var/lib/belt/daemon.json.before'), '{"debug":true}');
  writeFileSync(path.join(root, 'etc/belt/agent.json'), JSON.stringify({ clusterId: owner, machine: 'h1' }, null, 1));

  const exec = async (command: string, { stdin }: { stdin: Buffer }) => {
    const script = `${profile}; ${command.replaceAll(/\/(etc|opt|var)\//g, `${root}$&`)}`;
    const result = spawnSync('/bin/sh', ['-c', script], {
      env: { PATH: `${root}/bin` },
      input: stdin,
      encoding: 'utf8',
    });
    return { ...result, code: result.status };
  };
  const grants = new Grants();
  if (isGranted) grants.add([eraseState(HOST)], 'confirmed');
  const access = {
    cluster: { id: 'ours' },
    grants,
    limit: 1,
    signal: new AbortController().signal,
    swarm: { forget: async () => undefined, cache: { forget: () => undefined } },
    connections: { connect: async () => ({ exec, [Symbol.asyncDispose]: async () => undefined }) },
  } as unknown as SwarmAccess;

  return {
    uninstall: async () => uninstallFromHosts(access, [HOST]),
    readConfig: () => JSON.parse(readFileSync(path.join(root, 'etc/docker/daemon.json'), 'utf8')),
  };
}

const UNCHANGED = { debug: true, mtu: 1400 };

test.each([
  ['a line', 'read answer', true, { debug: true }],
  ['nothing, but prints at its end,', "trap 'echo Bye' EXIT", true, { debug: true }],
  ['all', 'cat >/dev/null', false, UNCHANGED],
])('a login profile that reads %s does not damage the host’s daemon.json', async (_what, profile, ok, expected) => {
  const { uninstall, readConfig } = hostWith({ profile });
  expect(await uninstall()).toMatchObject([{ ok }]);
  expect(readConfig()).toEqual(expected);
});

test('a host that another cluster has taken over keeps its agent', async () => {
  const { uninstall, readConfig } = hostWith({ owner: 'theirs' });
  expect(await uninstall()).toMatchObject([
    { ok: false, error: { message: expect.stringContaining('another cluster') } },
  ]);
  expect(readConfig()).toEqual(UNCHANGED);
});

test('nothing is uninstalled without a grant', async () => {
  const { uninstall, readConfig } = hostWith({ isGranted: false });
  await expect(uninstall()).rejects.toMatchObject({ code: 'protected' });
  expect(readConfig()).toEqual(UNCHANGED);
});
