/**
 * The OpenStack driver. Tags mark ownership. Servers are created individually with bounded concurrency, and listed in
 * one pass per region.
 */
import * as v from 'valibot';

import { ERROR_CODES, isBeltError, type Outcome } from '../../src/errors.ts';
import { eachOf, fanOut } from '../../src/concurrency/fan-out.ts';
import type { ClusterName, ClusterTag, Machine, MachineType } from '../../src/machines/machine.ts';
import {
  type Created,
  type CreateOrder,
  type Driver,
  ListedInPart,
  type ListScope,
  type PowerAction,
  type Problem,
  problemOf,
} from '../../src/provision/driver.ts';
import { firewallProblems } from '../../src/provision/firewall.ts';
import { clearedUp } from '../../src/provision/parts.ts';
import { requireApiReachable } from '../../src/provision/api-reachability.ts';
import { regionOfId } from '../../src/machines/regional-id.ts';
import { removePort } from './addresses.ts';
import type { OpenStackRegion } from './api.ts';
import { changeAll } from './changes.ts';
import { Cloud, type RegionServer, type OpenStackPorts, serversIn } from './cloud.ts';
import { ServerCreator, failedCreate, MAX_PENDING_SERVERS } from './create.ts';
import { machineOf, PORT } from './machine.ts';
import { findExternal, findNetwork, ownFloatingIps } from './network.ts';
import { findImage, flavorsOf } from './nova-resources.ts';
import { hasFloatingIps, type OpenStackOptions } from './options.ts';
import { powerChange, removal, resizeChange } from './power.ts';
import { removeCluster } from './remove.ts';
import { RULE_LIMITS } from './rules.ts';
import { clusterTag, isGenerationTag, MANAGED_TAG, orderTag } from './tags.ts';
import { firstAnswer } from '../../src/provision/outages.ts';
import { regionalTypes } from '../../src/provision/regional-types.ts';
import { GENERATION_TAG } from '../../src/machines/generation.ts';

/** How long the last servers requested by a crashed run may remain unlisted. */
const LAG_MS = 3_000;

/** Creates the driver. Makes no API calls until a method is called. */
export function createDriver(options: OpenStackOptions, ports: OpenStackPorts = {}): Driver {
  return new OpenStackDriver(new Cloud(options, ports));
}

class OpenStackDriver implements Driver {
  readonly name = 'openstack';
  readonly abilities = { userData: true, resize: true, pause: true, destroys: true, givesAddress: 'region' } as const;
  readonly #cloud: Cloud;
  readonly #options: OpenStackOptions;

  constructor(cloud: Cloud) {
    this.#cloud = cloud;
    this.#options = cloud.options;
  }

