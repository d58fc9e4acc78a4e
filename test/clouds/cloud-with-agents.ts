/**
 * A declared cluster whose machines exist twice: in a cloud's fake, through the real driver, and as machines of the
 * local driver, which run real agents without root. A machine is listed only while the cloud lists it.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { onTestFinished } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { run } from '../../src/cli/run.ts';
import { viewCluster } from '../../src/state/cluster.ts';
import type { Driver } from '../../src/provision/driver.ts';

const { signal } = new AbortController();

export function cloudWithAgents(cloud: Driver) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-cloud-'));
  const local = createDriver({ home: path.join(cwd, 'm'), ssh_port: 2222 });
  const tag = () => ({
    cluster: 'shop',
    clusterId: viewCluster({ folder: path.join(cwd, '.belt'), projectFile: null }, 'shop').cluster.id,
  });
  const idsOf = async (driver: Driver, names: readonly string[]) =>
    (await driver.list(tag(), signal)).filter(({ name }) => names.includes(name)).map(({ id }) => id);
  const destroy = async (...names: string[]) => {
    for (const outcome of await cloud.destroy(await idsOf(cloud, names), signal)) if (!outcome.ok) throw outcome.error;
    return local.destroy(await idsOf(local, names), signal);
  };
  const both: Driver = {
    ...local,
    validate: (...all) => cloud.validate(...all),
    // The local driver's own default region is not one of the cloud's.
    types: async (until) =>
      (await cloud.types(until)).map((type) => ({ ...type, regions: type.regions && [...type.regions, 'local'] })),
    async *create(order, until) {
      const failed = new Set<string>();
      for await (const one of cloud.create(order, until))
        if ('failed' in one) {
          failed.add(one.failed);
          yield one;
        }
      const machines = order.machines.filter(({ name }) => !failed.has(name));
      yield* local.create({ ...order, machines, type: (await local.types(until))[0].name, image: null }, until);
    },
    async list(wanted, until) {
      const listed = new Map((await cloud.list(wanted, until)).map((machine) => [machine.name, machine]));
      return (await local.list(wanted, until)).flatMap((machine) => {
        const twin = listed.get(machine.name);
        return twin === undefined ? [] : [{ ...machine, size: twin.size, memoryMb: twin.memoryMb }];
      });
    },
    async destroy(ids) {
      await destroy(...(await local.list(tag(), signal)).filter(({ id }) => ids.includes(id)).map(({ name }) => name));
      return ids.map((name) => ({ name, ok: true, value: undefined }));
    },
  };
  async function belt(command: string) {
    const output = { stdout: '', stderr: '' };
    const into = (to: 'stdout' | 'stderr') => ({ write: (part: unknown) => void (output[to] += String(part)) });
    const env = { PATH: process.env['PATH'], HOME: cwd, BELT_LOCAL_HOME: path.join(cwd, 'm') };
    const ports = { cwd, env, now: Date.now, signal, drivers: { local: both } };
    const exit = await run(
      command.split(' '),
      { stdout: into('stdout'), stderr: into('stderr'), stdin: null },
      ports,
      '0',
    );
    return { exit, ...output };
  }
  onTestFinished(async () => {
    await local.destroy(
      (await local.list({ cluster: 'shop', clusterId: null }, signal)).map(({ id }) => id),
      signal,
    );
    rmSync(cwd, { recursive: true, force: true });
  });
  const declare = (groups: string) =>
    writeFileSync(path.join(cwd, 'belt.cluster.yml'), `cluster: shop\ndriver: local\ngroups:\n${groups}`);
  return { belt, declare, destroy, tag };
}
