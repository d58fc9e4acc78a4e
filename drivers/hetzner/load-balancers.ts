/**
 * Load balancers. Members in the balancer's network are reached privately, which requires no rule. Other members are
 * reached at their public addresses, through a firewall that has the balancer's name.
 */
import { lookFor } from '../../src/concurrency/poll.ts';
import { BeltError, cmd } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { type BalancerKey, type BalancerSettings, memberPorts } from '../../src/planning/load-balancers/model.ts';
import {
  CONNECTION_DRAIN_S,
  type LoadBalancers,
  PROVISIONING_MS,
  provisioningTimeout,
} from '../../src/provision/load-balancers.ts';
import { partName } from '../../src/provision/parts.ts';
import { Api, type ApiPorts } from './api.ts';
import { ignoring } from './errors.ts';
import { appliedTo, attach, deleteFirewall, detach, putRules } from './firewalls.ts';
import { balancerOf, servicesOf, settingsIn } from './load-balancer-services.ts';
import { networkForBalancer } from './networks.ts';
import type { HetznerOptions } from './options.ts';
import { createOwned, LABELS, owned } from './resources.ts';
import { firewallRules } from './rules.ts';
import { Firewall, LoadBalancer, LoadBalancerType, Network } from './schemas.ts';

const KIND = 'load_balancer';
/** The list price of the smallest type in Europe, in euros. Plans use the API's current price. */
const LIST_PRICE = 0.012;

const idsOf = (machines: readonly Machine[]): number[] => machines.map(({ id }) => Number(id));
const targetsOf = ({ targets }: LoadBalancer): number[] => targets.flatMap(({ server }) => server?.id ?? []);

/** The operations on one load balancer. */
class Operations {
  readonly #api: Api;
  readonly #cluster: ClusterTag;
  readonly #key: BalancerKey;
  readonly #name: string;

  constructor(api: Api, cluster: ClusterTag, key: BalancerKey) {
    this.#api = api;
    this.#cluster = cluster;
    this.#key = key;
    this.#name = `${partName(cluster.clusterId)}-lb-${key.name}-${key.region}`;
  }

