/** A cloud whose machines take a few seconds to boot. */
import { HOST_PATH } from '../application.ts';
import { clock } from '../runtime/clock.ts';
import { BeltError } from '../../../src/errors.ts';

const BOOT_MS = 3_000;
const SIZES = [1, 2].map((gb) => ({
  name: `${gb}gb`,
  memoryMb: gb * 1024,
  vcpus: 2,
  pricePerHour: null,
  regions: null,
}));

function listed({ listed: machine, isOn, bootMs = BOOT_MS }) {
  return { ...machine, status: !isOn ? 'off' : clock.now < Date.parse(machine.createdAt) + bootMs ? 'new' : 'active' };
}

function create(world, order, { name, region, privateIpv4 }) {
  const serial = world.next();
  const ip = privateIpv4 ?? `198.18.${serial >> 8}.${serial & 255}`;
  const machine = {
    name,
    isOn: true,
    isFull: false,
    bootMs: world.state.bootMs,
    changedAt: clock.now,
    hasAgent: false,
    nodeId: null,
    dockerId: null,
    volumes: {},
    paths: { [HOST_PATH]: { data: null } },
    containers: [],
    listed: {
      name,
      driver: 'docker',
      id: world.id(12),
      publicIpv4: ip,
      privateIpv4: ip,
      network: 'bridge',
      publicOnInterface: true,
      sshPort: 22,
      sshUser: 'root',
      memoryMb: order.memoryMb,
      region,
      datacenter: `docker:${region}`,
      image: order.image,
      size: order.type,
      createdAt: new Date().toISOString(),
      tags: order.tags,
    },
  };
  world.machines.push(machine);
  return listed(machine);
}

export function simulatedDriver(world, io) {
  const each = async (ids, signal, act) => {
    await io.call({ changes: true, signal });
    for (const machine of world.machines.filter((one) => ids.includes(one.listed.id))) act(machine);
    return ids.map((name) => ({ name, ok: true, value: undefined }));
  };
  return {
    name: 'docker',
    abilities: { userData: false, resize: false, pause: false, destroys: true, givesAddress: 'region' },
    validate: async () => (world.state.isTokenExpired ? [{ key: 'token', message: 'The token has expired' }] : []),
    types: async () => SIZES,
    async *create(order, signal) {
      await io.call({ changes: true, signal });
      for (const one of order.machines)
        yield world.named(one.name) ? listed(world.named(one.name)) : create(world, order, one);
    },
    list: async (_cluster, signal) => {
      await io.call({ signal });
      if (world.state.isTokenExpired) throw new BeltError('driver_auth', 'The token has expired');
      return world.machines.map(listed);
    },
    power: (ids, action, signal) =>
      each(ids, signal, (machine) => {
        if (action !== 'start') world.setPower(machine, false);
        if (action === 'start' || action === 'reboot') world.setPower(machine, true);
      }),
    resize: () => io.unsupported('resizing'),
    destroy: (ids, signal) => each(ids, signal, (machine) => world.destroy(machine)),
  };
}
