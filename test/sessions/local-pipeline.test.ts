/** New machines are bootstrapped as soon as they are up, and a slow one delays no other. Real agents, slow cloud. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { executeBootstrap } from '../../src/bootstrap/bootstrap-machines.ts';
import { run } from '../../src/cli/run.ts';
import { BeltError } from '../../src/errors.ts';
import type { Driver } from '../../src/provision/driver.ts';
import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';
import { createAgentClient } from '../../src/swarm/client/agent-client.ts';
import { nightlyTest } from '../nightly.ts';

const CLUSTER_FILE = `cluster: shop
driver: local
groups:
  web: { count: 2, size: 512mb, names: 'node[1:9]' }
  managers: { role: manager, topology: 3/1, size: 512mb, names: 'mg[0:9]' }
`;
const POLL = { timeout: 90_000, interval: 200 };
const { signal } = new AbortController();

/** Machines in `booting` are listed as new, and those in `refused` cannot be created. */
function slowCloud({ beforeJoin = async (_machine) => {}, install = executeBootstrap } = {}) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-pipeline-'));
  const local = createDriver({ home: path.join(cwd, 'm'), ssh_port: 2222 });
  const [booting, refused, ordered] = [new Set<string>(), new Set<string>(), [] as string[]];
  const asSeen = (machine) => (booting.has(machine.name) ? { ...machine, status: 'new' } : machine);
  const driver: Driver = {
    ...local,
    async *create(order, until) {
      ordered.push(...order.machines.map(({ name }) => name));
      for (const { name } of order.machines)
        if (refused.has(name)) yield { failed: name, error: new BeltError('driver_capacity', 'Out of capacity') };
      const machines = order.machines.filter(({ name }) => !refused.has(name));
      for await (const one of local.create({ ...order, machines }, until)) yield 'failed' in one ? one : asSeen(one);
    },
    list: async (tag, until) => (await local.list(tag, until)).map(asSeen),
  };
  const createClient = (credentials, options) => {
    const client = createAgentClient(credentials, options);
    const call = async (agent, name, params, how) => {
      if (name === 'node.join') await beforeJoin(agent.machine);
      return client.call(agent, name, params, how);
    };
    return { ...client, call };
  };
  async function belt(command: string, output = { stdout: '', stderr: '' }) {
    const into = (to) => ({ write: (part) => void (output[to] += String(part)) });
    const env = { PATH: process.env['PATH'], HOME: cwd, BELT_LOCAL_HOME: path.join(cwd, 'm') };
    const agents = { install, createClient } as never;
    const ports = { cwd, env, now: Date.now, signal, drivers: { local: driver }, agents };
    const streams = { stdout: into('stdout'), stderr: into('stderr'), stdin: null };
    return { exit: await run(command.split(' '), streams, ports, '0'), ...output };
  }
  const destroyAll = async () => {
    const machines = await local.list({ cluster: 'shop', clusterId: null }, signal);
    await local.destroy(
      machines.map(({ id }) => id),
      signal,
    );
  };
  const readyNodes = async () => {
    const { exit, stdout } = await belt('swarm nodes --json');
    return (exit === 0 ? JSON.parse(stdout) : [])
      .flatMap(({ name, status }) => (status === 'ready' ? [name] : []))
      .sort();
  };
  const agents = () => agentCacheIn(path.join(cwd, '.belt/shop'));
  onTestFinished(async () => {
    await destroyAll();
    rmSync(cwd, { recursive: true, force: true });
  });
  writeFileSync(path.join(cwd, 'belt.cluster.yml'), CLUSTER_FILE);
  return { cwd, belt, booting, refused, ordered, destroyAll, readyNodes, agents };
}

nightlyTest(
  'apply and restore do not wait for a machine that is still booting',
  async () => {
    const { belt, booting, ordered, destroyAll, readyNodes, agents } = slowCloud();
    booting.add('mg2').add('node2');
    const applying = belt('apply --yes');
    await vi.waitFor(() => expect(agents().bootstrapped.toSorted()).toEqual(['mg0', 'mg1', 'node1']), POLL);
    expect(ordered).toEqual(['mg0', 'mg1', 'mg2', 'node1', 'node2']);
    expect(agents().managers).toEqual([]);
    booting.delete('mg2');
    await vi.waitFor(async () => expect(await readyNodes()).toEqual(['mg0', 'mg1', 'mg2', 'node1']), POLL);
    booting.delete('node2');
    expect(await applying).toMatchObject({ exit: 0 });
    expect(await readyNodes()).toEqual(['mg0', 'mg1', 'mg2', 'node1', 'node2']);

    expect(await belt('backup create')).toMatchObject({ exit: 0 });
    await destroyAll();
    booting.add('node2');
    const restoring = belt('backup restore latest --create --yes');
    await vi.waitFor(async () => expect(await readyNodes()).toEqual(['mg0', 'mg1', 'mg2', 'node1']), POLL);
    booting.delete('node2');
    expect(await restoring).toMatchObject({ exit: 0 });
    expect(await readyNodes()).toEqual(['mg0', 'mg1', 'mg2', 'node1', 'node2']);
  },
  300_000,
);

