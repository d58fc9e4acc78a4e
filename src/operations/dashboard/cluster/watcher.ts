/**
 * Polls the cluster while a page is open. All pages share one watcher.
 *
 * Load is read from 200 nodes at a time, so one pass over 5,000 takes about two minutes. Volume sizes come from the
 * nodes' reports, and can be 30 minutes old. The checks of `belt doctor` run only on clusters of up to 500 machines.
 * Polling stops a few minutes after the page is closed.
 */
import { systemClock } from '../../../concurrency/clock.ts';
import { Waiters } from '../../../concurrency/waiters.ts';
import { listNodes, type NodeList } from '../../../swarm/client/nodes.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { BackupView, BalancerView, DomainView, Freshness, ReleaseView, SourceName, VolumeView } from '../model.ts';
import type { ClusterAccess, Inventory } from './access.ts';
import type { Prices } from './prices.ts';
import {
  type Checks,
  type Groups,
  type Journal,
  type Managers,
  readChecks,
  readGroups,
  readJournal,
  readHostnames,
  readManagers,
  readSchedule,
  readServices,
  type Schedule,
  type Service,
} from './read-swarm.ts';
import { Source } from './source.ts';
import { Usage } from './usage.ts';
import { readStacks } from './releases.ts';
import { readDomains } from './resources.ts';
import { isAgentDown } from '../../../planning/nodes/liveness.ts';
import { failureIn, isBeltError, NO_SWARM } from '../../../errors.ts';
import { hasQuorum } from '../../../planning/swarm/survey.ts';
import type { Outage } from '../../recovery/recover/explain-outage.ts';
import type { Examination } from './doctor.ts';

interface Values {
  readonly machines: Inventory;
  readonly managers: Managers;
  readonly nodes: NodeList;
  readonly services: readonly Service[];
  readonly usage: Usage;
  readonly journal: Journal;
  readonly groups: Groups;
  readonly releases: readonly ReleaseView[];
  readonly volumes: readonly VolumeView[];
  readonly schedule: Schedule;
  readonly backups: readonly BackupView[];
  readonly balancers: readonly BalancerView[];
  readonly domains: readonly DomainView[];
  /** By Docker's node ID. */
  readonly hostnames: ReadonlyMap<string, string>;
  readonly checks: Checks;
  /** Null while the managers have quorum. */
  readonly outage: Outage | null;
  readonly doctor: Examination;
  readonly prices: Prices;
}

/** The last result of each source, or null before its first. */
export type Observed = { readonly [Name in SourceName]: Values[Name] | null };
export type Sources = { readonly [Name in SourceName]: Source<Values[Name]> };

/** Polling stops this long after the last request. Browsers wake a background tab about once a minute. */
const IDLE_MS = 150_000;
const MINUTE_MS = 60_000;
/** The shortest time between two runs of `belt doctor`, which calls the clouds. */
const DOCTOR_GAP_MS = 30_000;

export class Watcher {
  readonly sources: Sources;
  readonly usage = new Usage();
  readonly #signal: AbortSignal;
  readonly #visitors = new Waiters(systemClock);
  #visitedAt = Date.now();
  #clusterId: string | undefined;
  /** What the dependent sources last saw, by trigger. */
  readonly #seen = new Map<string, unknown>();

  constructor(access: ClusterAccess, signal: AbortSignal) {
    this.#signal = signal;
    this.sources = this.#createSources(access, signal);
  }

  /** Starts polling. `onResult` is called after each read. */
  start(onResult: () => void): void {
    const whenWatched = async (): Promise<void> => {
      while (!this.#signal.aborted && Date.now() - this.#visitedAt > IDLE_MS) await this.#visitors.wait(IDLE_MS);
    };
    this.#signal.addEventListener('abort', () => this.#visitors.wake(), { once: true });
    for (const source of Object.values(this.sources))
      void source.run(this.#signal, whenWatched, () => {
        this.#clusterId ??= this.sources.machines.value?.id;
        this.#refreshDependents();
        onResult();
      });
  }

  /** Records that a page is open. */
  visit(): void {
    this.#visitedAt = Date.now();
    this.#visitors.wake();
  }

  get observed(): Observed {
    return Object.fromEntries(Object.entries(this.sources).map(([name, { value }]) => [name, value])) as Observed;
  }

