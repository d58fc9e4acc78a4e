/** The rules of `Disks` on every cloud's fake and on a plugin, followed by each cloud's own traps. */
import { randomUUID } from 'node:crypto';
import * as v from 'valibot';
import { describe, expect, onTestFinished, test } from 'vitest';

import { createDisks } from '../../drivers/plugin/disks.ts';
import { PluginOptions } from '../../drivers/plugin/options.ts';
import { powerOff } from '../../src/operations/disks/power-off.ts';
import { KEY } from '../drivers/hetzner/fixture.ts';
import { CLUSTER, never, order } from '../drivers/order.ts';
import { PluginCloud } from '../fakes/plugin/cloud.ts';
import { DISK_CLOUDS } from './disk-clouds.ts';

const OTHER = { cluster: 'shop', clusterId: 'd'.repeat(32) };
const REFUSED = { code: 'refused' };
const newOrder = (sizeGb = 10) => ({ key: randomUUID(), volume: 'shop_data_', sizeGb });

/** A cloud with one running machine for each index into its places. `on` calls a method of its disks for the cluster. */
async function cloudWith(name: string, places = [0], block = {}) {
  const cloud = await DISK_CLOUDS[name](block);
  const wanted = places.map((place, at) => {
    const [region, zone = null] = cloud.places[place].split('/');
    return { name: `n${at}`, region, zone };
  });
  const create = () => order(cloud.driver, '', cloud.type, 0, { machines: wanted, sshPublicKeys: [KEY] });
  expect((await create()).errors).toEqual([]);
  await cloud.pace.sleep(30_000, never);

  const machines = (await cloud.driver.list(CLUSTER, never)).toSorted((a, b) => a.name.localeCompare(b.name));
  const on = (method: string, ...args) => cloud.disks[method](CLUSTER, ...args, never);
  const attached = async () => {
    const disk = await on('create', newOrder(), machines[0]);
    await on('attach', disk, machines[0]);
    return disk;
  };
  const powerOf = (machine = machines[0]) => cloud.disks.powerOf(machine, never);
  return { ...cloud, machines, create, on, attached, powerOf };
}

