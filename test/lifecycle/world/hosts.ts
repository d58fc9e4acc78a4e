/** Existing hosts: the driver `generic`, and what `templates/adoption/inspect.sh` reports. */
import { DEBIAN, DOCKER_IO } from '../../bootstrap/host-lines.ts';
import { clock } from '../runtime/clock.ts';
import { nodeOn } from './agents.ts';
import { create, simulatedDriver } from './driver.ts';
import { engineInfo, hasLeader } from './membership.ts';
import { digestOf } from '../../../src/swarm/network/host-rules.ts';

export const hostKeyOf = ({ uid }) => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA${uid.padEnd(42, 'A')}`;

/** A server that no cloud lists. It rejects the cluster's SSH key until `hasKey` is set. */
export function rackServer(world, name) {
  const privateIpv4 = `10.0.0.${(world.state.addresses ?? 0) + 1}`;
  create(world, 'generic', { type: 'any' }, { name, region: 'generic', privateIpv4 });
  return Object.assign(world.machines.at(-1), { isServer: true, hasKey: false });
}

export function inspectHost(world, machine) {
  const facts = {
    hostname: machine.name,
    instance: machine.listed.id,
    info: !machine.engineFault && JSON.stringify(engineInfo(world, machine)),
    cluster: machine.hasAgent && machine.clusterId,
    agent: machine.hasAgent,
    node: machine.nodeId !== null && !machine.isDetached,
    'node-list': hasLeader(world, machine) && JSON.stringify(world.docker.nodes),
    'service-list': JSON.stringify(world.docker.services),
    restricted: Boolean(machine.hostRules),
    end: true,
  };
  return Object.entries(facts)
    .flatMap(([name, value]) => (value ? `belt: ${name} ${value}` : []))
    .join('\n');
}

/** Only a server that `isOffline` has the facts of a host. It lacks libatomic, and its package sources offer nothing. */
export function probeHost({ isOffline }) {
  const facts = isOffline
    ? [...DEBIAN, ...DOCKER_IO, 'libatomic missing']
    : ['root ', 'arch x86_64', 'service systemd'];
  return facts.map((fact) => `belt: fact ${fact}\n`).join('');
}

export function readHostRules({ hostRules: rules, listed }) {
  const own = rules ? ['installed yes', `digest ${digestOf(rules)}`, `members ${rules.members.join(' ')}`] : [];
  return [...own, `interfaces eth0=${listed.privateIpv4}`, 'end yes'].map((line) => `belt: ${line}\n`).join('');
}

export function writeHostRules(machine, script) {
  const words = (name) => new RegExp(`^${name}='?([^'\\n]*)`, 'm').exec(script)[1].split(' ');
  machine.hostRules = { ports: words('ports'), members: words('members') };
  return '';
}

/** Simulated agents store no CA, so the event that loses a folder puts it into the world. */
export function readAuthority(world, machine) {
  if (nodeOn(world, machine)?.role !== 'manager') return '';
  const { clusterName, ...authority } = world.state.authority;
  const { clusterId, name, listed } = machine;
  const config = { clusterId, clusterName, machine: name, address: `${listed.privateIpv4}:2378` };
  return `belt: authority ${JSON.stringify({ config, ...authority })}`;
}

export function simulatedHosts(world, io) {
  const listed = (machine) => ({ ...machine.listed, ...machine.claim, status: 'active' });
  return {
    ...simulatedDriver(world, io),
    name: 'generic',
    snapshots: undefined,
    abilities: { userData: false, resize: false, pause: false, destroys: false, givesAddress: null },
    types: async () => [{ name: 'any', memoryMb: 0, vcpus: 0, pricePerHour: null, regions: null }],
    async *create({ machines, tags }, signal) {
      await io.call({ changes: true, signal });
      for (const { name, region } of machines) {
        const place = { region, datacenter: `generic:${region}`, createdAt: new Date(clock.now).toISOString() };
        world.named(name).claim = { driver: 'generic', size: 'any', image: null, tags, ...place };
        yield listed(world.named(name));
      }
    },
    list: async () => world.machines.filter(({ claim }) => claim).map(listed),
  };
}
