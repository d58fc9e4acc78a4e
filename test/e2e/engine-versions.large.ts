/**
 * Runs the same commands on each common engine version: bootstrap, form, join, service creation, leave, rebuild after
 * quorum loss, backup and restore. The engines are the packages of Debian 12, Debian 13 and Debian unstable.
 * BELT_ENGINE_BINARIES names a folder of engine binaries (dockerd, optionally containerd, runc and others) to use
 * instead.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { UNSTABLE } from './upgrade-packages.ts';
import { Session } from './session.ts';
import { skipReason, until } from './stage.ts';

const MINUTES = 60_000;
/** Engine version, machine image, and a setup command to run before bootstrap. */
const ENGINES: readonly (readonly [version: string, image: string, before: string | null])[] = [
  ['20.10', 'debian-12', null],
  ['26.1', 'debian-13', null],
  ['28.5', 'debian-13', UNSTABLE],
];
const requested = process.env['BELT_ENGINES']?.split(',');

const binaries = process.env['BELT_ENGINE_BINARIES'] ? path.resolve(process.env['BELT_ENGINE_BINARIES']) : null;
const versionOf = (folder: string): string =>
  /\d+\.\d+/.exec(execFileSync(path.join(folder, 'dockerd'), ['--version'], { encoding: 'utf8' }))?.[0] ?? '';
const engines: typeof ENGINES =
  binaries === null
    ? ENGINES.filter(([version]) => requested?.includes(version) ?? true)
    : [[versionOf(binaries), 'debian-13', null]];
/** Replaces the packaged programs with those in /opt/engine, and starts the engine as a new installation. */
const REPLACE = `set -e; systemctl stop docker.socket docker containerd
for file in /opt/engine/*; do ln -sf "$file" "$(command -v "\${file##*/}" || echo "/usr/local/bin/\${file##*/}")"; done
find /var/lib/docker /var/lib/containerd -mindepth 1 -delete; systemctl start containerd docker`;

describe.skipIf(skipReason !== null).each(engines)(
  'Docker Engine %s',
  { timeout: 20 * MINUTES },
  (version, image, setupCommand) => {
    const session = new Session(`engine${version.replace('.', '-')}`);
    const belt = session.belt.bind(session);
    const running = async (): Promise<number> =>
      (await session.docker('mg0', "service ps web --filter desired-state=running --format '{{.CurrentState}}'"))
        .split('\n')
        .filter((line) => line.startsWith('Running')).length;
    afterAll(() => session.close());
    // The suite's fixed API version is older than some engines accept; clients negotiate one without it.
    if (binaries !== null) delete session.env['DOCKER_API_VERSION'];

    /** Installs this engine on new machines. Resolves with what bootstrap printed to stderr. */
    async function bootstrap(names: readonly string[]): Promise<string> {
      for (const name of names) {
        // Machines that boot concurrently can take longer than `belt exec` waits.
        await until('sshd', 3 * MINUTES, async () => (await session.tried(`exec ${name} -- true`)).code === 0);
        if (setupCommand !== null) await session.on(name, setupCommand);
      }
      if (binaries !== null) {
        await belt(`bootstrap ${names.join(' ')}`);
        for (const name of names) {
          const copied = await session.shell(`docker cp '${binaries}/.' ${session.container(name)}:/opt/engine`);
          expect(copied.code, copied.stderr).toBe(0);
          await session.on(name, REPLACE);
        }
      }
      const output = await session.tried(`bootstrap ${names.join(' ')}`);
      expect(output.code, output.stderr).toBe(0);
      console.log(output.stderr);
      return output.stderr;
    }

    test('bootstrap and form 3/3', async () => {
      writeFileSync(
        path.join(session.folder, '.belt.yml'),
        `driver: docker\nimage: ${image}\ninstall_at_boot: false\n`,
      );
      await belt(`cluster new ${session.cluster}`);
      await belt("create 1gb 'mg[0:2]' node1 --region a,b,c");
      expect(/end-of-life/.test(await bootstrap(['mg0', 'mg1', 'mg2', 'node1']))).toBe(version === '20.10');
      await belt("swarm form 3/3 'mg[0:2]'");
      const rows = JSON.parse(await belt('swarm nodes --json'));
      expect(rows.map(({ engineVersion }) => engineVersion.split('.', 2).join('.'))).toEqual([
        version,
        version,
        version,
      ]);
      const clients = await belt("--host 'mg[0:2]' docker version --format '{{.Client.Version}} {{.Server.Version}}'");
      const pattern = `${version.replace('.', '\\.')}\\S*`;
      expect(clients.match(new RegExp(`${binaries === null ? pattern : ''} ${pattern}`, 'g'))).toHaveLength(3);
    });

    test('join, and a service', async () => {
      await belt('swarm join mg0 node1');
      await session.shown('mg0', 3, 4);
      for (const command of ['swarm status', 'swarm nodes', 'doctor']) await belt(command);
      await session.shell(
        'mkdir -p i/bin && cp "$(command -v busybox)" i/bin/busybox && ln -sf busybox i/bin/sleep && tar -C i -cf image.tar .',
      );
      for (const name of ['mg0', 'mg1', 'mg2', 'node1'])
        expect((await session.tried(`--host ${name} docker import - idle < image.tar`)).code).toBe(0);
      await belt(
        '--host mg0 docker service create --detach --no-resolve-image --name web --replicas 4 --endpoint-mode dnsrr idle sleep 100000',
      );
      await until('four tasks', 2 * MINUTES, async () => (await running()) === 4);
    });

    test('leave', async () => {
      await belt('swarm leave --yes node1');
      await session.shown('mg0', 3, 3);
      await until('four tasks on three nodes', 2 * MINUTES, async () => (await running()) === 4);
    });

    test('two of three managers are lost, and the swarm is rebuilt', async () => {
      await belt('kill --yes --force mg1 mg2');
      await belt('swarm rebuild --yes');
      await until('mg0 is the leader', 2 * MINUTES, async () =>
        (await session.dockerNodes('mg0')).some((row) => /^mg0 Ready Active Leader/.test(row)),
      );
      await until('the service recovers', 2 * MINUTES, async () => (await running()) === 4);
    });

    test('the last manager is lost, and a backup restores the service', async () => {
      await belt('backup create');
      await belt("rm --yes --force 'mg[0:2]'");
      await belt('create 1gb mg0 --region a');
      await bootstrap(['mg0']);
      expect((await session.tried('--host mg0 docker import - idle < image.tar')).code).toBe(0);
      await belt('backup restore --yes --managers mg0');
      await until('its tasks run again', 3 * MINUTES, async () => (await running()) === 4);
    });
  },
);
