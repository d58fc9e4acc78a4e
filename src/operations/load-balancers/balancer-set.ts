/** A cluster's load balancers for the length of one operation: reads them, and changes their members. */
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { awaitedBeforeLeaving, notServing } from '../../planning/load-balancers/maintenance.ts';
import { type Balancer, type BalancerKey, isSameBalancer } from '../../planning/load-balancers/model.ts';
import { type Candidate, eligibleNodes, memberChanges } from '../../planning/load-balancers/plan.ts';
import type { Outage } from '../../planning/machines/fleet.ts';
import type { LoadBalancers } from '../../provision/load-balancers.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';
import { driversOf, requireBalancers, type StoredBalancers } from './declared.ts';
import { listInRegions } from './list-in-regions.ts';
import { isProviderError, queryProvider, spansProviders } from '../../workspace/provider-outage.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';

export interface FoundBalancer extends Balancer {
  readonly driver: string;
  readonly cloud: LoadBalancers;
}

export interface MemberWaits {
  /** The limit for each wait, ms. */
  readonly timeoutMs: number;
  /** Remove members even if no other member is healthy. */
  readonly force: boolean;
  readonly progress: (note: string) => void;
}

export interface BalancerPorts {
  readonly ws: WorkspaceView;
  /** Null before the swarm exists. */
  readonly swarm: Pick<Swarm, 'cluster'> | null;
  /** Returns the current state, for a caller that holds the cluster's lock. */
  readonly cluster?: () => ClusterView;
}

/** The interval between health readings, ms. */
const POLL_MS = 2_000;

export class BalancerSet {
  readonly ws: WorkspaceView;
  readonly stored: StoredBalancers;
  /** The declared regions whose balancers are missing from the lists. */
  readonly down: Outage[] = [];
  /** The drivers whose lists were incomplete. */
  readonly partial = new Set<string>();
  readonly #ports: BalancerPorts;
  readonly #clouds = new Map<string, LoadBalancers>();

  constructor(ports: BalancerPorts, stored: StoredBalancers) {
    this.ws = ports.ws;
    this.stored = stored;
    this.#ports = ports;
  }

  get cluster(): ClusterView {
    return this.#ports.cluster?.() ?? this.ws.cluster();
  }

  /** Throws `config` if the driver has no load balancers. */
  async cloud(driver: string): Promise<LoadBalancers> {
    const cloud = this.#clouds.get(driver) ?? (await requireBalancers(this.ws, driver));
    this.#clouds.set(driver, cloud);
    return cloud;
  }

