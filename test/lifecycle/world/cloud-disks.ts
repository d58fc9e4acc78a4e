/**
 * The cloud's disks, and the rules `formatted`, `two-writers` and `deleted` for them. `state.diskFault` is one of
 * `lost-replies`, `late-devices`, `stuck-detaches`, `stuck-power` and `no-answer`.
 */
import { BeltError } from '../../../src/errors.ts';
import { clock } from '../runtime/clock.ts';
import { usersOf } from './disks.ts';
import { checkDataLoss } from '../grants.ts';

const CALL_MS = 2_000;
const PER_MACHINE = 4;

export const disksIn = ({ state }) => (state.disks ??= []);

/** Deleting a machine detaches its disks. */
export const holderOf = (world, { key }) => world.machines.find(({ devices }) => devices?.[key]);

/** The disks with data that no volume shows, oldest first. */
export const formerDisks = (world) =>
  disksIn(world).filter(
    (disk) =>
      disk.wasDefined &&
      disk.data &&
      !Object.values(holderOf(world, disk)?.volumes ?? {}).some(({ key }) => key === disk.key),
  );

/** An isolated machine keeps running. */
const hasPower = ({ isOn, isIsolated }) => isOn || isIsolated;

/** Whether a container or belt has the file system mounted. */
export function isMounted(machine, disk) {
  const isUsed = ([name, { key }]) =>
    key === disk.key && usersOf(machine, name).some(({ state }) => state === 'running');
  return hasPower(machine) && (disk.isMountedByBelt === true || Object.entries(machine.volumes).some(isUsed));
}

export function simulatedDisks(world, io) {
  const hasFault = (name) => world.state.diskFault === name;
  const find = ({ id }) => disksIn(world).find((disk) => disk.id === id);
  const machineOf = (id) => world.machines.find(({ listed }) => listed.id === id);
  const listed = ({ key, id, region, sizeGb }) => {
    const machineId = holderOf(world, { key })?.listed.id ?? null;
    return { key, id, region, sizeGb, machineId, pricePerMonth: sizeGb / 10 };
  };

  async function read(signal, answer) {
    await io.call({ signal });
    if (hasFault('no-answer')) throw new BeltError('driver_unavailable', 'The API is down');
    return answer();
  }

  async function change(signal, act) {
    await io.call({ changes: true, signal });
    const result = await read(signal, act);
    await io.call({ signal, ms: CALL_MS });
    if (hasFault('lost-replies') && world.random.chance(0.4)) throw new BeltError('timeout', 'The reply was lost');
    return result;
  }

  function create(order, { region }) {
    const disk = disksIn(world).find(({ key }) => key === order.key) ?? {
      ...order,
      id: world.id(8),
      region,
      data: null,
    };
    if (!find(disk)) disksIn(world).push(disk);
    return listed(disk);
  }

  function attach(disk, machine) {
    const holder = holderOf(world, disk);
    if (machine === undefined) throw new BeltError('driver', 'No such machine');
    if (holder === undefined) {
      if (machine.listed.region !== disk.region) throw new BeltError('driver', 'The disk is in another zone');
      if (Object.keys(machine.devices ?? {}).length >= PER_MACHINE) throw new BeltError('driver', 'Too many disks');

      machine.devices = { ...machine.devices, [disk.key]: disk };
      const lateMs = hasFault('late-devices') ? world.random.pick([20_000, 90_000]) : 0;
      Object.assign(disk, { machine, appearsAt: clock.now + lateMs, isMountedByBelt: false });
    } else if (holder !== machine) throw new BeltError('refused', 'The disk is attached to another machine');
    return [disk.id];
  }

  function detach(disk, machine) {
    if (machine === undefined || holderOf(world, disk) !== machine) return;
    if (isMounted(machine, disk))
      world.observer.fail('two-writers', `The disk of ${disk.volume} was taken while ${machine.name} had it mounted`);
    if (hasFault('stuck-detaches')) throw new BeltError('timeout', 'The disk is still detaching');
    delete machine.devices[disk.key];
  }

  function remove(disk) {
    if (holderOf(world, disk)) throw new BeltError('refused', 'The disk is attached');
    if (!/^(disk|cluster) rm .*--allow-data-loss/.test(io.process.line))
      world.observer.fail('deleted', `belt ${io.process.line} deleted the disk of ${disk.volume}`);
    checkDataLoss(world, io.process, { what: 'deleted the disk of', names: [disk.volume, disk.key.slice(0, 8)] });
    loseDisk(world, disk);
  }

  function powerOf(machine) {
    if (machine === undefined) return 'deleted';
    return hasPower(machine) ? 'running' : 'off';
  }

  return {
    offer: async () => ({ minGb: 1, maxGb: 100, perMachine: PER_MACHINE, pricePerGbMonth: 0.1 }),
    list: (_cluster, signal) => read(signal, () => disksIn(world).map(listed)),
    get: (_cluster, ref, signal) => read(signal, () => (find(ref) ? listed(find(ref)) : null)),
    create: (_cluster, order, near, signal) => change(signal, () => create(order, near)),
    attach: (_cluster, ref, { id }, signal) => change(signal, () => attach(find(ref), machineOf(id))),
    detach: (_cluster, ref, id, signal) => change(signal, () => detach(find(ref), machineOf(id))),
    grow: (_cluster, ref, sizeGb, signal) => change(signal, () => Object.assign(find(ref), { sizeGb })),
    remove: (_cluster, ref, signal) => change(signal, () => find(ref) && remove(find(ref))),
    powerOf: ({ id }, signal) => read(signal, () => powerOf(machineOf(id))),
  };
}

export function loseDisk(world, disk) {
  world.state.disks = disksIn(world).filter((other) => other !== disk);
  world.observer.audit(() => true);
}

/** The complete disks that no volume shows, in the form of the ledger's copies. */
export function hiddenCopies(world) {
  // A node can still have the volume from an earlier use, which shows nothing until the device appears.
  const late = disksIn(world).filter(({ wasDefined, data, appearsAt }) => wasDefined && data && clock.now < appearsAt);
  return [...new Set([...formerDisks(world), ...late])].map(({ machine, id, data }) => ({
    machine,
    name: `disk ${id}`,
    data,
    place: `disk ${id}`,
    isDisposable: false,
  }));
}
