/**
 * Standard Load Balancers. A pool lists its members by address, so interfaces and scale sets stay unchanged. Connections
 * keep the client's address, so the security group opens the members' ports to every source.
 */
import type { LoadBalancer, LoadBalancerBackendAddress } from '@azure/arm-network';
import { realPace } from '../../src/concurrency/clock.ts';
import { lookFor } from '../../src/concurrency/poll.ts';
import { BeltError, cmd, failureIn } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { Balancer, BalancerKey, BalancerSettings } from '../../src/planning/load-balancers/model.ts';
import {
  CONNECTION_DRAIN_S,
  type LoadBalancers,
  PROVISIONING_MS,
  provisioningTimeout,
  staleMemberId,
} from '../../src/provision/load-balancers.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import {
  BALANCER_TAG,
  balancerBody,
  balancerName,
  entriesOf,
  healthOf,
  POOL,
  settingsIn,
} from './load-balancer-body.ts';
import { placeOf } from './machine.ts';
import { ensureSubnet, groupOf, networkName, ownTags, putSecurityGroup, unlessNotFound } from './network.ts';
import type { AzureOptions } from './options.ts';
import { balancerRules } from './rules.ts';
import { listInterfaces } from './addresses.ts';
import { type GroupList, listInGroup, requireUsed } from './lists.ts';
import { NOTHING, unlessNoGroup } from './sweep.ts';

/** The list price with up to five ports and one address, in dollars. */
const LIST_PRICE = 0.03;

type Entry = LoadBalancerBackendAddress;

/** The balancers in one cluster's resource group. */
class ClusterBalancers {
  readonly #api: AzureApi;
  readonly #options: AzureOptions;
  readonly #cluster: ClusterTag;
  readonly #group: string;
  readonly #signal: AbortSignal;
  readonly #request: { readonly abortSignal: AbortSignal; readonly updateIntervalInMs: number };

  constructor(api: AzureApi, options: AzureOptions, cluster: ClusterTag, signal: AbortSignal) {
    this.#api = api;
    this.#options = options;
    this.#cluster = cluster;
    this.#group = groupOf(cluster.clusterId);
    this.#signal = signal;
    this.#request = { abortSignal: signal, ...api.wait };
  }

