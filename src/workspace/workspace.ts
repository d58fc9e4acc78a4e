/** What an operation runs with: where it stands, the cluster, its drivers, who listens, and the moment to stop. */
import { lostMachines, withoutPresumed } from '../planning/machines/deferred.ts';
import { hideLost } from '../provision/hide-lost.ts';
import type { LostMachine } from '../state/deferred-entry.ts';
import { readDeferredFile } from '../state/deferred-file.ts';
import type { AgentCheck } from '../swarm/client/agent-check.ts';
import type { AgentClientOptions } from '../swarm/client/agent-client.ts';
import { existsSync } from 'node:fs';
import type { Readable } from 'node:stream';

import { DRIVERS, driverBlocks, driverNames, findDriver, pluginOf } from '../../drivers/registry.ts';
import { BeltError } from '../errors.ts';
import {
  clusterExists,
  type ClusterFiles,
  clusterFiles,
  clusterPublicKey,
  type OpenCluster,
  viewCluster,
} from '../state/cluster.ts';
import { clusterClaim, Consents } from '../config/consent.ts';
import { DEFAULT_CLUSTER, findHome, type Home, needOwnHome, readCurrent } from '../state/home.ts';
import { unknownDriver } from '../config/driver-names.ts';
import type { ConfigFile } from '../config/config-file.ts';
import type { ImpliedSettings, Settings } from '../config/settings.ts';
import { StateStore } from '../state/store.ts';
import type { DriverBlock } from '../config/top-level-keys.ts';
import { type ClusterState, emptyState } from '../state/state.ts';
import type { ClusterTag } from '../machines/machine.ts';
import type { Activation, QuotaReader } from '../provision/quota.ts';
import type { Driver, HostAccess } from '../provision/driver.ts';
import { checkedDriver } from '../provision/validate-machine.ts';
import type { Disks } from '../provision/disks.ts';
import type { Firewalls } from '../provision/firewall.ts';
import type { LoadBalancers } from '../provision/load-balancers.ts';
import type { Parts } from '../provision/parts.ts';
import { type RegionList, withRecordedRegions } from '../provision/searched-regions.ts';
import type { SpotPrices } from '../provision/sizes.ts';
import type { Snapshots } from '../provision/snapshots.ts';
import type { Report } from '../machines/progress.ts';
import type { KeyChanges, KeyStore } from './key-store-port.ts';
import { noCluster } from './no-cluster.ts';
import type { SharedLock } from '../state/shared-lock.ts';
import type { Inventory } from './inventory/needs.ts';
import { openWithWait } from './open-with-wait.ts';
import { settingsReader } from './read-settings.ts';
import { type EventCode, EVENTS, type Listener, type Question, type TaskCode } from './listener.ts';
import { Grants, type IrreversibleAct } from '../planning/steps/grants.ts';
import type { ProposalJournal } from './propose.ts';
import { DryRun } from './propose.ts';
import type { Grant } from '../planning/tokens/grant.ts';
import { UnsavedChanges } from './inventory/unsaved.ts';
import type { RemotePorts } from './remote-ports.ts';
import { RecentAnswers } from './inventory/recent.ts';
import { PREFIXED, UPPER_CASE, withCloudNames } from '../provision/cloud-names.ts';
import { fenceBeside, fenceDriver, refuseEarly } from './generation/fence.ts';
import { type Outages, outagesIn } from '../provision/outages.ts';
import { guardDisks, guardDriver, guardSnapshots } from './require-grants.ts';
import type { Machine } from '../machines/machine.ts';
import type { PlannedBackups } from '../planning/recovery/planned-backup.ts';
import type { Defects } from '../planning/recovery/defects.ts';

