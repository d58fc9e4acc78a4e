/** Load balancers on Octavia. Each one is in the machines' subnet, behind a floating IP where that subnet is private. */
import * as v from 'valibot';
import { BeltError, cmd } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { Balancer, BalancerKey, BalancerSettings } from '../../src/planning/load-balancers/model.ts';
import { CONNECTION_DRAIN_S, type LoadBalancers, staleMemberId } from '../../src/provision/load-balancers.ts';
import { failureMatters } from '../../src/provision/outages.ts';
import type { OpenStackRegion } from './api.ts';
import { Cloud, type OpenStackPorts } from './cloud.ts';
import { ensure } from './ensure.ts';
import { BalancerNetwork, balancerName } from './load-balancer-network.ts';
import { ensureRegionNetwork, findExternal } from './network.ts';
import { Octavia } from './octavia.ts';
import {
  chooseProvider,
  LoadBalancer,
  membersIn,
  OVN,
  settingsIn,
  type Tree,
  unsupportedByOvn,
  type WantedMember,
} from './octavia-model.ts';
import { hasFloatingIps, type OpenStackOptions } from './options.ts';
import { ownerDescription } from './tags.ts';

const PATH = '/lbaas/loadbalancers';
const Providers = v.object({ providers: v.array(v.object({ name: v.string() })) });

const isUsable = ({ provisioning_status: status }: LoadBalancer): boolean => !/ERROR|DELETE/.test(status);
const needsFloatingIp = (options: OpenStackOptions): boolean =>
  options.network === undefined || hasFloatingIps(options);

/** Every machine that one of the pools lists. */
function entriesOf({ pools }: Tree): WantedMember[] {
  return [...new Map(pools.flatMap(({ members }) => members).map((one) => [one.address, one])).values()];
}

/** The cluster's balancers by their declared name. A name has two while a failed balancer is replaced. */
async function ownBalancers(
  region: OpenStackRegion,
  clusterId: string,
  signal: AbortSignal,
): Promise<Map<string, LoadBalancer[]>> {
  if (!(await region.has('octavia', signal))) return new Map();
  const prefix = balancerName(clusterId, '');
  const all = await region.all('octavia', PATH, LoadBalancer, signal, { description: ownerDescription(clusterId) });
  const own = all.filter(({ name }) => name.startsWith(prefix));
  return Map.groupBy(own, ({ name }) => name.slice(prefix.length));
}

async function providerIn(region: OpenStackRegion, signal: AbortSignal): Promise<string | undefined> {
  const { providers } = await region.read('octavia', '/lbaas/providers', Providers, signal);
  return chooseProvider(providers.map(({ name }) => name));
}

/** The operations on one load balancer. */
class Operations {
  readonly #region: OpenStackRegion;
  readonly #options: OpenStackOptions;
  readonly #clusterId: string;
  readonly #name: string;
  readonly #signal: AbortSignal;
  readonly #network: BalancerNetwork;

  constructor(cloud: Cloud, { clusterId }: ClusterTag, { name, region }: BalancerKey, signal: AbortSignal) {
    this.#region = cloud.region(region);
    this.#options = cloud.options;
    this.#clusterId = clusterId;
    this.#name = name;
    this.#signal = signal;
    this.#network = new BalancerNetwork(this.#region, clusterId, name, signal);
  }

