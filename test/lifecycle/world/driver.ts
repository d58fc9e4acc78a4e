/** A cloud whose machines take a few seconds to boot. */
import { HOST_PATH } from '../application.ts';
import { clock } from '../runtime/clock.ts';
import { BeltError } from '../../../src/errors.ts';
import { checkCloudAction } from '../machine-rules.ts';
import { simulatedDisks } from './cloud-disks.ts';
import { newEngine } from './membership.ts';
import { imageRefusal, simulatedSnapshots } from './snapshots.ts';
import { ListedInPart } from '../../../src/provision/driver.ts';
import { checkMachineLoss } from '../grants.ts';

const BOOT_MS = 3_000;
/** A slow list exceeds the time limit of ordinary commands, and one that stalls also that of a recovery. */
const LIST_SECONDS = { slow: 8, stalls: 45 };
const SIZES = [1, 2].map((gb) => ({
  name: `${gb}gb`,
  memoryMb: gb * 1024,
  vcpus: 2,
  pricePerHour: null,
  regions: null,
}));

function listed({ listed: machine, isOn, isIsolated, bootMs = BOOT_MS }) {
  return {
    ...machine,
    status: !isOn && !isIsolated ? 'off' : clock.now < Date.parse(machine.createdAt) + bootMs ? 'new' : 'active',
  };
}

/** The address that was released last comes first, so a name rarely gets its former address back. */
function releasedAddress({ state, machines }) {
  if (!state.reusesAddresses) return undefined;
  return state.released?.findLast((ip) => !machines.some((one) => one.listed.privateIpv4 === ip));
}

export function create(world, driver, order, { name, region, privateIpv4 }) {
  const serial = (world.state.addresses = (world.state.addresses ?? 0) + 1);
  const ip = privateIpv4 ?? releasedAddress(world) ?? `198.18.${serial >> 8}.${serial & 255}`;
  const uid = world.id(12);
  const machine = {
    name,
    uid,
    createdBy: order.by,
    wasCreatedWithQuorum: world.leader !== undefined && !world.hostOf(world.leader).isCutOff,
    isOn: true,
    isFull: false,
    bootMs: world.state.bootMs,
    changedAt: clock.now,
    hasAgent: false,
    hasInjectedKey: Boolean(order.userData),
    sshKeys: order.sshPublicKeys?.map((line) => line.trim()),
    nodeId: null,
    dockerId: null,
    engine: newEngine(`engine-${uid}`),
    volumes: {},
    paths: { [HOST_PATH]: { data: null } },
    containers: [],
    listed: {
      name,
      driver,
      id: driver === 'azure' ? `vm/${name}` : uid,
      publicIpv4: ip,
      privateIpv4: ip,
      network: 'bridge',
      publicOnInterface: true,
      sshPort: 22,
      sshUser: 'root',
      memoryMb: order.memoryMb,
      region,
      datacenter: `${driver}:${region}`,
      image: order.image,
      size: order.type,
      createdAt: new Date().toISOString(),
      tags: order.takenNames ? { ...order.tags, 'belt.order': order.id } : order.tags,
    },
  };
  world.add(machine);
  return listed(machine);
}

/** A cloud creates a second machine with a name that belt has marked as taken, or that a lost one has. */
const isNamesake = ({ listed, wasInLostRegion }, { name, region }, { takenNames, id }) =>
  takenNames?.includes(name) ? listed.tags['belt.order'] === id && listed.region === region : !wasInLostRegion;