  /** False until a node with an engine has been seen. */
  get hasEngines(): boolean {
    const { managers, nodes } = this.sources;
    return managers.value?.status?.engines != null || !!nodes.value?.nodes.some(({ engine }) => engine === 'docker');
  }

  /** Whether the sources hold results of a cluster or swarm that no longer exists. */
  get isObsolete(): boolean {
    const { machines, managers, nodes } = this.sources;
    if (machines.value?.id !== this.#clusterId) return true;
    return managers.value?.survey.voters.length === 0 && nodes.value !== null && nodes.error?.reason === NO_SWARM;
  }

  get #hasLostQuorum(): boolean {
    const managers = this.sources.managers.value;
    return managers?.error != null && managers.survey.voters.length > 0 && !hasQuorum(managers.survey);
  }

  freshness(now: number): Record<SourceName, Freshness> {
    const entries = Object.entries(this.sources).map(([name, source]) => [name, source.freshness(now)]);
    const all = Object.fromEntries(entries) as Record<SourceName, Freshness>;
    const old = this.sources.nodes.value?.stale;
    if (old == null) return all;

    const stale = old.error.message;
    const volumes = all.volumes.stale === null ? { ...all.volumes, stale, isLastKnown: true } : all.volumes;
    return { ...all, volumes, nodes: { at: old.asOf === null ? null : Date.parse(old.asOf), stale } };
  }

