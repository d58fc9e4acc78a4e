/**
 * A declared cluster on real engines with `belt keep` running. Covers lost machines, updates under continuous requests,
 * an invalid update, and too many simultaneous failures. BELT_E2E_GROUPS sets the size (default 3/3+4).
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { addUpgradeRepository } from './upgrade-packages.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';
import { Client, serveImages, taskNodes, WEB_SERVER } from './web-load.ts';

const MINUTES = 60_000;
const [TOPOLOGY = '', COUNT = ''] = (process.env['BELT_E2E_GROUPS'] ?? '3/3+4').split('+');
const MANAGERS = Number(TOPOLOGY.split('/')[0]);
/** The number of workers that the tests update. The rest belong to another group. */
const WORKERS = Math.min(4, Number(COUNT));
const OTHERS = Number(COUNT) - WORKERS;
/** Includes the client's node. */
const NODES = MANAGERS + WORKERS + OTHERS + 1;

interface Row {
  readonly name: string;
  readonly id: string;
  readonly status: string;
  readonly size: string;
  readonly image: string;
}

describe.skipIf(skipReason !== null)('a declared cluster', { timeout: 20 * MINUTES }, () => {
  const session = new Session('shop');
  const belt = session.belt.bind(session);
  // The client runs on a node outside all groups, which is never changed.
  const client = new Client(session, { node: 'eye' });

  const file = (name: string): string => path.join(session.folder, name);
  /** The cluster file's settings for the workers and for all engines. The engines start at an old version. */
  const settings = { size: '512mb', image: 'debian-12', engines: '' };
  const declare = (changes: Partial<typeof settings> = {}): void => {
    const { size, image, engines } = Object.assign(settings, changes);
    writeFileSync(
      file('belt.cluster.yml'),
      `cluster: shop
driver: docker
${engines}
groups:
  managers: { role: manager, topology: ${TOPOLOGY}, regions: [a, b, c], size: 1gb, image: debian-12, names: 'mg[0:9]' }
  web:
    { count: ${WORKERS}, regions: [a, b], size: ${size}, image: ${image}, labels: { tier: web },
      update: { canary: 1, parallel: 5, surge: 5, healthy_for: 5s }, heal: { after: 20s, breaker: 40%, budget: 9/1h } }
  others: { count: ${OTHERS}, regions: [b, c], size: 512mb, image: debian-12 }
`,
    );
  };
  const machines = async (): Promise<Row[]> =>
    (JSON.parse((await session.tried('ls --json')).stdout) as Row[]).filter(({ status }) => status === 'active');
  const workers = async (): Promise<Row[]> => (await machines()).filter(({ name }) => name.startsWith('web'));
  const waitForAllNodes = (): Promise<string[]> => session.shown('mg0', MANAGERS, NODES, 5 * MINUTES);
  const container = (name: string): string => `belt-${session.tag.clusterId.slice(0, 8)}-${name}`;

  /** Deletes machines without notice, as a cloud can. */
  async function deleteMachines(...lost: readonly Row[]): Promise<void> {
    const removed = await sh('docker', ['rm', '-f', '-v', ...lost.map(({ name }) => container(name))]);
    expect(removed).toMatchObject({ code: 0 });
  }
  let isDone = false;
  let controller: ChildProcess | undefined;
  let serving = Promise.resolve();

  beforeAll(async () => {
    declare();
    await belt('apply --yes --timeout 30m');
    await belt('create 512mb eye --region a --image debian-12');
    await belt('swarm join mg0 eye');
    await waitForAllNodes();
    expect(await belt('plan')).toBe('Cluster shop matches the cluster file\n');
    serving = serveImages(session, () => isDone);
    await session.docker('mg0', 'network create -d overlay --attachable web-net');
    const create = 'service create --detach --no-resolve-image --constraint node.labels.tier==web --restart-delay 1s';
    await session.docker(
      'mg0',
      `${create} --endpoint-mode dnsrr --network web-net --name web --replicas 4 ${WEB_SERVER}`,
    );
    await session.docker('mg0', `${create} --name everywhere --mode global web:1 sleep 100000`);
    await until('both services run', 3 * MINUTES, async () => {
      const running = await Promise.all(['web', 'everywhere'].map((service) => taskNodes(session, service)));
      return running[0]?.length === 4 && running[1]?.length === WORKERS;
    });
    await client.start();
    await until('the client gets a response', MINUTES, async () => (await client.readResults()).includes('ok'));
    writeFileSync(file('hook'), '#!/bin/sh\ncat >>hook.log\necho >>hook.log\n', { mode: 0o755 });
    controller = session.begin('keep --every 5s --hook ./hook');
  }, 20 * MINUTES);
  afterAll(async () => {
    if (controller?.exitCode === null) {
      controller.kill('SIGINT');
      await once(controller, 'exit');
    }
    isDone = true;
    await serving;
    await session.close();
  }, 5 * MINUTES);

  /** Whether a replacement with the same name is ready, has the group's label and runs its task. */
  async function isReplaced({ name, id }: Row): Promise<boolean> {
    const nodes = JSON.parse((await session.tried('swarm nodes --json')).stdout) as {
      name: string;
      status: string;
      labels: Record<string, string>;
    }[];
    return (
      (await machines()).some((one) => one.name === name && one.id !== id) &&
      nodes.some((one) => one.name === name && one.status === 'ready' && one.labels['tier'] === 'web') &&
      (await taskNodes(session, 'everywhere')).includes(name)
    );
  }

  /** Applies the changed cluster file, and returns the requests that failed meanwhile. */
  async function applyUnderLoad(changes: Parameters<typeof declare>[0]): Promise<readonly string[]> {
    declare(changes);
    await client.readStats();
    await belt('apply --yes --timeout 18m');
    const { summary, failed } = await client.readStats();
    console.log([summary, ...failed.slice(0, 20)].join('\n  '));
    return failed;
  }

  test('replaces all workers with another size without a failed request', async () => {
    expect(await applyUnderLoad({ size: '1gb' })).toEqual([]);
    expect((await workers()).map(({ size }) => size)).toEqual(Array.from({ length: WORKERS }, () => '1gb'));
  });

  test('rejects an update to an unknown image before removing any machine', async () => {
    declare({ image: 'debian-11' });
    const stopped = await session.tried('apply --yes --timeout 10m');
    console.log(stopped.stderr);
    expect(stopped).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/Unknown image 'debian-11'/) as string,
    });
    await waitForAllNodes();
    declare({ image: 'debian-12' });
    expect(await belt('apply --yes')).toBe('Cluster shop matches the cluster file\nServices: 2 of 2 healthy\n');
  });

  test('pauses healing until an operator resumes it if half of the workers fail at once', async () => {
    await deleteMachines(...(await workers()).slice(0, WORKERS / 2));
    await until('the hook is notified', 3 * MINUTES, () =>
      Promise.resolve(
        existsSync(file('hook.log')) &&
          /"paused".*"web".*are unhealthy at the same time/.test(readFileSync(file('hook.log'), 'utf8')),
      ),
    );
    expect(await workers()).toHaveLength(WORKERS / 2);
    await belt('group resume web');
    await waitForAllNodes();
    await until('all workers are replaced', 5 * MINUTES, async () => (await workers()).length === WORKERS);
    await waitForAllNodes();
  });

  test('replaces a lost worker and manager, and removes the dead manager before adding one', async () => {
    const manager = (await machines()).find(({ name }) => name === 'mg1');
    const [worker] = await workers();
    if (manager === undefined || worker === undefined) throw new Error('no mg1, or no worker');
    await deleteMachines(manager, worker);
    const seen: string[] = [];
    await until('mg1 is a manager again', 8 * MINUTES, async () => {
      const rows = await session.docker('mg0', "node ls --format '{{.Hostname}} {{.ManagerStatus}}'");
      const managers = rows.split('\n').filter((row) => / \S/.test(row));
      const dead = managers.filter((row) => row.endsWith(' Unreachable')).length;
      seen.push(`${managers.length - dead}${dead === 0 ? '' : `+${dead} dead`}`);
      return (
        managers.includes('mg1 Reachable') &&
        (await machines()).some(({ name, id }) => name === 'mg1' && id !== manager.id)
      );
    });
    console.log(`managers in Docker's list, per poll: ${seen.filter((one, at) => one !== seen[at - 1]).join(', ')}`);
    expect(seen.filter((one) => Number.parseInt(one, 10) >= MANAGERS && one.endsWith('dead'))).toEqual([]);
    await until(`${worker.name} is replaced, labeled and running tasks`, 8 * MINUTES, () => isReplaced(worker));
    await waitForAllNodes();
  });

  test('upgrades engines in place without a failed request', async () => {
    const before = await machines();
    await addUpgradeRepository(
      session,
      before.map(({ name }) => name),
    );
    expect(await applyUnderLoad({ engines: 'engine_version: 26.1' })).toEqual([]);
    expect(await machines()).toEqual(before);
    const engines = await session.docker('mg0', "node ls --format '{{.EngineVersion}}'");
    expect(engines.match(/^26\.1/gm)).toHaveLength(NODES - 1);
  });

  test('replaces all workers with another image without a failed request', async () => {
    // Move all tasks of the service to one node by draining the others.
    const others = (await workers()).slice(1).map(({ name }) => name);
    for (const verb of ['drain', 'activate']) await belt(`swarm ${verb} ${others.join(' ')}`);
    expect(new Set(await taskNodes(session, 'web')).size).toBe(1);
    expect(await applyUnderLoad({ image: 'debian-13' })).toEqual([]);
    expect((await workers()).every(({ image }) => image === 'debian-13')).toBe(true);
  });
});