/** The world outside, given by `main.ts`, and by tests. */
export interface Ports extends RemotePorts {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly now: () => number;
  /** Fires at Ctrl-C and SIGTERM. */
  readonly signal: AbortSignal;
  /** All of stdin as text; rejects with `usage` where it is longer than so many bytes, or a terminal. */
  readonly readStdin?: (bytesMax: number) => Promise<string>;
  /** Stdin as a stream; null if it is a terminal. */
  readonly pipedStdin?: () => Readable | null;
  /** Loads the code of stores. */
  readonly keyStore?: () => Promise<KeyStore<Workspace, WorkspaceView>>;
  /** Drivers in place of the registered ones, for tests. */
  readonly drivers?: Readonly<Record<string, Driver & Partial<Beside>>>;
}

/** A cluster as it was when it was read. */
export interface ClusterView {
  readonly name: string;
  readonly files: ClusterFiles;
  /** False: the cluster `default`, which is not made yet. */
  readonly exists: boolean;
  readonly state: Readonly<ClusterState>;
  readonly tag: ClusterTag;
}

/** A cluster that no other belt changes meanwhile. */
export type LockedCluster = OpenCluster & { readonly tag: ClusterTag };

/** A workspace for what only looks: it can neither lock a cluster nor make one. */
export type WorkspaceView = Omit<Workspace, 'change' | 'establish' | 'with' | 'reopenDrivers'> & {
  with(choice: Choice, surroundings?: Surroundings): WorkspaceView;
};

type Surroundings = Partial<Pick<Ports, 'signal' | 'env' | 'cwd'>> & { readonly listener?: Listener };

/** What may stand beside a driver. */
interface Beside {
  readonly allowances: QuotaReader;
  readonly activation: Activation;
  readonly parts: Parts;
  readonly firewalls: Firewalls;
  readonly loadBalancers: LoadBalancers;
  readonly disks: Disks;
  readonly snapshots: Snapshots;
  readonly spotPrices: SpotPrices;
  readonly regions: RegionList;
}

/** The cluster and cluster file of a command, where a command without flags would use others. */
export interface Selection {
  readonly cluster?: string | undefined;
  readonly file?: string | undefined;
}

/** What a recovery knows about its unreachable machines. `silence-watch.ts` has the design. */
export interface SilenceWatch {
  /** Refreshes the inventory with the clouds' lists. The first call also asks the machines. */
  refresh(ws: WorkspaceView): Promise<Inventory>;
  /** The error to use instead of asking the agent. `record` is the machine that has the name now. */
  failureOf(name: string, record: Machine | undefined): BeltError | undefined;
  /** Waits for the second attempts at the machines that were declared lost. Later steps ask them again. */
  settle(): Promise<void>;
  readonly isSettled: boolean;
  /** Whether `settle()` would wait for an agent that accepts connections without answering. */
  readonly awaitsSlowAgent: boolean;
  /** The machines that have answered after a step treated them as unreachable. */
  readonly lateAnswers: readonly string[];
}