test('workers join while a manager is still joining', async () => {
  const slowJoin = Promise.withResolvers<void>();
  const { belt, readyNodes } = slowCloud({
    beforeJoin: async (name) => (name === 'mg2' ? slowJoin.promise : undefined),
  });

  const applying = belt('apply --yes');
  await vi
    .waitFor(async () => expect(await readyNodes()).toEqual(['mg0', 'mg1', 'node1', 'node2']), POLL)
    .finally(slowJoin.resolve);

  expect(await applying).toMatchObject({ exit: 0 });
  expect(await readyNodes()).toEqual(['mg0', 'mg1', 'mg2', 'node1', 'node2']);
}, 180_000);

test('apply orders no workers without the managers, and lists the machines that it leaves running', async () => {
  const { belt, refused, ordered, readyNodes } = slowCloud();
  refused.add('mg2');
  const failed = await belt('apply --yes');
  expect(failed.exit).not.toBe(0);
  expect(failed.stderr).toContain('Out of capacity');
  expect(failed.stderr).toMatch(/The swarm was not formed.* mg\[0:1\]\./);
  expect(ordered.filter((name) => name.startsWith('node'))).toEqual([]);

  refused.clear();
  expect(await belt('apply --yes')).toMatchObject({ exit: 0 });
  expect(await readyNodes()).toEqual(['mg0', 'mg1', 'mg2', 'node1', 'node2']);
}, 120_000);

test('swarm join admits a machine while another one is stalled, and names the stalled one', async () => {
  const stall = Promise.withResolvers<void>();
  const connect = (order) => async (machine, until) => {
    if (machine.name === 'node2') await stall.promise;
    return order.connect(machine, until);
  };
  const { belt, readyNodes } = slowCloud({
    install: (order) => executeBootstrap({ ...order, connect: connect(order) }),
  });
  await belt('create 512mb mg0 node[1:2]');
  await belt('swarm init mg0');

  const output = { stdout: '', stderr: '' };
  const joining = belt('swarm join mg0 node[1:2] --progress=json', output);
  await vi
    .waitFor(async () => {
      expect(await readyNodes()).toEqual(['mg0', 'node1']);
      expect(output.stderr.trim().split('\n').at(-1)).toContain('node2: ');
    }, POLL)
    .finally(stall.resolve);

  expect(await joining).toMatchObject({ exit: 0 });
  expect(await readyNodes()).toEqual(['mg0', 'node1', 'node2']);
}, 180_000);

test('apply retries a bootstrap that has failed at any step', async () => {
  const workers = ['node1', 'node2', 'node3', 'node4', 'node5', 'node6'];
  const stepsBegun = new Map();
  const failed = [];
  // The nth worker fails once, when its nth step begins.
  const failOnce = (order) => (progress) => {
    const name = workers.find((one) => progress.note?.startsWith(`${one}: `));
    if (name !== undefined && progress.done === undefined) {
      stepsBegun.set(name, (stepsBegun.get(name) ?? 0) + 1);
      if (stepsBegun.get(name) === workers.indexOf(name) + 1) {
        failed.push(name);
        throw new BeltError('unreachable', 'Connection reset', { machine: name });
      }
    }
    order.report?.(progress);
  };
  const { cwd, belt, readyNodes } = slowCloud({
    install: (order) => executeBootstrap({ ...order, report: failOnce(order) }),
  });
  const declare = (count) =>
    writeFileSync(
      path.join(cwd, 'belt.cluster.yml'),
      CLUSTER_FILE.replace('count: 2', `count: ${count}`).replace('3/1', '1/1'),
    );
  declare(0);
  expect(await belt('apply --yes')).toMatchObject({ exit: 0 });

  declare(workers.length);
  const applied = await belt('apply --yes');
  expect(applied.exit, applied.stderr).toBe(0);
  expect(failed.toSorted()).toEqual(workers);
  expect(await readyNodes()).toEqual(['mg0', ...workers]);
}, 300_000);