describe.each(Object.keys(DISK_CLOUDS))('disks on %s', (name) => {
  test.each(['arrive', 'are lost'])(
    'a manager fails a disk over when replies %s, and it outlives the machines',
    async (replies) => {
      const { machines, on, powerOf, driver, fake, ...cloud } = await cloudWith(name, [0, 0]);
      const [a, b] = machines;
      const twice = async (method: string, ...args) => {
        if (replies === 'are lost') cloud.lose();
        const result = await on(method, ...args);
        const after = await on('get', result?.id ? result : args[0]);
        expect(await on(method, ...args)).toEqual(result);
        return after;
      };
      const asOwner = { ...fake.settings };
      Object.assign(fake.settings ?? {}, cloud.asManager);

      const wanted = newOrder();
      const disk = await twice('create', wanted, a);
      expect(disk).toMatchObject({ key: wanted.key, region: a.region, sizeGb: 10, machineId: null });
      expect(await twice('attach', disk, a)).toMatchObject({ machineId: a.id });
      await expect(on('attach', disk, b)).rejects.toMatchObject(REFUSED);
      await expect(on('remove', disk)).rejects.toMatchObject(REFUSED);

      expect(await powerOf(a)).toBe('running');
      expect(await driver.power([a.id], 'kill', never)).toMatchObject([{ ok: true }]);
      expect(await powerOf(a)).toBe('off');
      expect(await twice('detach', disk, a.id)).toMatchObject({ machineId: null });
      await twice('attach', disk, b);
      await on('detach', disk, a.id);
      expect(await twice('grow', disk, 20)).toMatchObject({ machineId: b.id, sizeGb: 20 });
      await on('grow', disk, 15);
      expect(await on('create', wanted, b)).toMatchObject({ id: disk.id, sizeGb: 20 });

      Object.assign(fake.settings ?? {}, asOwner);
      expect(await driver.destroy([a.id, b.id], never)).toMatchObject([{ ok: true }, { ok: true }]);
      await on('detach', disk, b.id);
      expect(await powerOf(b)).toBe('deleted');
      if (cloud.parts !== undefined)
        expect(await (await cloud.load(cloud.parts, 'createParts')).find(CLUSTER, never)).toMatchObject({ parts: [] });
      expect(await on('list')).toMatchObject([{ id: disk.id, key: wanted.key, sizeGb: 20, machineId: null }]);
      expect(await twice('remove', disk)).toBeNull();
      expect(cloud.count()).toBe(0);
    },
  );

  test('respects zones, the limit per machine and other clusters', async () => {
    const { machines, on, disks, pace } = await cloudWith(name, [0, 1]);
    const [a, far] = machines;
    const { perMachine, minGb } = await disks.offer(a, never);
    const all = [];
    for (let n = 0; n <= perMachine; n += 1) all.push(await on('create', newOrder(minGb), a));
    const [spare, first, second, ...rest] = all;

    const paths = await Promise.all([first, second].map((disk) => on('attach', disk, a)));
    for (const disk of rest) paths.push(await on('attach', disk, a));
    expect(new Set(paths.flat()).size).toBe(paths.flat().length);
    for (const [path] of paths) expect(path).toMatch(/^\/dev\/disk\//);

    expect(far.datacenter).not.toBe(a.datacenter);
    for (const machine of [a, far])
      await expect(on('attach', spare, machine)).rejects.toMatchObject({
        code: expect.stringMatching(/^(driver|refused)$/),
      });

    await pace.sleep(5_000, never);
    expect(await disks.list(OTHER, never)).toEqual([]);
    await expect(disks.remove(OTHER, spare, never)).rejects.toMatchObject(REFUSED);
    expect(await on('list')).toHaveLength(all.length);
  });

  if (name !== 'plugin')
    test("a proxy's page never counts as a deleted disk or machine", async () => {
      const { fake, on, attached, powerOf } = await cloudWith(name);
      const disk = await attached();
      for (const status of [200, 404]) {
        fake.faults.clear();
        fake.faults.add({
          kind: 'answer',
          status,
          headers: { 'content-type': 'text/html' },
          body: '<html><p>No</p></html>',
          times: 1000,
        });
        for (const ask of [powerOf, () => on('get', disk), () => on('list')])
          await expect(ask()).rejects.toMatchObject({ code: expect.stringMatching(/^driver/) });
      }
    });
});

const snapshotOf = async ({ load, machines }) =>
  Array.fromAsync((await load('snapshots', 'createSnapshots')).take(CLUSTER, machines, 'one', never));

test('hetzner: reports why an accepted detach keeps failing', async () => {
  const { fake, on, attached, machines } = await cloudWith('hetzner');
  const disk = await attached();
  expect(disk.pricePerMonth).toBeCloseTo(0.44);
  fake.settings.failing.push('detach_volume');
  await expect(on('detach', disk, machines[0].id)).rejects.toThrow(/Timed out .*detach_volume failed/);
});

test('digitalocean: a full account is a quota error', async () => {
  const { on, machines } = await cloudWith('digitalocean');
  await expect(on('create', newOrder(501), machines[0])).rejects.toMatchObject({ code: 'driver_quota' });
});

test('ec2: an image omits the disk, a busy disk is not forced off, and a new instance is not deleted', async () => {
  const cloud = await cloudWith('ec2');
  const region = cloud.fake.region('eu-west-1');
  const disk = await cloud.attached();
  expect(await snapshotOf(cloud)).toMatchObject([{ ok: true }]);
  expect([...region.images.values()]).toMatchObject([{ keptDisks: [] }]);

  const unknown = { ...cloud.machines[0], id: 'eu-west-1/i-0' };
  await expect(cloud.powerOf(unknown)).rejects.toMatchObject({ code: 'driver_unavailable' });
  expect(await cloud.powerOf({ ...unknown, createdAt: '2020-01-01T00:00:00Z' })).toBe('deleted');

  await cloud.on('grow', disk, 11);
  expect(region.volumes.get(disk.id).change).toBeUndefined();
  region.volumes.get(disk.id).isMounted = true;
  await expect(cloud.on('detach', disk, cloud.machines[0].id)).rejects.toThrow(/Timed out .*status busy/);
});

test('ec2: a volume that vanishes names the KMS key, and a rerun creates it once that is allowed', async () => {
  const { fake, on, machines, count } = await cloudWith('ec2');
  const { options } = fake.region('eu-west-1');
  const wanted = newOrder();

  options.deniesKey = true;
  for (let run = 0; run < 2; run += 1) {
    const error = await on('create', wanted, machines[0]).catch((thrown) => thrown);
    expect(error.message).toContain('then deleted');
    expect(JSON.stringify(error.hint)).toContain('kms:CreateGrant');
  }

  options.deniesKey = false;
  const disk = await on('create', wanted, machines[0]);
  expect([await on('create', wanted, machines[0]), count()]).toEqual([disk, 1]);
});

test('ec2: an attachment that hangs is canceled, also after a crash, and a rerun attaches the disk', async () => {
  const { fake, on, machines } = await cloudWith('ec2');
  const [machine] = machines;
  const region = fake.region('eu-west-1');
  const disk = await on('create', newOrder(), machine);

  region.options.hangsAttachments = true;
  await expect(on('attach', disk, machine)).rejects.toThrow(/hung for 90s, so belt canceled it/);
  expect(await on('get', disk)).toMatchObject({ machineId: null });

  Object.assign(region.volumes.get(disk.id), { instance: machine.id.split('/')[1], change: 'attaching' });
  await on('detach', disk, machine.id);

  region.options.hangsAttachments = false;
  await on('attach', disk, machine);
  expect(await on('get', disk)).toMatchObject({ machineId: machine.id });
});

test('ec2: a spot machine cannot be stopped, so a failover destroys it unless it has local volumes', async () => {
  const { fake, driver, machines, attached, powerOf, on } = await cloudWith('ec2', [0, 0]);
  const [spot, other] = machines;
  const disk = await attached();
  fake.region('eu-west-1').instances.get(spot.id.split('/')[1]).spot = true;
  expect(await driver.power([spot.id, other.id], 'stop', never)).toMatchObject([
    { ok: false, error: { message: expect.stringContaining('spot') } },
    { ok: true },
  ]);

  const node = { name: 'n0', machineId: spot.id, labels: { 'belt.volume.db': 'true', 'belt.volume.files': 'true' } };
  await expect(powerOff(driver, { ...node, onDisks: ['db'] }, never)).rejects.toThrow(/would delete volume files/);
  expect(await powerOf()).toBe('running');

  await powerOff(driver, { ...node, onDisks: ['db', 'files'] }, never);
  await on('detach', disk, spot.id);
  await on('attach', disk, other);
  expect(await powerOf()).toBe('deleted');
});

test("openstack: reports the back end's failures, and a rerun succeeds without them", async () => {
  const { fake, on, machines, count } = await cloudWith('openstack');
  const { dataVolumes } = fake.region('RegionOne');
  const wanted = newOrder();

  dataVolumes.backEndFault = 'No back end has enough space';
  await expect(on('create', wanted, machines[0])).rejects.toThrow(/Failed to create .*enough space/);
  expect(count()).toBe(0);
  dataVolumes.backEndFault = null;
  const disk = await on('create', wanted, machines[0]);
  await on('attach', disk, machines[0]);

  dataVolumes.backEndFault = 'The back end cannot extend an attached volume';
  await expect(on('grow', disk, 20)).rejects.toThrow(/Failed to enlarge .*attached volume/);
  dataVolumes.backEndFault = null;
  await on('grow', disk, 20);
  expect(await on('get', disk)).toMatchObject({ sizeGb: 20 });
});

test('azure: a size with only NVMe disks is refused for a snapshot, and boots from the base image', async () => {
  const cloud = await cloudWith('azure');
  await snapshotOf(cloud);
  const [{ id: image }] = await (await cloud.load('snapshots', 'createSnapshots')).list(CLUSTER, never);
  const size = { name: 'Standard_D2als_v6', memoryMb: 4096, vcpus: 2, family: 'standardDalv6Family', isNvmeOnly: true };
  cloud.fake.subscription.sizes = [...cloud.fake.subscription.sizes, size];
  const driver = await cloud.load('driver', 'createDriver');
  const machines = [{ name: 'new', region: cloud.machines[0].region, zone: null }];
  const create = (more) => order(driver, '', size.name, 0, { machines, sshPublicKeys: [KEY], ...more });

  expect((await create({ image })).errors.map(String)).toEqual([expect.stringContaining('only NVMe')]);
  expect((await create({})).errors).toEqual([]);
});

test('azure: a new machine with the same name is another machine, and attaches the surviving disk', async () => {
  const { driver, machines, attached, create, powerOf, on } = await cloudWith('azure', [1]);
  const disk = await attached();
  await driver.destroy([machines[0].id], never);
  await create();
  const [successor] = await driver.list(CLUSTER, never);
  expect([successor.id, await powerOf(), await powerOf(successor)]).toEqual([machines[0].id, 'deleted', 'running']);
  expect(await on('attach', disk, successor)).toContain('/dev/disk/azure/scsi1/lun0');
});

test.each(['PAUSED', 'SUSPENDED'])('openstack: a %s server is running until it is killed', async (status) => {
  const { fake, driver, machines, powerOf } = await cloudWith('openstack');
  fake.servers()[0].status = status;
  expect(await powerOf()).toBe('running');
  expect(await driver.power([machines[0].id], 'kill', never)).toMatchObject([{ ok: true }]);
  expect(await powerOf()).toBe('off');
});

test("openstack: uses Cinder's own zone, reports its quota, and keeps disks out of snapshots", async () => {
  const cloud = await cloudWith('openstack', [0], { disk_gb: 20 });
  cloud.fake.region('RegionOne').dataVolumes.zones = ['nova'];
  await cloud.attached();
  expect(await snapshotOf(cloud)).toMatchObject([{ ok: false, error: REFUSED }]);
  cloud.fake.settings.volumes = 1;
  await expect(cloud.attached()).rejects.toMatchObject({ code: 'driver_quota' });
});

test('plugin: has no disks unless it offers them', async () => {
  const cloud = await PluginCloud.start();
  onTestFinished(() => cloud.close());
  expect(await createDisks(cloud.plugin, v.parse(PluginOptions, {}))).toBeNull();
});

test('plugin: incomplete and invalid replies are errors', async () => {
  const { fake, on, attached, machines, powerOf } = await cloudWith('plugin');
  const disk = await attached();
  const broken = { reason: 'plugin_broken' };
  const done = { done: true };

  const paths = [[], ['/dev/sda'], ['/dev/disk/by-id/../../sda'], ['/dev/disk/by-id/a b']];
  for (const change of [
    { id: 'other' },
    { machineId: undefined },
    { sizeGb: -1 },
    ...paths.map((one) => ({ paths: one })),
  ]) {
    fake.inject('disk.get', 1, (act) => [{ disk: { ...act()[0].disk, ...change } }, done]);
    await expect(on('attach', disk, machines[0])).rejects.toMatchObject(broken);
  }
  for (const line of [
    {},
    { power: { id: 'other', state: 'off' } },
    { power: { id: machines[0].id, state: 'paused' } },
  ]) {
    fake.inject('power.get', 1, () => [line, done]);
    await expect(powerOf()).rejects.toMatchObject(broken);
  }
  fake.inject('disk.get', 1, () => [done]);
  await expect(on('get', disk)).rejects.toMatchObject(broken);
  fake.inject('disk.create', 1, () => fake.disks.act({ method: 'disk.get', id: disk.id }));
  await expect(attached()).rejects.toMatchObject(broken);
});