/** What stands above the configuration for one line or program. */
export interface Choice {
  readonly cluster?: string | undefined;
  readonly driver?: string | undefined;
  /** A cluster file, whose keys stand above the cluster's own until they are written there. */
  readonly declared?: ConfigFile | undefined;
  /** The cluster file's values apply even if the cluster has replaced them since. */
  readonly revert?: boolean | undefined;
  /** The drivers of the groups, if any group selects its own. They are searched even if they have no known machine. */
  readonly drivers?: readonly string[] | undefined;
  /** The drivers also list the machines that were declared lost. */
  readonly listsLost?: boolean | undefined;
  /** Machines that count as lost although they are still recorded, while their replacements are ordered. */
  readonly presumedLost?: readonly LostMachine[] | undefined;
  /** What the groups imply for settings that the configuration leaves open. */
  readonly implied?: ImpliedSettings | undefined;
  /** A project to use instead of the one that the working directory is in. */
  readonly home?: Home | undefined;
  /** Set if the command runs with a deploy token, which has no SSH key, no cloud and few of the agents' calls. */
  readonly grant?: Grant | undefined;
  /** Operations end before their first change (propose.ts). They take no lock or lease, and run no hook. */
  readonly dryRun?: boolean | undefined;
  /** Journals the command before its first change. */
  readonly journal?: ProposalJournal | undefined;
  /** The operator's consent to break the data rules (planning/volumes/rules.ts). */
  readonly allowDataLoss?: boolean | undefined;
  /** Consent to restore files that were saved without a pause (planning/volumes/consistency.ts). */
  readonly acceptUnpaused?: boolean | undefined;
  /** Consent to stop or destroy managers that the quorum requires. */
  readonly allowQuorumLoss?: boolean | undefined;
  /** Consent to close the firewalls to this computer. */
  readonly allowLockout?: boolean | undefined;
  /** The cluster's lease is held already by the maker of this workspace. */
  readonly leased?: boolean | undefined;
  /** Shared by all workspaces of a command. */
  readonly unsaved?: UnsavedChanges | undefined;
  readonly recent?: RecentAnswers | undefined;
  readonly grants?: Grants | undefined;
  /** Set if parts of the command change the cluster concurrently. */
  readonly sharedLock?: SharedLock | undefined;
  /** Shares {@link SwarmAccess.prepared} between the rounds of a command. */
  readonly prepared?: Map<string, boolean> | undefined;
  /** Shares connections to managers and their answers between the steps of a command. */
  readonly link?: AgentClientOptions['link'];
  /** Looks for agents below the minimum version when the command first uses the swarm. */
  readonly agentCheck?: AgentCheck | undefined;
  /** Spares the steps of a recovery their own waits for machines that are presumed lost. */
  readonly silence?: SilenceWatch | undefined;
  /** Set during a recovery, whose machines join drained if they have a defect. */
  readonly defects?: Defects | undefined;
  /** The machines whose agents have not accepted the command's last connection. */
  readonly unreachedAgents?: Set<string> | undefined;
  /** The backups that the plan of a recovery has named, which its restores use. */
  readonly plannedBackups?: PlannedBackups | undefined;
  /** Authorizes the cluster's key on a host, and returns true, if the confirmed plan says so. */
  readonly authorize?: ((machine: Machine) => Promise<boolean>) | undefined;
  /** The UIDs of the machines whose hosts a confirmed plan has named as recreated. */
  readonly recreated?: ReadonlySet<string> | undefined;
  /** Saves new keys outside the folder before anything uses them. Set during the rotations of a restore. */
  readonly saveKeys?: ((changes: KeyChanges) => Promise<void>) | undefined;
  /** Shares the changes so far with other operators. Set while the lease is held. */
  readonly share?: ((only?: 'machines') => Promise<void>) | undefined;
  /** The words after `belt` as they were typed, for messages that put one right; none in a program. */
  readonly typed?: readonly string[] | undefined;
  /** Is called when a cluster file is read, so that suggested commands can select the same cluster and file. */
  readonly onSelect?: ((selection: Selection) => void) | undefined;
}

export class Workspace {
  readonly ports: Ports;
  readonly listener: Listener;
  readonly choice: Choice;
  /** The command line without secrets, for locks and messages: the command's own path. */
  readonly command: string;
  /** What this user has said about configuration files. */
  readonly consents: Consents;
  readonly unsaved: UnsavedChanges;
  readonly recent: RecentAnswers;
  /** The irreversible acts that this command may perform. */
  readonly grants: Grants;
  #home: Home | undefined;
  readonly #settings = settingsReader(this, () => this.#drivers.clear());
  readonly #drivers = new Map<string, Promise<Driver>>();

  constructor(ports: Ports, listener: Listener, choice: Choice, command: string, consents = new Consents(ports.env)) {
    this.ports = ports;
    this.listener = listener;
    this.unsaved = choice.unsaved ?? new UnsavedChanges();
    this.recent = choice.recent ?? new RecentAnswers();
    this.grants = choice.grants ?? new Grants();
    this.choice = { ...choice, unsaved: this.unsaved, recent: this.recent, grants: this.grants };
    this.command = command;
    this.consents = consents;
    if (choice.driver !== undefined && findDriver(choice.driver, ports.env) === undefined)
      throw unknownDriver(choice.driver, driverNames(ports.env));
  }