  #createSources(access: ClusterAccess, signal: AbortSignal): Sources {
    /** A read through the managers. It looks for the leader first, because the last one may be gone. */
    const viaManagers = <T>(read: (swarm: Swarm, previous: T | null) => Promise<T>) => {
      const session = access.session(signal);
      return (previous: T | null): Promise<T> =>
        session((swarm) => {
          swarm.forgetSurvey();
          return read(swarm, previous);
        });
    };
    const viaEngines = <T>(read: (swarm: Swarm, previous: readonly T[] | null) => Promise<T[]>) =>
      viaManagers<readonly T[]>(async (swarm, previous) =>
        (await this.#findEngines(swarm)) ? read(swarm, previous) : [],
      );
    const managers = (): Managers | null => this.sources.managers.value;
    // Without quorum, `belt doctor` locks the cluster's files to look for the managers, which could delay a recovery.
    const examine = viaManagers<Examination>(async (swarm) => {
      await swarm.cluster('cluster.status', {});
      await swarm.learnRevoked();
      return access.doctor();
    });
    const direct = access.session(signal);
    const readUsage = async (): Promise<Usage> => {
      await direct((swarm) => {
        // A census also reloads the pinned keys and revocations. The load does not wait for the managers.
        swarm.recount().catch(() => undefined);
        swarm.followWorkers(this.sources.nodes.value?.nodes ?? []);
        return this.usage.read(swarm, this.#namesToSample());
      });
      return this.usage;
    };
    return {
      machines: new Source({ everyMs: 2_000, read: () => access.inventory() }),
      managers: new Source({ everyMs: 1_000, isUrgent: true, read: viaManagers(readManagers) }),
      nodes: new Source({ everyMs: 2_000, read: viaManagers(listNodes) }),
      services: new Source({
        everyMs: 2_000,
        read: viaEngines<Service>(async (swarm, last) => {
          const { engines } = managers()?.status ?? (await swarm.cluster('cluster.status', {}));
          return readServices(swarm, signal, engines?.down, last, this.sources.nodes.value?.nodes ?? []);
        }),
      }),
      usage: new Source({ everyMs: 5_000, isUrgent: true, slowMs: 30_000, read: readUsage }),
      journal: new Source({
        everyMs: 3_000,
        read: viaManagers<Journal>((swarm, last) => readJournal(access.workspace, swarm, last)),
        failureOf: ({ failure }) => failure,
      }),
      groups: new Source({ everyMs: 5_000, read: viaManagers(readGroups) }),
      releases: new Source({ everyMs: 10_000, read: viaEngines((swarm) => readStacks(swarm, signal)) }),
      volumes: new Source({
        everyMs: 15_000,
        slowMs: 30_000,
        read: viaEngines<VolumeView>((swarm, last) => access.volumes(swarm, last)),
      }),
      schedule: new Source({ everyMs: 10_000, read: viaManagers(readSchedule), failureOf: ({ failure }) => failure }),
      backups: new Source({
        everyMs: 10 * MINUTE_MS,
        slowMs: 2 * MINUTE_MS,
        read: viaManagers(async (swarm) => {
          const schedule = this.sources.schedule.value ?? (await readSchedule(swarm).catch(failureIn));
          return access.backups(isBeltError(schedule) ? schedule : schedule.state);
        }),
      }),
      balancers: new Source({ everyMs: MINUTE_MS, slowMs: MINUTE_MS, read: () => access.balancers() }),
      domains: new Source({ everyMs: 10_000, read: viaEngines(readDomains) }),
      hostnames: new Source({
        everyMs: 5 * MINUTE_MS,
        // belt names the hosts that it creates after their machines.
        read: viaManagers<ReadonlyMap<string, string>>(async (swarm) => {
          const hasOwnHosts = Object.values(access.inventory().machines).some(({ driver }) => driver === 'generic');
          return hasOwnHosts && (await this.#findEngines(swarm)) ? readHostnames(swarm, signal) : new Map();
        }),
      }),
      checks: new Source({
        everyMs: 10_000,
        read: viaManagers<Checks>((swarm, last) => readChecks(access.workspace, swarm, last)),
      }),
      outage: new Source({
        everyMs: 15_000,
        slowMs: 15_000,
        isUrgent: true,
        read: async (last) => (this.#hasLostQuorum ? ((await access.outage()) ?? last) : null),
      }),
      doctor: new Source({ everyMs: 5 * MINUTE_MS, slowMs: 2 * MINUTE_MS, read: examine }),
      prices: new Source({ everyMs: 30 * MINUTE_MS, slowMs: 2 * MINUTE_MS, read: () => access.prices() }),
    };
  }

  /** Like `hasEngines`, but asks if the other sources do not know yet. */
  async #findEngines(swarm: Swarm): Promise<boolean> {
    const nodes = (this.sources.nodes.value ?? (await listNodes(swarm))).nodes;
    return this.hasEngines || nodes.some(({ engine }) => engine === 'docker');
  }

  /** The nodes that may respond. If the managers' list has failed or is overdue, these are the machines. */
  #namesToSample(): string[] {
    const { nodes, machines } = this.sources;
    if (nodes.value !== null) return nodes.value.nodes.flatMap((row) => (isAgentDown(row) ? [] : row.name));
    return nodes.freshness(Date.now()).stale === null ? [] : Object.keys(machines.value?.machines ?? {});
  }

  /** A change that a cheap source sees triggers the expensive reads that it affects. */
  #refreshDependents(): void {
    const { machines, managers, nodes, services, usage, journal, groups, releases, checks, doctor, prices } =
      this.sources;
    const onChange = (trigger: string, value: unknown, sources: readonly { refresh(): void }[]): void => {
      if (this.#seen.has(trigger) && this.#seen.get(trigger) !== value) for (const one of sources) one.refresh();
      this.#seen.set(trigger, value);
    };
    const { status, error } = managers.value ?? {};
    const { schedule, backups, volumes, outage } = this.sources;
    onChange('quorum', error === null, [nodes, services, journal, groups, releases, checks, schedule]);
    onChange('outage', this.#hasLostQuorum && managers.value?.survey.reachable.join(), [outage]);
    onChange('workers', JSON.stringify([status?.workers, status?.engines?.down]), [nodes, services]);
    onChange('paused', groups.value?.groups.map(({ paused }) => paused).join(), [checks]);
    onChange('backup', schedule.value && (schedule.value.state?.last?.id ?? ''), [backups, volumes]);
    onChange('engines', this.hasEngines, [services, releases]);
    onChange('sampled', nodes.value !== null || nodes.error !== null, [usage]);
    // The first two sweeps run without pauses, because CPU usage requires two readings of each node.
    if (!this.usage.hasRates) onChange('rounds', this.usage.rounds, [usage]);
    const now = Date.now();
    if (machines.value !== null && now - (doctor.freshness(now).at ?? 0) > DOCTOR_GAP_MS && doctor.error === null)
      onChange('machines', machines.value.machines, [doctor, prices]);
  }
}