export function simulatedDriver(world, io, name = 'docker') {
  const outage = () => (world.state.outage?.provider === name ? world.state.outage.form : null);
  const down = () => world.state.downRegions ?? [];
  const isListed = ({ listed: { driver, region } }) => driver === name && !down().includes(region);
  const own = () => (outage() === 'empty' ? [] : world.machines.filter(isListed));
  const regionError = (region) => new BeltError('driver_unavailable', `The API of ${region} is down`);
  const regionRefusal = (region) => {
    if (down().includes(region)) return regionError(region);
    return world.state.fullRegion === region ? new BeltError('driver_capacity', `No quota in ${region}`) : null;
  };
  const reach = async () => {
    if (outage() === 'errors') throw new BeltError('driver_unavailable', 'The API is down');
    if (outage() === 'credentials') throw new BeltError('driver_auth', 'The token was revoked');
    if (outage() === 'hangs') await new Promise(() => {});
  };
  const each = async (ids, signal, act) => {
    await io.call({ changes: true, signal });
    await reach();
    for (const machine of own().filter((one) => ids.includes(one.listed.id))) {
      checkCloudAction(world, io.process, machine);
      world.partition?.rules.checkCloudAction(io.process, machine);
      act(machine);
    }
    return ids.map((name) => ({ name, ok: true, value: undefined }));
  };
  return {
    name,
    // Only the stories of a failed cloud-init pay for the exchange of host keys.
    abilities: {
      userData: world.state.failedBoots !== undefined,
      resize: false,
      pause: false,
      destroys: true,
      givesAddress: 'region',
    },
    validate: async () =>
      world.state.isTokenExpired || outage() === 'credentials'
        ? [{ key: 'token', message: 'The token has expired' }]
        : [],
    disks: simulatedDisks(world, io),
    snapshots: simulatedSnapshots(world, io, name, reach),
    types: () => reach().then(() => SIZES),
    async *create(order, signal) {
      await io.call({ changes: true, signal });
      await reach();
      for (const one of order.machines) {
        const existing = own().find((machine) => machine.name === one.name && isNamesake(machine, one, order));
        const refusal = regionRefusal(one.region) ?? imageRefusal(world, order, one.region);
        if (existing) yield listed(existing);
        else if (one.privateIpv4 && world.machines.some((other) => other.listed.privateIpv4 === one.privateIpv4))
          yield { failed: one.name, error: new BeltError('driver', `${one.privateIpv4} is in use`) };
        else if (refusal) yield { failed: one.name, error: refusal };
        else if (order.type !== world.state.soldOut) yield create(world, name, { ...order, by: io.process.pid }, one);
        else yield { failed: one.name, error: new BeltError('driver_capacity', `${order.type} is sold out`) };
      }
    },
    list: async (_cluster, signal) => {
      await io.call({ signal });
      for (let second = 0; second < (LIST_SECONDS[outage()] ?? 0); second += 1) await io.call({ signal, ms: 1_000 });
      if (world.state.isTokenExpired) throw new BeltError('driver_auth', 'The token has expired');
      await reach();
      if (down().length === 0) return own().map(listed);
      throw new ListedInPart(own().map(listed), new Map(down().map((region) => [region, regionError(region)])));
    },
    tag: async ({ id, region }, tags, _cluster, signal) => {
      await io.call({ changes: true, signal });
      await reach();
      const machine = own().find((one) => one.listed.id === id);
      if (machine === undefined) throw regionRefusal(region) ?? new BeltError('driver', `No such machine: ${id}`);
      machine.listed = { ...machine.listed, tags: { ...machine.listed.tags, ...tags } };
    },
    power: (ids, action, signal) =>
      each(ids, signal, (machine) => {
        if (machine.isPowerJammed) throw new BeltError('driver', 'The machine is locked');
        if (action === 'kill' && world.state.diskFault === 'stuck-power') return;
        if (action === 'reboot' && machine.ignoresReboot) return;
        if (action !== 'start') world.setPower(machine, false);
        if (action === 'stop' && io.process.words[0] === 'stop') machine.wasStopped = true;
        if (action === 'start' || action === 'reboot') world.setPower(machine, true);
        if (machine.hangsAtBoot) world.isolate(machine);
      }),
    resize: () => io.unsupported('resizing'),
    destroy: (ids, signal) =>
      each(ids, signal, (machine) => {
        checkMachineLoss(world, io.process, machine, 'destroyed');
        world.destroy(machine);
      }),
  };
}