  /** A workspace for the same command with further choices, and with another signal, environment or listener. */
  with(choice: Choice, { listener = this.listener, ...ports }: Surroundings = {}): Workspace {
    return new Workspace(
      { ...this.ports, ...ports },
      listener,
      { ...this.choice, ...choice },
      this.command,
      this.consents,
    );
  }

  /** Reports a note or warning to the listener. */
  tell(code: EventCode, message: string): void {
    this.listener.tell({ code, level: EVENTS[code], message });
  }

  /** Asks whether to continue, unless the grants cover it, and grants `acts`. Throws `protected` if it is declined. */
  async ask(question: Question, acts: readonly IrreversibleAct[] = []): Promise<void> {
    if (!this.isGranted(question, acts)) await this.prompt(question);
    this.grants.add(acts, 'confirmed');
  }

  /** A question that `--yes` does not answer is never granted in advance. */
  isGranted({ code, instead }: Question, acts: readonly IrreversibleAct[]): boolean {
    return instead === undefined && this.grants.covers(code, acts);
  }

  /** Asks the operator. Throws `protected` if the question is declined. */
  async prompt(question: Question): Promise<void> {
    // These commands change the swarm before they reach the cloud, where the fence would stop them.
    if (question.code === 'destroy' || question.code === 'apply') await refuseEarly(this);
    if (!(await this.listener.ask(question)))
      throw new BeltError('protected', `Not confirmed: ${question.message}`, {
        hint: question.instead === undefined ? undefined : [{ shell: question.instead }],
      });
  }

  /** Runs what takes time, with the listener told how far it is. */
  during<T>(code: TaskCode, title: string, total: number | null, act: (report: Report) => Promise<T>): Promise<T> {
    const task = { code, title, total };
    if (this.choice.dryRun !== true) return this.listener.during(task, act);
    // The end of a dry run must not be shown as a failed task.
    const endsWell = (error: unknown): DryRun | Promise<never> =>
      error instanceof DryRun ? error : Promise.reject(error);
    return this.listener
      .during(task, (report) => act(report).catch(endsWell))
      .then((result) => (result instanceof DryRun ? Promise.reject(result) : result));
  }

  get signal(): AbortSignal {
    return this.ports.signal;
  }

  /** Throws `refused` where the project or its configuration is another user's. */
  get home(): Home {
    if (this.#home === undefined) {
      const home = this.choice.home ?? findHome(this.ports.cwd);
      needOwnHome(home);
      this.#home = home;
    }
    return this.#home;
  }

  /** The name of the cluster this line is about: `--cluster`, `BELT_CLUSTER`, else the current one. */
  get clusterName(): string {
    return this.choice.cluster ?? (this.ports.env['BELT_CLUSTER'] || readCurrent(this.home).cluster);
  }

  /**
   * The cluster as it is now: by the `store` of one that is locked, else as it lies there. Throws `unknown_cluster`,
   * `state_damaged`, `state_newer`; only `default` need not exist.
   */
  cluster(store?: Pick<StateStore, 'state'>): ClusterView {
    const name = this.clusterName;
    const files = clusterFiles(this.home, name);
    const exists = clusterExists(this.home, name) || name !== DEFAULT_CLUSTER;
    const stored =
      store?.state ??
      (exists ? this.unsaved.over(files.folder, viewCluster(this.home, name)) : emptyState(name, '', ''));
    const state = withoutPresumed(stored, this.choice.presumedLost);
    return { name, files, exists, state, tag: { cluster: name, clusterId: state.cluster.id } };
  }

  /** As {@link change}, for a first line in a folder: `default` is made where it is missing. */
  async establish<T>(act: (cluster: LockedCluster) => Promise<T>): Promise<T> {
    const name = this.clusterName;
    if (!clusterExists(this.home, name) && name === DEFAULT_CLUSTER) {
      const { firstCluster } = await import('./new-cluster.ts');
      await firstCluster(this.home, name, this.command, this.ports);

      const { otherClusterWarning } = await import('./declared-name.ts');
      const isSelected = this.choice.cluster !== undefined || Boolean(this.ports.env['BELT_CLUSTER']);
      const warning = isSelected ? null : otherClusterWarning(this.home, this.ports.cwd);
      if (warning !== null) this.tell('file_ignored', warning);
    }
    return this.change(act);
  }