  async put(settings: BalancerSettings, machines: readonly Machine[]): Promise<void> {
    const found = await this.#find();
    if (found === undefined) await this.#create(settings, machines);
    const ready = async (): Promise<LoadBalancer | null> => {
      const current = await this.#find();
      return current?.public_net.ipv4?.ip == null ? null : current;
    };
    const balancer = await lookFor(ready, { forMs: PROVISIONING_MS, pace: this.#api.pace }, this.#api.signal);
    if (balancer === null) throw provisioningTimeout(this.#key);
    if (found !== undefined) await this.#update(balancer, settings);
  }

  async #create(settings: BalancerSettings, machines: readonly Machine[]): Promise<void> {
    const { name, region } = this.#key;
    await createOwned(this.#api, KIND, LoadBalancer, this.#cluster, {
      name: this.#name,
      labels: { [LABELS.name]: name },
      location: region,
      load_balancer_type: await this.#smallestType(machines.length, settings.ports.length),
      network: (await networkForBalancer(this.#api, this.#cluster, region, idsOf(machines)))?.id,
      services: servicesOf(settings),
    });
  }

  async #update(balancer: LoadBalancer, settings: BalancerSettings): Promise<void> {
    await this.#grow(balancer, balancer.targets.length, settings.ports.length);
    await this.#admit(balancer, settings, []);
    const ports = balancer.services.map(({ listen_port }) => listen_port);
    for (const port of ports.filter((one) => !settings.ports.includes(one)))
      await this.#run(balancer, 'delete_service', { listen_port: port }, 'not_found');
    for (const service of servicesOf(settings)) {
      const command = ports.includes(service.listen_port) ? 'update_service' : 'add_service';
      await this.#run(balancer, command, service, 'source_port_already_used');
    }
  }

  async addMembers(machines: readonly Machine[]): Promise<void> {
    const balancer = await this.#require();
    const ids = idsOf(machines).filter((id) => !targetsOf(balancer).includes(id));
    if (ids.length === 0) return;
    await this.#grow(balancer, balancer.targets.length + ids.length, balancer.services.length);
    const networkId = balancer.private_net[0]?.network;
    const network = networkId === undefined ? null : await this.#api.get('network', networkId, Network);
    const isPrivate = (id: number): boolean => network?.servers.includes(id) === true;
    const outside = ids.filter((id) => !isPrivate(id));
    const settings = settingsIn(balancer);
    if (outside.length > 0 && settings !== null) await this.#admit(balancer, settings, outside);
    for (const id of ids) {
      const target = { type: 'server', server: { id }, use_private_ip: isPrivate(id) };
      await this.#run(balancer, 'add_target', target, 'target_already_defined');
    }
  }

  /** The API does not report when a member's last connection has ended. */
  async removeMembers(ids: readonly string[]): Promise<void> {
    const balancer = await this.#require();
    const isLeaving = (id: number): boolean => ids.includes(String(id));
    for (const id of targetsOf(balancer).filter(isLeaving))
      await this.#run(balancer, 'remove_target', { type: 'server', server: { id } }, 'not_found');
    await this.#api.pace.sleep(CONNECTION_DRAIN_S * 1000, this.#api.signal);
    const firewall = await this.#firewall();
    if (firewall !== undefined) await detach(this.#api, firewall, appliedTo(firewall).filter(isLeaving));
  }

  /** The firewall is deleted first, because a rerun finds it only through the balancer. */
  async remove(): Promise<void> {
    const firewall = await this.#firewall();
    if (firewall !== undefined) {
      await detach(this.#api, firewall, appliedTo(firewall));
      await deleteFirewall(this.#api, firewall.id);
    }
    const balancer = await this.#find();
    if (balancer !== undefined) await this.#api.delete(KIND, balancer.id);
  }

  /** Updates the rules for public members, and applies them to `ids`. */
  async #admit(balancer: LoadBalancer, settings: BalancerSettings, ids: readonly number[]): Promise<void> {
    const address = balancer.public_net.ipv4?.ip;
    if (!this.#api.options.firewall || address == null) return;
    const found = await this.#firewall();
    if (found === undefined && ids.length === 0) return;
    const sources = [{ kind: 'block', cidr: `${address}/32` }] as const;
    const rules = memberPorts(settings).map((port) => ({ protocol: 'tcp', first: port, last: port, sources }) as const);
    const { firewall } = await putRules(this.#api, this.#cluster, this.#name, found, firewallRules(rules));
    await attach(this.#api, firewall, ids);
  }

  /** Changes to a larger type if the current one is too small. */
  async #grow(balancer: LoadBalancer, targets: number, services: number): Promise<void> {
    const type = balancer.load_balancer_type;
    if (targets <= type.max_targets && services <= type.max_services) return;
    await this.#run(balancer, 'change_type', { load_balancer_type: await this.#smallestType(targets, services) });
  }

  async #smallestType(targets: number, services: number): Promise<string> {
    const type = (await typesOf(this.#api)).find((one) => targets <= one.max_targets && services <= one.max_services);
    if (type !== undefined) return type.name;
    throw new BeltError('driver_quota', `No Hetzner load balancer supports ${targets} members and ${services} ports`, {
      hint: 'Use a smaller group or fewer ports.',
    });
  }

  /** `repeated` are the errors of a request that was repeated after a lost reply. */
  async #run({ id }: LoadBalancer, command: string, body: object, ...repeated: string[]): Promise<void> {
    await this.#api.run(KIND, id, command, body).catch(ignoring(...repeated));
  }

  async #find(): Promise<LoadBalancer | undefined> {
    const { name, region } = this.#key;
    const balancers = await owned(this.#api, KIND, LoadBalancer, this.#cluster);
    return balancers.find((one) => balancerOf(one).name === name && one.location.name === region);
  }

  async #require(): Promise<LoadBalancer> {
    const found = await this.#find();
    if (found !== undefined) return found;
    const { name, region } = this.#key;
    throw new BeltError('driver', `Load balancer ${name} not found in ${region}`, { hint: cmd`belt apply` });
  }

  async #firewall(): Promise<Firewall | undefined> {
    return (await owned(this.#api, 'firewall', Firewall, this.#cluster)).find(({ name }) => name === this.#name);
  }
}

/** Smallest first. */
async function typesOf(api: Api): Promise<LoadBalancerType[]> {
  return (await api.list('load_balancer_type', LoadBalancerType)).sort((a, b) => a.max_targets - b.max_targets);
}

export function createLoadBalancers(options: HetznerOptions, ports: ApiPorts = {}): LoadBalancers {
  const on = (cluster: ClusterTag, key: BalancerKey, signal: AbortSignal): Operations =>
    new Operations(new Api(options, ports, signal), cluster, key);
  return {
    pricePerHour: LIST_PRICE,
    async priceIn(regions, signal) {
      const [smallest] = await typesOf(new Api(options, ports, signal).look());
      const prices = smallest?.prices.filter(({ location }) => regions.includes(location)) ?? [];
      return prices.length === 0 ? LIST_PRICE : Math.max(...prices.map(({ price_hourly }) => price_hourly.net));
    },
    list: async (cluster, signal) =>
      (await owned(new Api(options, ports, signal).look(), KIND, LoadBalancer, cluster)).map(balancerOf),
    put: async (cluster, wanted, machines, signal) => on(cluster, wanted, signal).put(wanted.settings, machines),
    addMembers: async (cluster, key, machines, signal) => on(cluster, key, signal).addMembers(machines),
    removeMembers: async (cluster, key, ids, signal) => on(cluster, key, signal).removeMembers(ids),
    remove: async (cluster, key, signal) => on(cluster, key, signal).remove(),
  };
}