  /** With `names`, asks only the providers of those machines, so that another provider's outage has no effect. */
  async list(names?: readonly string[]): Promise<FoundBalancer[]> {
    const { machines } = this.cluster.state;
    const isAsked = (driver: string): boolean =>
      names?.some((name) => (machines[name]?.driver ?? driver) === driver) ?? true;
    const found: FoundBalancer[] = [];
    for (const driver of driversOf(this.stored).filter(isAsked))
      found.push(...(await this.#listOn(driver, this.ws.signal)));
    return found;
  }

  /** As {@link list}. For groups on several providers, returns the errors by driver instead of throwing the first. */
  async listAvailable(): Promise<{ readonly existing: FoundBalancer[]; readonly failures: Map<string, BeltError> }> {
    const failures = new Map<string, BeltError>();
    if (!spansProviders(this.ws)) return { existing: await this.list(), failures };
    const existing: FoundBalancer[] = [];
    for (const driver of driversOf(this.stored))
      try {
        existing.push(...(await queryProvider(this.ws, driver, (signal) => this.#listOn(driver, signal))));
      } catch (error) {
        if (!isProviderError(error) || this.ws.signal.aborted) throw error;
        failures.set(driver, error);
      }
    return { existing, failures };
  }

  async #listOn(driver: string, signal: AbortSignal): Promise<FoundBalancer[]> {
    const cloud = await this.cloud(driver);
    const regions = Object.values(this.stored.declared).flatMap((one) => (one.driver === driver ? one.regions : []));
    const { found, down, warning } = await listInRegions(cloud, this.cluster.tag, regions, signal);

    for (const [region, error] of down) this.down.push({ driver, region, error });
    if (warning !== null && !this.partial.has(driver)) {
      this.partial.add(driver);
      this.ws.tell('load_balancer_problem', warning);
    }
    return found.map((one) => ({ ...one, driver, cloud }));
  }

  /** The swarm's nodes that have a machine. */
  async nodes(): Promise<Candidate[]> {
    const { nodes = [] } = (await this.#ports.swarm?.cluster('cluster.nodes', {})) ?? {};
    const { machines } = this.cluster.state;
    return nodes.flatMap(({ name, status, availability }) => {
      const machine = machines[name];
      if (machine === undefined) return [];
      const { id: machineId, region } = machine;
      return [{ name, machineId, region, isReady: mayAnswer({ status }), isDrained: availability === 'drain' }];
    });
  }

  /** The nodes that belong in the balancer. */
  eligible({ name, region }: BalancerKey, nodes: readonly Candidate[]): Candidate[] {
    const declared = this.stored.declared[name];
    return declared === undefined ? [] : eligibleNodes(declared, region, nodes);
  }

  idsOf(names: readonly string[]): string[] {
    const { machines } = this.cluster.state;
    return names.flatMap((name) => machines[name]?.id ?? []);
  }

  machinesOf(ids: readonly string[]): Machine[] {
    const wanted = new Set(ids);
    return Object.values(this.cluster.state.machines).filter(({ id }) => wanted.has(id));
  }

  /** Adds the eligible nodes that are missing, limited to `names` if given. Returns whether there were any. */
  async addMissing(balancer: FoundBalancer, nodes: readonly Candidate[], names?: readonly string[]): Promise<boolean> {
    const eligible = this.eligible(balancer, nodes).filter(({ name }) => names?.includes(name) ?? true);
    const { add } = memberChanges(balancer.members, eligible);
    if (add.length === 0) return false;
    this.ws.tell('load_balancer', `Adding ${this.#describe(add)} to ${describeBalancer(balancer)}`);
    await balancer.cloud.addMembers(this.cluster.tag, balancer, this.machinesOf(add), this.ws.signal);
    return true;
  }

  /** Removes members once the others can take their traffic. Throws `timeout` if they do not become healthy. */
  async removeMembers(balancer: FoundBalancer, ids: readonly string[], waits: MemberWaits): Promise<void> {
    const leaving = ids.filter((id) => balancer.members.has(id));
    if (leaving.length === 0) return;
    if (!waits.force) await this.#await(balancer, (members) => awaitedBeforeLeaving(members, leaving), waits);
    const isLast = leaving.length === balancer.members.size && notServing(balancer.members, leaving).length === 0;
    if (isLast) this.ws.tell('load_balancer_problem', `No member is left in ${describeBalancer(balancer)}`);
    this.ws.tell('load_balancer', `Removing ${this.#describe(leaving)} from ${describeBalancer(balancer)}`);
    await balancer.cloud.removeMembers(this.cluster.tag, balancer, leaving, this.ws.signal);
  }

  /** Throws `timeout` unless the members pass the balancer's health check. `check` can end the wait by throwing. */
  awaitHealthy(
    balancer: FoundBalancer,
    ids: readonly string[],
    waits: MemberWaits,
    check?: () => Promise<void>,
  ): Promise<void> {
    return this.#await(balancer, (members) => notServing(members, ids), waits, check);
  }

  /** Reads the balancer again. One that was deleted meanwhile has no members. */
  async refresh(balancer: FoundBalancer): Promise<FoundBalancer> {
    const all = await balancer.cloud.list(this.cluster.tag, this.ws.signal, balancer.region);
    return { ...balancer, ...(all.find((one) => isSameBalancer(one, balancer)) ?? { members: new Map() }) };
  }

  async #await(
    balancer: FoundBalancer,
    awaited: (members: Balancer['members']) => readonly string[],
    { timeoutMs, progress }: MemberWaits,
    check?: () => Promise<void>,
  ): Promise<void> {
    let pending = awaited(balancer.members);
    if (pending.length === 0) return;
    const subject = (): string =>
      `${this.#describe(pending)} to pass the health check of ${describeBalancer(balancer)}`;
    const poll = async (): Promise<true | null> => {
      progress(`waiting for ${subject()}`);
      await check?.();
      pending = awaited((await this.refresh(balancer)).members);
      return pending.length === 0 || null;
    };
    if ((await lookFor(poll, { forMs: timeoutMs, everyMs: POLL_MS }, this.ws.signal)) === null)
      throw new BeltError('timeout', `Timed out waiting for ${subject()}`, { hint: cmd`belt lb ls` });
  }

  #describe(ids: readonly string[]): string {
    const names = this.machinesOf(ids).map(({ name }) => name);
    return names.length === 0 ? 'former nodes' : compressNames(names);
  }
}

export const describeBalancer = ({ name, region }: BalancerKey): string => `load balancer ${name} in ${region}`;
