/**
 * Gives each machine of a cloud's fake a twin on the local driver, which runs a real agent. Lists, power, firewalls and
 * all other resources go through the cloud's real driver. It takes the name `local`, for which belt installs no engine.
 */
import { randomUUID } from 'node:crypto';

import { createDriver } from '../../drivers/local/driver.ts';
import { DRIVERS } from '../../drivers/registry.ts';
import { UPPER_CASE } from '../../src/provision/cloud-names.ts';
import { ListedInPart } from '../../src/provision/driver.ts';

const { signal } = new AbortController();

/** Affects the commands that run in this process, until `close`. */
export function twinMachines(cloudName, home) {
  const original = DRIVERS.local;
  const registered = DRIVERS[cloudName];
  const local = createDriver({ home, ssh_port: 2222 });
  const twins = new Map();
  const cloudAddresses = new Map();

  function withTwin(machine) {
    cloudAddresses.set(machine.id, machine.privateIpv4);
    const { publicIpv4 = null, sshPort = 22, sshUser = 'root' } = twins.get(machine.id) ?? {};
    const datacenter = machine.datacenter.replace(cloudName, 'local');
    const addresses = { publicIpv4, privateIpv4: publicIpv4, publicOnInterface: true };
    return { ...machine, ...addresses, driver: 'local', datacenter, sshPort, sshUser };
  }
  const confirmed = (outcomes) => outcomes.flatMap(({ name, ok }) => (ok ? (twins.get(name)?.id ?? []) : []));

  const wrap = (cloud) => ({
    validate: (...args) => cloud.validate(...args),
    verifyWrite: async (...args) => cloud.verifyWrite?.(...args),
    tag: (...args) => cloud.tag(...args),
    types: (...args) => cloud.types(...args),
    resize: (...args) => cloud.resize(...args),
    name: 'local',
    abilities: { ...cloud.abilities, userData: false, givesAddress: null },
    async *create(order, until) {
      for await (const one of cloud.create(order, until)) {
        if (!('failed' in one) && !twins.has(one.id)) {
          const machines = order.machines
            .filter(({ name }) => name === one.name)
            .map((machine) => ({ ...machine, name: UPPER_CASE.nameOf(machine.name) }));
          const own = { ...order, id: randomUUID(), machines, type: '512mb', image: null };
          for await (const twin of local.create(own, signal)) twins.set(one.id, twin);
        }
        yield 'failed' in one ? one : withTwin(one);
      }
    },
    async list(...args) {
      try {
        return (await cloud.list(...args)).map(withTwin);
      } catch (error) {
        throw error instanceof ListedInPart ? new ListedInPart(error.machines.map(withTwin), error.regions) : error;
      }
    },
    async power(ids, action, until) {
      const outcomes = await cloud.power(ids, action, until);
      await local.power(confirmed(outcomes), action, signal);
      return outcomes;
    },
    async destroy(ids, until) {
      const outcomes = await cloud.destroy(ids, until);
      await local.destroy(confirmed(outcomes), signal);
      // Azure gives a later machine of the same name the same ID.
      for (const { name, ok } of outcomes) if (ok) twins.delete(name);
      return outcomes;
    },
  });

  DRIVERS.local = {
    ...registered,
    block: async () => ({ ...(await registered.block()), name: 'local' }),
    create: async (...args) => wrap(await registered.create(...args)),
    // Some balancers list their members by the cloud's own address.
    async loadBalancers(...args) {
      const balancers = await registered.loadBalancers(...args);
      const add = balancers.addMembers.bind(balancers);
      const inCloud = (machine) => ({ ...machine, privateIpv4: cloudAddresses.get(machine.id) });
      balancers.addMembers = (cluster, key, machines, until) => add(cluster, key, machines.map(inCloud), until);
      return balancers;
    },
  };

  const idsWhere = (matches) => [...twins.values()].filter(matches).map(({ id }) => id);
  return {
    /** The cloud does not learn of this. */
    power: (region, action) =>
      local.power(
        idsWhere((twin) => twin.region === region),
        action,
        signal,
      ),
    async close() {
      DRIVERS.local = original;
      await local.destroy(idsWhere(Boolean), signal);
    },
  };
}