  async validate(
    signal: AbortSignal,
    image = this.#options.image,
    regions: readonly string[] = [this.#cloud.access.region],
  ): Promise<Problem[]> {
    const { login, problems: accessProblems } = this.#cloud.access;
    const problems: Problem[] = [...accessProblems];
    if (this.#options.firewall) problems.push(...firewallProblems(this.#options, RULE_LIMITS));
    if (login === null || accessProblems.length > 0) return problems;
    await requireApiReachable('OpenStack', login.authUrl, process.env, signal);
    for (const [key, check] of this.#checks(image, regions, signal)) {
      try {
        await check();
      } catch (error) {
        if (!isBeltError(error) || error.code === 'interrupted' || ERROR_CODES[error.code].retryable) throw error;
        const isConfigError = error.code === 'config';
        problems.push(problemOf(error, () => (isConfigError ? key : null)));
        // Further checks are pointless if the login failed or the service is unreachable.
        if (!isConfigError) break;
      }
    }
    return problems;
  }

  /** The API check for each configuration key. */
  #checks(
    image: string | undefined,
    regions: readonly string[],
    signal: AbortSignal,
  ): (readonly [string, () => Promise<unknown>])[] {
    const inAny = (check: (region: OpenStackRegion) => Promise<unknown>) => () =>
      firstAnswer([this.#cloud.access.region, ...regions], (name) => check(this.#cloud.region(name).failFast()));
    const { network } = this.#options;
    return [
      ['image', () => this.#requireImage(image, regions, signal)],
      ...(network === undefined
        ? []
        : [['network', inAny((region) => findNetwork(region, 'network', network, signal))] as const]),
      ...(network === undefined || hasFloatingIps(this.#options)
        ? [['external_network', inAny((region) => findExternal(region, this.#options, signal))] as const]
        : []),
    ];
  }

  /**
   * Throws `config` if a region lacks the image. Apart from the configured region, an unavailable region fails its own
   * machines later, and an unknown region is reported with the valid ones.
   */
  async #requireImage(image: string | undefined, regions: readonly string[], signal: AbortSignal): Promise<void> {
    const defaultRegion = this.#cloud.access.region;
    if (image === undefined || regions.includes(defaultRegion))
      await firstAnswer([defaultRegion, ...regions], (name) =>
        findImage(this.#cloud.region(name).failFast(), image, signal),
      );
    const others = regions.filter((name) => name !== defaultRegion);
    const { down } = await this.#cloud.queryRegions(others, async (one) => [
      await findImage(one.failFast(), image, signal),
    ]);
    const notFound = [...down.values()].find(({ slip }) => slip !== undefined);
    if (notFound !== undefined) throw notFound;
  }

  types(signal: AbortSignal, regions?: readonly string[]): Promise<MachineType[]> {
    const usual = [this.#cloud.access.region, ...(this.#options.regions ?? this.#options.recorded ?? [])];
    return regionalTypes(usual, (region) => this.#typesIn(region, signal))(signal, regions);
  }

  async #typesIn(region: string, signal: AbortSignal): Promise<MachineType[]> {
    const flavors = await flavorsOf(this.#cloud.region(region).failFast(), signal);
    return flavors
      .toSorted((a, b) => a.ram - b.ram || a.vcpus - b.vcpus || a.disk - b.disk)
      .map(({ name, ram, vcpus }) => {
        const pricePerHour = this.#options.price?.[name] ?? null;
        return { name, memoryMb: ram, vcpus, pricePerHour, regions: null };
      });
  }

  #serversOf({ id }: CreateOrder, regions: ReadonlySet<string>, signal: AbortSignal) {
    return this.#cloud.queryRegions(regions, async (region) =>
      (await serversIn(region, orderTag(id), signal)).map((server) => ({ region, server })),
    );
  }

  async *create(order: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const names = new Set(order.machines.map(({ name }) => name));
    if (order.resumed === true) await this.#cloud.pace.sleep(LAG_MS, signal);
    const regions = new Set(order.machines.map(({ region }) => region));
    const existing = await this.#serversOf(order, regions, signal);
    for (const found of existing.found)
      if (found.server.status !== 'ERROR' && names.delete(found.server.name)) yield this.#machine(found);
    const missing = order.machines.filter(({ name }) => names.has(name));
    const wanted = new Set(missing.map(({ region }) => region).filter((region) => !existing.down.has(region)));
    const prepared = await this.#cloud.queryRegions(wanted, async (region) => {
      const machines = missing.filter((machine) => machine.region === region.name);
      return [await ServerCreator.prepare(region, order, machines, this.#options, signal)];
    });
    const creators = new Map(prepared.found.map((creator) => [creator.region, creator]));
    // A region that is down, or cannot be prepared, fails its own machines.
    for (const { name, region } of missing) {
      const error = existing.down.get(region) ?? prepared.down.get(region);
      if (error !== undefined) yield failedCreate(name, error);
    }
    const ready = missing.filter(({ region }) => creators.has(region));
    yield* fanOut(ready, MAX_PENDING_SERVERS, async (machine) => [
      await (creators.get(machine.region) as ServerCreator).createMachine(machine),
    ]);
    for (const creator of creators.values()) await creator.removeDuplicates();
  }

  async list(
    { cluster, clusterId }: ClusterTag | ClusterName,
    signal: AbortSignal,
    scope?: ListScope,
  ): Promise<Machine[]> {
    const { found, down } = await this.#cloud.listTagged(
      clusterId === null ? MANAGED_TAG : clusterTag(clusterId),
      signal,
      scope,
    );
    const wanted = found.filter(({ server }) => clusterId !== null || server.metadata['belt.cluster'] === cluster);
    const machines = wanted.map((one) => this.#machine(one));
    if (down.size > 0) throw new ListedInPart(machines, down);
    return machines;
  }

  async verifyWrite({ id }: Machine, { clusterId }: ClusterTag, signal: AbortSignal): Promise<void> {
    const path = `/servers/${id.slice(id.lastIndexOf('/') + 1)}/tags/${encodeURIComponent(clusterTag(clusterId))}`;
    await this.#cloud.region(regionOfId(id)).failFast().call('nova', 'PUT', path, {}, signal);
  }

  async tag({ id }: Machine, metadata: Machine['tags'], _cluster: ClusterTag, signal: AbortSignal): Promise<void> {
    const region = this.#cloud.region(regionOfId(id)).failFast();
    const path = `/servers/${id.slice(id.lastIndexOf('/') + 1)}`;

    // The tag of the former generation would hide the server from a search for successors.
    const { tags } = await region.read('nova', `${path}/tags`, v.object({ tags: v.array(v.string()) }), signal);
    for (const tag of GENERATION_TAG in metadata ? tags.filter(isGenerationTag) : [])
      await region.remove('nova', `${path}/tags/${encodeURIComponent(tag)}`, signal);
    await region.call('nova', 'POST', `${path}/metadata`, { body: { metadata } }, signal);
  }

  async power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]> {
    const { outcomes } = await changeAll(this.#cloud, ids, powerChange(action, signal), signal);
    return outcomes;
  }

  async resize(ids: readonly string[], type: string, signal: AbortSignal): Promise<Outcome[]> {
    const { found } = await this.#cloud.queryRegions(ids.map(regionOfId), async (region) => {
      const flavor = (await flavorsOf(region, signal)).find(({ name }) => name === type);
      return flavor === undefined ? [] : [[region.name, flavor.id] as const];
    });
    const { outcomes } = await changeAll(this.#cloud, ids, resizeChange(type, new Map(found), signal), signal);
    return outcomes;
  }

  async destroy(ids: readonly string[], signal: AbortSignal): Promise<Outcome[]> {
    const { outcomes, before } = await changeAll(this.#cloud, ids, removal(signal), signal);
    const removed = outcomes.flatMap(({ name, ok }) => (ok ? (before.get(name) ?? []) : []));
    const clusters = Map.groupBy(
      removed,
      ({ region, server }) => `${region.name} ${server.metadata['belt.cluster-id']}`,
    );
    const clear = (members: readonly RegionServer[]): Promise<void> =>
      removeLeftovers(members, { areFew: this.#cloud.areFew(ids, members[0]?.region.name ?? '') }, signal);
    return clearedUp(outcomes, () => eachOf([...clusters.values()], clear, 1));
  }

  #machine({ region, server }: RegionServer): Machine {
    return machineOf(server, region.name, this.#options.ssh_user);
  }
}

/** Confirms with a second list, because one wrongly empty list would delete the remaining servers' addresses. */
async function isEmptied(region: OpenStackRegion, clusterId: string, signal: AbortSignal): Promise<boolean> {
  const isEmpty = async (): Promise<boolean> => (await serversIn(region, clusterTag(clusterId), signal)).length === 0;
  if (!(await isEmpty())) return false;
  await region.ports.pace.sleep(LAG_MS, signal);
  return isEmpty();
}

/**
 * Removes ports and floating IPs of servers of one region and cluster, and after the last server everything else that
 * the cluster has there.
 */
async function removeLeftovers(
  removed: readonly RegionServer[],
  { areFew }: { readonly areFew: boolean },
  signal: AbortSignal,
): Promise<void> {
  const [{ region, server }] = removed as readonly [RegionServer];
  const clusterId = server.metadata['belt.cluster-id'];
  if (clusterId === undefined) return;
  if (!areFew && (await isEmptied(region, clusterId, signal))) return removeCluster(region, clusterId, signal);

  const all = areFew ? null : await ownFloatingIps(region, clusterId, signal);
  const ports = removed.flatMap((one) => one.server.metadata[PORT] ?? []);
  await eachOf(ports, async (port) => {
    const floating = all ?? (await ownFloatingIps(region, clusterId, signal, { port_id: port }));
    await removePort(region, port, floating, signal);
  });
}