  /**
   * Runs `act` with the cluster locked for changes, by {@link openWithWait}. Throws `locked`, `unknown_cluster`. A dry
   * run takes no lock and changes a copy, so it works while another command runs.
   */
  async change<T>(act: (cluster: LockedCluster) => Promise<T>): Promise<T> {
    const name = this.clusterName;
    const { exists, files } = this.cluster();
    if (!exists) throw noCluster({ name, files });
    if (this.choice.dryRun === true) return act(this.#unlockedCopy());

    this.recent.clear();
    const lock = (): Promise<OpenCluster> => openWithWait(this.home, name, this.command, this.ports);
    const open = await (this.choice.sharedLock?.acquire(lock) ?? lock());
    try {
      this.#tellOrigin(name, open.files);
      const result = await act({ ...open, tag: { cluster: name, clusterId: open.store.state.cluster.id } });
      await open.store.flush();
      this.unsaved.clear(files.folder);
      return result;
    } finally {
      // Written while the lock is ours. A failure to write must not hide the error that led here.
      await open.store.flush().catch(() => undefined);
      open.close();
    }
  }

  #unlockedCopy(): LockedCluster {
    const { files, state, tag } = this.cluster();
    const store = new StateStore(files.state, structuredClone(state), () => Promise.resolve());
    return { files, store, tag, close: () => undefined };
  }

