/**
 * A declared cluster on existing hosts. `belt keep` replaces a dead host with a free one, and reports when none is
 * left. It runs manually, as a systemd service and as a container.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createDriver } from '../../drivers/docker/driver.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { clear, clusterTag, make, OPTIONS, order, sh, skipReason, sshKey, until, type Said } from './stage.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const BELT = path.join(ROOT, 'bin/belt');
const HOSTS = ['h1', 'h2', 'h3', 'h4'];
/** The host outside the cluster that runs the systemd service. */
const CONTROLLER_HOST = 'desk';
const MINUTES = 60_000;

describe.skipIf(skipReason !== null)('groups of hosts', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-hosts-'));
  const env: NodeJS.ProcessEnv = { ...process.env, HOME: folder, SHELL: '/bin/bash' };
  const driver = createDriver(OPTIONS);
  const tag = clusterTag('hosts');
  let hosts: Machine[] = [];

  const tryBelt = async (command: string): Promise<Said> => {
    const output = await sh('bash', ['-c', `"${BELT}" ${command}`], { cwd: folder, timeoutMs: 4 * MINUTES, env });
    console.log(`$ belt ${command}   exit ${output.code}\n${output.stdout}${output.stderr}`.trimEnd());
    return output;
  };
  const addressOf = async (name: string): Promise<string> =>
    (JSON.parse((await tryBelt('ls --json')).stdout) as Machine[]).find((one) => one.name === name)?.publicIpv4 ?? '';
  const power = async (action: 'kill' | 'start', address: string): Promise<void> => {
    const host = hosts.find(({ publicIpv4 }) => publicIpv4 === address);
    const [outcome] = await driver.power([host?.id ?? ''], action, AbortSignal.timeout(MINUTES));
    expect(outcome).toMatchObject({ ok: true });
  };
  /** Repeats `belt keep --once` until its output matches. */
  const keepUntil = (what: RegExp): Promise<string> =>
    until(String(what), 3 * MINUTES, async () => {
      const { stdout, stderr } = await tryBelt('keep --once');
      return what.test(stdout + stderr) && stderr;
    });

  beforeAll(async () => {
    const owner = await sshKey(folder);
    const wanted = [...HOSTS, CONTROLLER_HOST].map((name): [string, string] => [name, 'x']);
    const created = await make(driver, order(tag, wanted, owner.publicKey));
    hosts = created.filter(({ name }) => name !== CONTROLLER_HOST);
    const listed = hosts.map(({ publicIpv4 }) => `    - { address: ${publicIpv4}, region: rack1, memory_mb: 1024 }\n`);
    writeFileSync(
      path.join(folder, 'belt.cluster.yml'),
      `cluster: site
driver: generic
engine: none
generic:
  timeout: 1
  hosts:
${listed.join('')}groups:
  managers: { role: manager, topology: 1/1, regions: [rack1], size: 1gb, names: 'mg[0:9]' }
  web: { count: 2, regions: [rack1], size: 1gb, names: 'web[1:9]', heal: { after: 5s, budget: 9/1h } }
`,
    );
    expect((await tryBelt('cluster new site')).code).toBe(0);
    const key = readFileSync(path.join(folder, '.belt/site/ssh_key.pub'), 'utf8').trim();
    for (const { publicIpv4 } of hosts)
      await until('the cluster’s key is authorized', MINUTES, async () => {
        const output = await owner.ssh(publicIpv4 ?? '', `echo '${key}' >> /root/.ssh/authorized_keys`);
        return output.code === 0;
      });
    expect((await tryBelt('apply --yes')).code).toBe(0);
  }, 8 * MINUTES);
  afterAll(async () => {
    await clear(driver, tag);
    rmSync(folder, { recursive: true });
  }, 2 * MINUTES);

  test(
    'a controller replaces a dead host with a free one, and waits with a warning if none is free',
    async () => {
      const first = await addressOf('web1');
      await power('kill', first);
      await until('another host is web1', 3 * MINUTES, async () => {
        await tryBelt('keep --once');
        return (
          (await addressOf('web1')) !== first &&
          (await tryBelt('plan')).stdout === 'Cluster site matches the cluster file\n'
        );
      });
      await power('kill', await addressOf('web2'));
      await keepUntil(/rack1.*No free host/);
      await power('start', first);
      await until('the first host is web2', 3 * MINUTES, async () => {
        await tryBelt('keep --once');
        return (await tryBelt('plan')).stdout === 'Cluster site matches the cluster file\n';
      });
      expect(await addressOf('web2')).toBe(first);
    },
    12 * MINUTES,
  );

  const shell = async (command: string): Promise<string> => {
    const output = await sh('bash', ['-ec', command], { cwd: ROOT, timeoutMs: 8 * MINUTES });
    console.log(`$ ${command}   exit ${output.code}\n${output.stdout}${output.stderr}`.trimEnd());
    expect(output.code, output.stderr).toBe(0);
    return output.stdout;
  };
  /** Returns the commands in the header comment of a file in templates/keeper. */
  const commandsIn = (template: string): string[] => {
    const text = readFileSync(path.join(ROOT, 'templates/keeper', template), 'utf8');
    return [...text.matchAll(/^# {3}(\S.*?)(?: {4}#.*)?$/gm)].map(([, command = '']) => command);
  };
  /**
   * Kills web1's host and waits for the controller to replace it with a free one. `belt` is the command prefix that
   * runs belt in the controller's environment.
   */
  async function expectHostReplaced(belt: string): Promise<void> {
    const listMachines = async (): Promise<Machine[]> => JSON.parse(await shell(`${belt} ls --json`)) as Machine[];
    const before = await listMachines();
    const free = hosts.find((host) => before.every(({ publicIpv4 }) => publicIpv4 !== host.publicIpv4));
    await power('start', free?.publicIpv4 ?? '');
    await power('kill', before.find(({ name }) => name === 'web1')?.publicIpv4 ?? '');
    await until('the free host is web1', 4 * MINUTES, async () =>
      (await listMachines()).some(({ name, publicIpv4 }) => name === 'web1' && publicIpv4 === free?.publicIpv4),
    );
    await until('web1 is a node', 2 * MINUTES, async () => /web1 .* ready/.test(await shell(`${belt} swarm nodes`)));
  }

  test(
    'a controller runs from the systemd and container templates',
    async () => {
      const network = `belt-${tag.clusterId.slice(0, 8)}`;
      const controllerHost = `${network}-${CONTROLLER_HOST}`;
      const image = (await shell(`docker inspect --format '{{.Config.Image}}' ${controllerHost}`)).trim();
      await shell(`npm run --silent build:packages -- --image ${image}`);
      await shell(`docker exec ${controllerHost} mkdir /srv/belt
        for file in packages/belt_*.deb templates/keeper/belt-keep.service; do docker cp $file ${controllerHost}:/root/; done
        docker exec ${controllerHost} sh -c 'dpkg -i /root/belt_*.deb'
        tar -C ${folder} -c .belt | docker exec -i ${controllerHost} tar -C /srv/belt -x`);
      for (const command of commandsIn('belt-keep.service'))
        await shell(`docker exec -w /root ${controllerHost} sh -ec '${command}'`);
      const controllerEnv = 'HOME=/srv/belt BELT_OPERATOR=keeper';
      await expectHostReplaced(
        `docker exec -w /srv/belt ${controllerHost} runuser -u belt -- env ${controllerEnv} belt`,
      );
      const stopService = 'systemctl stop belt-keep; journalctl -u belt-keep; ! systemctl is-failed belt-keep';
      await shell(`docker exec ${controllerHost} sh -c '${stopService}'`);

      const serviceFolder = `${folder}/srv`;
      await shell(
        `mkdir ${serviceFolder}; docker exec ${controllerHost} tar -C /srv/belt -c . | tar -C ${serviceFolder} -x`,
      );
      // Skip building the base image, which exists, and use this run's folder. Only this Docker network reaches the
      // hosts.
      for (const command of commandsIn('Dockerfile').filter((one) => !one.includes('npm run')))
        await shell(
          command.replace(/\/srv\/belt(?=$|:)/, serviceFolder).replace('docker run', `docker run --network ${network}`),
        );
      try {
        await expectHostReplaced('docker exec belt-keep belt');
        await shell('docker stop belt-keep; docker logs belt-keep');
      } finally {
        await shell('docker rm -f belt-keep; docker rmi belt-keep');
      }
    },
    20 * MINUTES,
  );
});