  async describe(found: readonly LoadBalancer[]): Promise<Balancer> {
    const key = { name: this.#name, region: this.#region.name };
    const floating = await this.#network.floatingIp();
    const balancer = found.find(isUsable);
    const isDirect = !needsFloatingIp(this.#options);
    const address = (isDirect ? balancer?.vip_address : floating?.floating_ip_address) ?? null;
    if (balancer === undefined) return { ...key, address, settings: null, members: new Map() };
    const tree = await this.#octavia(balancer).read();
    const isComplete = found.length === 1 && (isDirect || floating?.port_id === balancer.vip_port_id);
    return { ...key, address, settings: isComplete ? settingsIn(tree) : null, members: membersIn(tree) };
  }

  /** A balancer in state ERROR may still serve, so it is deleted only after its successor has the address. */
  async put(settings: BalancerSettings): Promise<void> {
    const failed = (await this.#all()).filter((one) => !isUsable(one));
    const servingPort = (await this.#network.floatingIp())?.port_id;
    const predecessor = failed.find(({ vip_port_id: port }) => port === servingPort);
    for (const one of failed) if (one !== predecessor) await this.#octavia(one).delete();
    const balancer = await this.#octavia((await this.#find()) ?? (await this.#create())).awaitActive();
    const members = entriesOf(await this.#octavia(predecessor ?? balancer).read());
    await this.#admit(balancer, settings, members);
    await this.#octavia(balancer).configure(settings, members);
    if (needsFloatingIp(this.#options))
      await this.#network.attachAddress(balancer, (await findExternal(this.#region, this.#options, this.#signal)).id);
    if (predecessor !== undefined) await this.#octavia(predecessor).delete();
  }

  async addMembers(machines: readonly Machine[]): Promise<void> {
    const balancer = await this.#require();
    const tree = await this.#octavia(balancer).read();
    const added = machines.flatMap(({ id: name, privateIpv4, publicIpv4 }): WantedMember[] => {
      const address = privateIpv4 ?? publicIpv4;
      return address === null ? [] : [{ name, address, weight: 1 }];
    });
    // A new machine can have the address of a former member.
    const taken = new Set(added.flatMap(({ name, address }) => [name, address]));
    const members = [
      ...entriesOf(tree).filter(({ name, address }) => !taken.has(name) && !taken.has(address)),
      ...added,
    ];
    await this.#admit(balancer, settingsIn(tree), members);
    await this.#setMembers(balancer, tree, members);
  }

  /** Weight 0 stops new connections. OVN has no weights, and keeps the connections of a deleted member. */
  async removeMembers(ids: readonly string[]): Promise<void> {
    const balancer = await this.#require();
    const octavia = this.#octavia(balancer);
    const stays = ({ name }: WantedMember): boolean => !ids.includes(name) && !ids.includes(staleMemberId(name));
    const before = await octavia.read();
    if (entriesOf(before).every(stays)) return;
    const draining = entriesOf(before).map((one) => (stays(one) ? one : { ...one, weight: 0 }));
    await this.#setMembers(balancer, before, balancer.provider === OVN ? draining.filter(stays) : draining);
    await this.#region.ports.pace.sleep(CONNECTION_DRAIN_S * 1000, this.#signal);
    const after = await octavia.read();
    const members = entriesOf(after).filter(stays);
    await this.#admit(balancer, settingsIn(after), members);
    if (balancer.provider !== OVN) await this.#setMembers(balancer, after, members);
  }

  /** The balancer is deleted last, because a rerun finds the other resources only through it. */
  async remove(): Promise<void> {
    await this.#network.remove();
    for (const balancer of await this.#all()) await this.#octavia(balancer).delete();
  }

  async #create(): Promise<LoadBalancer> {
    const regionNetwork = await ensureRegionNetwork(this.#region, this.#clusterId, this.#options, this.#signal);
    const body = {
      name: balancerName(this.#clusterId, this.#name),
      description: ownerDescription(this.#clusterId),
      // Given a network, Octavia prefers its IPv4 subnet.
      vip_network_id: regionNetwork.network,
      provider: await providerIn(this.#region, this.#signal),
    };
    const wanted = { service: 'octavia', path: PATH, key: 'loadbalancer', schema: LoadBalancer, body } as const;
    return ensure(this.#region, { ...wanted, find: () => this.#find() }, this.#signal);
  }

  async #setMembers(balancer: LoadBalancer, { pools }: Tree, members: readonly WantedMember[]): Promise<void> {
    for (const pool of pools) await this.#octavia(balancer).setMembers(pool, members);
  }

  async #admit(
    balancer: LoadBalancer,
    settings: BalancerSettings | null,
    members: readonly WantedMember[],
  ): Promise<void> {
    const machines = members.map(({ name }) => name);
    if (this.#options.firewall && settings !== null) await this.#network.admit(balancer, settings, machines);
  }

  #octavia(balancer: LoadBalancer): Octavia {
    return new Octavia(this.#region, balancer, this.#signal);
  }

  async #all(): Promise<LoadBalancer[]> {
    return (await ownBalancers(this.#region, this.#clusterId, this.#signal)).get(this.#name) ?? [];
  }

  async #find(): Promise<LoadBalancer | undefined> {
    return (await this.#all()).find(isUsable);
  }

  async #require(): Promise<LoadBalancer> {
    const found = await this.#find();
    if (found !== undefined) return this.#octavia(found).awaitActive();
    const message = `Load balancer ${this.#name} in ${this.#region.name} is missing or has failed`;
    throw new BeltError('driver', message, { hint: cmd`belt apply` });
  }
}

export function createLoadBalancers(options: OpenStackOptions, ports: OpenStackPorts = {}): LoadBalancers {
  const cloud = new Cloud(options, ports);
  const on = (cluster: ClusterTag, key: BalancerKey, signal: AbortSignal): Operations =>
    new Operations(cloud, cluster, key, signal);
  return {
    // OpenStack reports no prices.
    pricePerHour: 0,
    async unsupported({ region: name, settings }, signal) {
      const region = cloud.region(name).failFast();
      if (!(await region.has('octavia', signal))) return ['The region has no load balancer service (Octavia).'];
      return (await providerIn(region, signal)) === OVN ? unsupportedByOvn(settings) : [];
    },
    async list(cluster, signal, only) {
      const { found, down } = await cloud.listIn(
        only === undefined ? await cloud.regionNames(signal) : [only],
        async (region) => {
          const own: Balancer[] = [];
          for (const [name, all] of await ownBalancers(region, cluster.clusterId, signal))
            own.push(await on(cluster, { name, region: region.name }, signal).describe(all));
          return own;
        },
      );
      // The catalog can list unreachable regions that the cluster does not use.
      const used = [cloud.access.region, ...(options.regions ?? []), ...(options.recorded ?? [])];
      for (const [region, error] of down)
        if (region === only || (used.includes(region) && failureMatters(options, region, error))) throw error;
      return [...found];
    },
    put: async (cluster, wanted, _machines, signal) => on(cluster, wanted, signal).put(wanted.settings),
    addMembers: async (cluster, key, machines, signal) => on(cluster, key, signal).addMembers(machines),
    removeMembers: async (cluster, key, ids, signal) => on(cluster, key, signal).removeMembers(ids),
    remove: async (cluster, key, signal) => on(cluster, key, signal).remove(),
  };
}