  /** Says once that a cluster came from elsewhere, as a folder of a repository may. */
  #tellOrigin(name: string, files: ClusterFiles): void {
    if (!this.consents.isPersistent || !existsSync(files.sshPublicKey)) return;
    const open = this.consents.unrecorded([clusterClaim(name, clusterPublicKey(files))]);
    for (const { place, does } of open) this.tell('foreign_cluster', `Cluster ${place} ${does}`);
    this.consents.add(open);
  }

  /** The configuration in force. Throws `config` with every mistake at once. */
  settings(): Promise<Settings> {
    return this.#settings();
  }

  blocks(): Promise<readonly DriverBlock[]> {
    return driverBlocks(this.ports.env);
  }

  /** A driver with its options checked; the configured one where no name is given. Throws `config`. */
  async driver(name?: string): Promise<Driver> {
    const settings = await this.settings();
    const wanted = name ?? settings.driver;
    const known = this.#drivers.get(wanted);
    if (known !== undefined) return known;
    const machines = { lost: () => this.#lost(), recorded: () => this.cluster().state.machines };
    const made = this.#makeDriver(wanted, settings).then((one) =>
      guardDriver(this, this.choice.listsLost ? one : hideLost(one, machines)),
    );
    this.#drivers.set(wanted, made);
    return made;
  }

  /** Call after the machine records have changed. A driver searches the hosts and regions recorded when it opened. */
  reopenDrivers(): void {
    this.#drivers.clear();
  }

  /** The drivers of these names, each once. */
  async drivers(names: Iterable<string>): Promise<Driver[]> {
    const drivers: Driver[] = [];
    for (const name of new Set(names)) drivers.push(await this.driver(name));
    return drivers;
  }

  #lost(): LostMachine[] {
    const declared = lostMachines(readDeferredFile(clusterFiles(this.home, this.clusterName).folder));
    return [...declared, ...(this.choice.presumedLost ?? [])];
  }

  async #makeDriver(name: string, settings: Settings): Promise<Driver> {
    const given = this.ports.drivers?.[name];
    if (given !== undefined) return fenceDriver(this, checkedDriver(given));
    const registered = findDriver(name, this.ports.env);
    if (registered === undefined) throw unknownDriver(name, driverNames(this.ports.env));
    const options = await this.#allowedOptions(name, settings);
    const access: HostAccess = {
      env: this.ports.env,
      wayTo: async (machine) => (await (await import('./access/routes.ts')).routesOf(this)).toHost(machine),
      hasLogin: async (endpoint) => (await import('../ssh/logins.ts')).hasLogin(endpoint),
      currentMachines: () => this.cluster().state.machines,
    };
    const driver = await registered.create(options as never, access);
    // No controller can list the hosts that another computer has claimed.
    if (name === 'generic') return checkedDriver(driver);

    const aliases = pluginOf(name, this.ports.env) === null ? UPPER_CASE : PREFIXED;
    return fenceDriver(this, checkedDriver(withCloudNames(driver, aliases)));
  }

  /**
   * What stands beside the driver of this name, such as its `parts`; null where it has nothing of the kind. Throws
   * `config`.
   */
  async beside<K extends keyof Beside>(name: string, kind: K): Promise<Beside[K] | null> {
    const part = await this.#makeBeside(name, kind);
    if (part !== null && kind === 'disks') return guardDisks(this, name, part as Disks) as Beside[K];
    if (part !== null && kind === 'snapshots') return guardSnapshots(this, part as Snapshots) as Beside[K];
    return part;
  }

  async #makeBeside<K extends keyof Beside>(name: string, kind: K): Promise<Beside[K] | null> {
    const given: Partial<Beside> | undefined = this.ports.drivers?.[name];
    if (given !== undefined) return given[kind] ? fenceBeside(this, name, kind, given[kind] as Beside[K]) : null;

    const make = findDriver(name, this.ports.env)?.[kind];
    if (make === undefined) return null;
    const part = await make((await this.#allowedOptions(name, await this.settings())) as never);
    return part === null ? null : fenceBeside(this, name, kind, part as Beside[K]);
  }

  /**
   * The options of a driver that is about to use credentials, with every place searched that the cluster has recorded.
   * Throws `protected` where a file's word wants a yes.
   */
  async #allowedOptions(name: string, settings: Settings): Promise<Record<string, unknown>> {
    const options = await this.driverOptions(name, settings);
    const block = await findDriver(name, this.ports.env)?.block();
    if (block !== undefined) await (await import('./consent.ts')).requireConsent(this, settings, block);
    const outages = this.outages(name);
    if (!clusterExists(this.home, this.clusterName)) return { ...options, outages };
    const lost = this.choice.listsLost ? this.#lost().filter(({ state }) => state !== 'removed') : [];
    const recordedMachines = (): Machine[] =>
      clusterExists(this.home, this.clusterName)
        ? Object.values(this.cluster().state.machines).filter(({ driver }) => driver === name)
        : [];
    return { ...withRecordedRegions(options, name, this.cluster().state, lost), outages, recordedMachines };
  }

  /** The recent failures of a provider and its regions. */
  outages(driver: string): Outages {
    return outagesIn(this.ports.env, `${this.home.folder} ${this.clusterName} ${driver}`);
  }

  /** Whether the list of the driver of this name may lack, for a while, what was made. */
  listLags(name: string): boolean {
    return this.ports.drivers?.[name] !== undefined || DRIVERS[name]?.listsAtOnce !== true;
  }

  /** The options of a driver as they are in force, defaults filled in. */
  async driverOptions(name: string, settings: Settings): Promise<Record<string, unknown>> {
    const { optionsInForce } = await import('./driver-options.ts');
    // A plugin runs for the first time here, to name its default region.
    if (pluginOf(name, this.ports.env) !== null) {
      const { pluginClaim } = await import('./plugin-consent.ts');
      await (await import('./consent.ts')).requireApproval(this, pluginClaim(name, this.home, this.ports.env));
    }
    const exists = clusterExists(this.home, this.clusterName);
    const place = { env: this.ports.env, clusterFolder: clusterFiles(this.home, this.clusterName).folder };
    return optionsInForce(name, settings, () => (exists ? this.cluster().state : null), place);
  }
}
