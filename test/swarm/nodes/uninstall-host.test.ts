/** Uninstalls belt from a host simulated by a folder. No program on the PATH can delete or stop anything. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { uninstallFromHosts } from '../../../src/swarm/nodes/uninstall-host.ts';
import type { SwarmAccess } from '../../../src/swarm/client/access.ts';

test.each([
  ['a line', 'read answer', true, { debug: true }],
  ['nothing, but prints at its end,', "trap 'echo Bye' EXIT", true, { debug: true }],
  ['all', 'cat >/dev/null', false, { debug: true, mtu: 1400 }],
])(
  'a login profile that reads %s does not damage the host’s daemon.json',
  async (_what, profile, ok, expectedConfig) => {
    const root = mkdtempSync(path.join(tmpdir(), 'belt-clear-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    for (const folder of ['bin', 'etc/docker', 'var/lib/belt']) mkdirSync(path.join(root, folder), { recursive: true });
    for (const name of ['env', 'sh', 'cat', 'mv', 'base64']) symlinkSync(`/usr/bin/${name}`, `${root}/bin/${name}`);
    for (const file of ['etc/docker/daemon.json', 'var/lib/belt/daemon.json.ours'])
      writeFileSync(path.join(root, file), '{"debug":true,"mtu":1400}');
    writeFileSync(path.join(root, 'var/lib/belt/daemon.json.before'), '{"debug":true}');
    const exec = async (command: string, { stdin }: { stdin: Buffer }) => {
      const script = `${profile}; ${command.replaceAll(/\/(etc|opt|var)\//g, `${root}$&`)}`;
      const result = spawnSync('/bin/sh', ['-c', script], {
        env: { PATH: `${root}/bin` },
        input: stdin,
        encoding: 'utf8',
      });
      return { ...result, code: result.status };
    };
    const access = {
      limit: 1,
      signal: new AbortController().signal,
      swarm: { forget: async () => undefined, cache: { forget: () => undefined } },
      connections: { connect: async () => ({ exec, [Symbol.asyncDispose]: async () => undefined }) },
    } as unknown as SwarmAccess;
    const outcomes = await uninstallFromHosts(access, [{ name: 'h1', driver: 'generic', sshUser: 'root' } as Machine]);
    expect(JSON.parse(readFileSync(path.join(root, 'etc/docker/daemon.json'), 'utf8'))).toEqual(expectedConfig);
    expect(outcomes).toMatchObject([{ ok }]);
  },
);