  async list(region: string | undefined): Promise<Balancer[]> {
    const own = await this.#listed(region);
    if (own.length === 0) return [];
    const idOf = await this.#memberIds();
    const found: Balancer[] = [];
    for (const balancer of own) found.push(await this.#describe(balancer, idOf));
    return found;
  }

  async isListed(key: BalancerKey): Promise<boolean> {
    return (await this.#listed(key.region)).some(({ name }) => name === balancerName(key));
  }

  async put(key: BalancerKey, settings: BalancerSettings): Promise<void> {
    const { loadBalancers, publicIPAddresses } = this.#api.network;
    const name = balancerName(key);
    const found = await this.#find(key);
    if (found === undefined) await ensureSubnet(this.#api, this.#cluster, key.region, this.#options, this.#signal);
    const tags = { ...found?.tags, ...ownTags(this.#cluster), [BALANCER_TAG]: key.name };
    const address = { location: key.region, tags, sku: { name: 'Standard' }, publicIPAllocationMethod: 'Static' };
    if ((await this.#address(name)) === null)
      await this.#write(() => publicIPAddresses.beginCreateOrUpdateAndWait(this.#group, name, address, this.#request));
    const entries = entriesOf(found);
    // The rules come first, because a rerun skips a balancer that has the wanted settings.
    await this.#admit(key, settings, entries);
    const body = {
      location: key.region,
      tags,
      ...balancerBody(this.#id('loadBalancers', name), this.#id('publicIPAddresses', name), settings, entries),
    };
    await this.#write(() => loadBalancers.beginCreateOrUpdateAndWait(this.#group, name, body, this.#request));
  }

  async addMembers(key: BalancerKey, machines: readonly Machine[]): Promise<void> {
    const balancer = await this.#require(key);
    const virtualNetwork = { id: this.#id('virtualNetworks', networkName(key.region)) };
    const added = machines.flatMap(({ id, privateIpv4: ipAddress }): Entry[] =>
      ipAddress === null ? [] : [{ name: placeOf(id).name, ipAddress, virtualNetwork, adminState: 'None' }],
    );
    const taken = new Set(added.flatMap(({ name, ipAddress }) => [name, ipAddress]));
    const kept = entriesOf(balancer).filter(({ name, ipAddress }) => !taken.has(name) && !taken.has(ipAddress));
    await this.#setMembers(key, balancer, [...kept, ...added]);
  }

  /** Stops new connections to the members, and returns the names of their entries. */
  async drainMembers(key: BalancerKey, ids: readonly string[]): Promise<string[]> {
    const balancer = await this.#require(key);
    const idOf = await this.#memberIds();
    const leaving = entriesOf(balancer).filter((one) => ids.includes(idOf(one)) || ids.includes(this.#machineId(one)));
    const entries = entriesOf(balancer).map((one) => (leaving.includes(one) ? { ...one, adminState: 'Down' } : one));
    if (leaving.length > 0) await this.#setMembers(key, balancer, entries);
    return leaving.map(({ name = '' }) => name);
  }

  async dropMembers(key: BalancerKey, names: readonly string[]): Promise<void> {
    const balancer = await this.#require(key);
    const kept = entriesOf(balancer).filter(({ name = '' }) => !names.includes(name));
    await this.#setMembers(key, balancer, kept);
  }

  /** The rules are deleted first, because a rerun finds them only through the balancer. */
  async remove(key: BalancerKey): Promise<void> {
    const { loadBalancers, publicIPAddresses } = this.#api.network;
    if ((await this.#find(key)) !== undefined) await this.#admit(key, null, []);
    for (const kind of [loadBalancers, publicIPAddresses])
      await this.#write(() => kind.beginDeleteAndWait(this.#group, balancerName(key), this.#request));
  }

  /** Fails for a region that is down only if it was asked for, or if the cluster uses it. */
  async #listed(region: string | undefined): Promise<LoadBalancer[]> {
    const { loadBalancers } = this.#api.network;
    const kind: GroupList<LoadBalancer, LoadBalancer> = {
      type: 'Microsoft.Network/loadBalancers',
      lane: 'networkRead',
      list: (request) => loadBalancers.list(this.#group, request),
      read: (name, request) => loadBalancers.get(this.#group, name, request),
      keep: (balancer) => balancer,
    };
    const listed = await unlessNoGroup(() => listInGroup(this.#api, this.#group, kind, this.#signal), NOTHING);
    if (region !== undefined && listed.down.has(region)) throw listed.down.get(region);

    const found =
      region === undefined
        ? requireUsed(this.#api, listed)
        : listed.found.filter(({ location }) => location === region);
    return found.filter((balancer) => balancer.name === balancerName(keyOf(balancer)));
  }

  async #describe(balancer: LoadBalancer, idOf: (entry: Entry) => string): Promise<Balancer> {
    const address = await this.#address(balancer.name ?? '');
    const entries = entriesOf(balancer);
    const states = entries.length === 0 ? null : await this.#probeResults(balancer);
    return {
      ...keyOf(balancer),
      address,
      settings: address === null ? null : settingsIn(balancer),
      members: new Map(
        entries.map((one) => [
          idOf(one),
          idOf(one) === this.#machineId(one) ? healthOf(one.ipAddress ?? '', states) : 'unhealthy',
        ]),
      ),
    };
  }

  /** A recreated machine has the ID of its predecessor, but may have another address than the pool lists for it. */
  async #memberIds(): Promise<(entry: Entry) => string> {
    const { found } = await listInterfaces(this.#api, this.#group, this.#signal);
    const addresses = new Map(found.map(({ name, privateIpv4 }) => [name, privateIpv4]));
    return (entry) => {
      const hasMoved = (addresses.get(`${entry.name}-nic`) ?? entry.ipAddress) !== entry.ipAddress;
      return hasMoved || entry.adminState === 'Down' ? staleMemberId(this.#machineId(entry)) : this.#machineId(entry);
    };
  }

  /** All rules share one probe, so the first rule is enough. Null if Azure refuses to report the results. */
  async #probeResults({ name = '', loadBalancingRules }: LoadBalancer): Promise<Map<string, string> | null> {
    const rule = loadBalancingRules?.[0]?.name;
    if (rule === undefined) return null;
    const { loadBalancerLoadBalancingRules: rules } = this.#api.network;
    try {
      const health = await this.#read(() => rules.beginHealthAndWait(this.#group, name, rule, this.#request));
      return new Map(health?.loadBalancerBackendAddresses?.map(({ ipAddress = '', state = '' }) => [ipAddress, state]));
    } catch (error) {
      if (failureIn(error).retryable) throw error;
      return null;
    }
  }

  /** Azure changes a pool's addresses only through the pool's own endpoint. */
  async #setMembers(key: BalancerKey, balancer: LoadBalancer, entries: Entry[]): Promise<void> {
    const { loadBalancerBackendAddressPools: pools } = this.#api.network;
    const settings = settingsIn(balancer);
    if (settings !== null) await this.#admit(key, settings, entries);
    const pool = { loadBalancerBackendAddresses: entries };
    await this.#write(() =>
      pools.beginCreateOrUpdateAndWait(this.#group, balancerName(key), POOL, pool, this.#request),
    );
  }

  async #admit(key: BalancerKey, settings: BalancerSettings | null, entries: readonly Entry[]): Promise<void> {
    if (!this.#options.firewall) return;
    const members = entries.flatMap(({ ipAddress }) => ipAddress ?? []);
    const wanted = settings === null ? [] : balancerRules(key.name, settings, members);
    const scope = { all: false, keepOperators: true, balancer: key.name };
    await putSecurityGroup(this.#api, this.#cluster, key.region, { wanted, judgement: scope }, this.#signal);
  }

  async #address(name: string): Promise<string | null> {
    const found = await this.#read(() => this.#api.network.publicIPAddresses.get(this.#group, name, this.#request));
    return found?.ipAddress ?? null;
  }

  #find(key: BalancerKey): Promise<LoadBalancer | undefined> {
    return this.#read(() => this.#api.network.loadBalancers.get(this.#group, balancerName(key), this.#request));
  }

  async #require(key: BalancerKey): Promise<LoadBalancer> {
    const found = await this.#find(key);
    if (found !== undefined) return found;
    throw new BeltError('driver', `Load balancer ${key.name} not found in ${key.region}`, { hint: cmd`belt apply` });
  }

  #read<T>(request: () => Promise<T>): Promise<T | undefined> {
    return unlessNoGroup(() => unlessNotFound(this.#api.call('networkRead', request, this.#signal)), undefined);
  }

  async #write(request: () => Promise<unknown>): Promise<void> {
    await this.#api.call('networkWrite', request, this.#signal);
  }

  #machineId({ name }: Entry): string {
    return `${this.#group}/${name}`;
  }

  #id(kind: string, name: string): string {
    const group = `/subscriptions/${this.#api.subscription}/resourceGroups/${this.#group}`;
    return `${group}/providers/Microsoft.Network/${kind}/${name}`;
  }
}

function keyOf({ tags, location = '' }: LoadBalancer): BalancerKey {
  return { name: tags?.[BALANCER_TAG] ?? '', region: location };
}

export function createLoadBalancers(options: AzureOptions, ports: AzurePorts = {}): LoadBalancers {
  const { pace = realPace } = ports;
  let opened: Promise<AzureApi> | undefined;
  const api = (): Promise<AzureApi> => (opened ??= AzureApi.open(options, ports));
  const of = async (cluster: ClusterTag, signal: AbortSignal): Promise<ClusterBalancers> =>
    new ClusterBalancers(await api(), options, cluster, signal);
  return {
    pricePerHour: LIST_PRICE,
    unsupported: async ({ settings }) =>
      settings.proxyProtocol ? ["Azure does not support proxy_protocol. Connections keep the client's address."] : [],
    list: async (cluster, signal, region) =>
      new ClusterBalancers((await api()).look(), options, cluster, signal).list(region),
    async put(cluster, wanted, _machines, signal) {
      const balancers = await of(cluster, signal);
      await balancers.put(wanted, wanted.settings);
      // Lists show a new resource late.
      if (
        (await lookFor(
          async () => (await balancers.isListed(wanted)) || null,
          { forMs: PROVISIONING_MS, pace },
          signal,
        )) === null
      )
        throw provisioningTimeout(wanted);
    },
    addMembers: async (cluster, key, machines, signal) => (await of(cluster, signal)).addMembers(key, machines),
    async removeMembers(cluster, key, ids, signal) {
      const balancers = await of(cluster, signal);
      const names = await balancers.drainMembers(key, ids);
      if (names.length === 0) return;
      await pace.sleep(CONNECTION_DRAIN_S * 1000, signal);
      await balancers.dropMembers(key, names);
    },
    remove: (cluster, key, signal) => unlessNoGroup(async () => (await of(cluster, signal)).remove(key), undefined),
  };
}
