/** On every cloud, a folder from before a recovery changes nothing, and belt 0.7 cannot recognize the successor. */
import { cpSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { DRIVERS } from '../../drivers/registry.ts';
import { startGeneration } from '../../src/operations/lifecycle/start-generation.ts';
import { newLostMachine } from '../../src/planning/machines/deferred.ts';
import { destroyMachine } from '../../src/planning/steps/grants.ts';
import { nameProblem } from '../../src/range/names.ts';
import { setMachinesAside } from '../../src/workspace/deferred-work.ts';
import { noteGeneration } from '../../src/workspace/generation/note-generation.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

const { signal } = new AbortController();
const SUPERSEDED = { code: 'refused', message: expect.stringContaining('recovery has replaced this cluster') };

function openFolder(cloud) {
  const site = new CrashSite();
  onTestFinished(() => site.remove());
  const settings = `driver: ${cloud.driver}\nallow_from: [anywhere]\n${cloud.driver}: { ${cloud.block} }`;
  writeFileSync(path.join(site.folder, '.belt.yml'), settings);

  // A new environment stands for a new process, which has not listed the cloud yet.
  const ports = () => ({ cwd: site.folder, env: { ...site.env, ...cloud.env }, now: Date.now, signal });
  return {
    folder: site.folder,
    belt: (command) => site.quick(command, cloud.env),
    workspace: () => new Workspace(ports(), SILENT, {}, 'test'),
  };
}

async function openCluster(name) {
  const cloud = await EVERY_CLOUD[name](100);
  onTestFinished(cloud.close);
  const former = openFolder(cloud);
  expect(await former.belt('create 2gb mg0 --no-wait')).toMatchObject({ code: 0 });

  // DigitalOcean lists a new droplet under its tags only after a delay.
  const ws = former.workspace();
  const driver = await ws.driver(name);
  await expect.poll(() => driver.list(ws.cluster().tag, signal), { timeout: 20_000 }).toHaveLength(1);
  return { cloud, former };
}

/** Does what a relocation does to the machines, in a copy of the folder. */
async function relocate(cloud, former) {
  const restored = openFolder(cloud);
  cpSync(path.join(former.folder, '.belt'), path.join(restored.folder, '.belt'), { recursive: true });

  const ws = restored.workspace();
  noteGeneration(ws, { number: 7, hasAliases: true });
  await ws.change(({ store }) => setMachinesAside(ws, store, [newLostMachine(store.state.machines.mg0, undefined, 0)]));
  expect(await restored.belt('create 2gb mg0 node1 --no-wait')).toMatchObject({ code: 0 });
  return restored;
}

test.for(Object.keys(EVERY_CLOUD))('%s keeps a successor from the cluster that it replaced', async (name) => {
  const { cloud, former } = await openCluster(name);
  const restored = await relocate(cloud, former);
  const successors = Object.values(restored.workspace().cluster().state.machines);
  expect(successors.map(({ name, tags }) => [name, tags['belt.generation']])).toEqual([
    ['mg0', '7'],
    ['node1', '7'],
  ]);

  // belt 0.7 has the same drivers, and neither heals nor records a machine with an invalid name.
  const ws = former.workspace();
  const { tag } = ws.cluster();
  const bare = await DRIVERS[name].create(await ws.driverOptions(name, await ws.settings()), {});
  const valid = (await bare.list(tag, signal)).filter((machine) => nameProblem(machine.name) === null);
  expect(valid.map(({ id }) => id)).toEqual([ws.cluster().state.machines.mg0.id]);

  const ids = successors.map(({ id }) => id);
  ws.grants.add(successors.map(destroyMachine), 'policy');
  const driver = await ws.driver(name);
  const changes = [
    () => driver.destroy(ids, signal),
    () => driver.power(ids, 'kill', signal),
    () => driver.resize(ids, 'any', signal),
    async () => (await ws.beside(name, 'firewalls')).apply(tag, [], [], signal),
    async () => (await ws.beside(name, 'parts')).mend(tag, [], signal),
    async () => (await ws.beside(name, 'loadBalancers')).remove(tag, { name: 'front', region: cloud.region }, signal),
    async () => (await ws.beside(name, 'disks')).detach(tag, { id: 'disk' }, ids[0], signal),
  ];
  for (const change of changes) await expect(change()).rejects.toMatchObject(SUPERSEDED);
  expect(await former.belt('create 2gb node2')).toMatchObject({ code: 5, stderr: SUPERSEDED.message });
  expect(cloud.machines()).toBe(3);
});

test.for(Object.keys(EVERY_CLOUD))('%s shows a recovery that has created no machine', async (name) => {
  const { cloud, former } = await openCluster(name);
  const rebuilt = openFolder(cloud);
  cpSync(path.join(former.folder, '.belt'), path.join(rebuilt.folder, '.belt'), { recursive: true });

  const ws = rebuilt.workspace();
  await startGeneration(ws, { managers: [ws.cluster().state.machines.mg0] });
  const survivor = former.workspace().cluster().state.machines.mg0;
  const outdated = former.workspace();
  outdated.grants.add([destroyMachine(survivor)], 'policy');
  const driver = await outdated.driver(name);
  await expect(driver.destroy([survivor.id], signal)).rejects.toMatchObject(SUPERSEDED);
  await expect(driver.power([survivor.id], 'stop', signal)).rejects.toMatchObject(SUPERSEDED);

  expect(await rebuilt.belt('rm mg0 --yes')).toMatchObject({ code: 0 });
  expect(cloud.machines()).toBe(0);
});

test('a folder from before a recovery changes no DNS record', async () => {
  const { cloud, former } = await openCluster('digitalocean');
  await relocate(cloud, former);
  const { openClusterZone } = await import('../../src/operations/dns/open-zone.ts');
  const entry = { provider: 'digitalocean', zone: 'example.test' };
  const zone = await openClusterZone(former.workspace(), entry, { env: cloud.env, script: null });

  const set = { name: 'shop.example.test', type: 'A', ttl: 60, values: ['192.0.2.1'] };
  await expect(zone.put(set)).rejects.toMatchObject(SUPERSEDED);
  await expect(zone.remove(set)).rejects.toMatchObject(SUPERSEDED);
});

test('nothing is destroyed while the cloud does not list the machines', async () => {
  const { cloud, former } = await openCluster('digitalocean');
  const ws = former.workspace();
  const { mg0 } = ws.cluster().state.machines;
  const isList = ({ method, path }) => method === 'GET' && /^\/v2\/droplets(\?|$)/.test(path);
  cloud.fake.faults.add({ kind: 'answer', status: 403, on: isList, times: Number.POSITIVE_INFINITY });

  ws.grants.add([destroyMachine(mg0)], 'confirmed');
  await expect((await ws.driver()).destroy([mg0.id], signal)).rejects.toThrow('Nothing is stopped or destroyed');
  expect(cloud.machines()).toBe(1);
});
