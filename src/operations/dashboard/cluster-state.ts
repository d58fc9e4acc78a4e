/** Answers the page's questions from what the watcher has read. */
import { systemClock } from '../../concurrency/clock.ts';
import { Waiters } from '../../concurrency/waiters.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { quoted } from '../../hint.ts';
import type { ClusterAccess, Session } from './cluster/access.ts';
import type { LogRequest } from './cluster/logs.ts';
import { boundedEngine } from './cluster/read-swarm.ts';
import { readTasks, reportedTasks } from './cluster/tasks.ts';
import { type Observed, Watcher } from './cluster/watcher.ts';
import type {
  BackupView,
  BalancerView,
  DomainView,
  Details,
  JournalView,
  NodeView,
  Overview,
  ReleaseView,
  ServiceView,
  StateUpdate,
  Subject,
  TaskList,
  VolumeView,
} from './model.ts';
import { ChangeLog } from './view/changes.ts';
import { detailsOf } from './view/details.ts';
import { nodeViews } from './view/nodes.ts';
import { backupOf, groupViews, healthOf, priceOf, quorumView } from './view/overview.ts';
import { observableIn, ownProblems, problemRows } from './view/problems.ts';
import { serviceViews } from './view/services.ts';
import { VersionedTable } from './view/table.ts';

/** The longest that a request waits for news. Browsers allow few connections to one host, and tabs share them. */
const WAIT_MS = 2_000;

export class ClusterState {
  readonly #access: ClusterAccess;
  readonly #signal: AbortSignal;
  #watcher: Watcher;
  readonly #session: Session;
  readonly #requests = new Waiters(systemClock);
  readonly #nodes = new VersionedTable<NodeView>();
  readonly #services = new VersionedTable<ServiceView>();
  readonly #releases = new VersionedTable<ReleaseView>();
  readonly #journal = new VersionedTable<JournalView>();
  readonly #volumes = new VersionedTable<VolumeView>();
  readonly #backups = new VersionedTable<BackupView>();
  readonly #balancers = new VersionedTable<BalancerView>();
  readonly #domains = new VersionedTable<DomainView>();
  #changes = new ChangeLog();
  #overview: Overview | null = null;
  #version = 0;
  #hasNews = true;

  /** Polls the cluster until `signal` fires. */
  constructor(access: ClusterAccess, signal: AbortSignal) {
    this.#access = access;
    this.#signal = signal;
    this.#session = access.session(signal);
    this.#watcher = this.#startWatcher();
    signal.addEventListener('abort', () => this.#requests.wake(), { once: true });
  }

  /** A source keeps its last result, so another cluster under the same name gets new sources. */
  #startWatcher(): Watcher {
    const replaced = new AbortController();
    const watcher = new Watcher(this.#access, AbortSignal.any([this.#signal, replaced.signal]));

    watcher.start(() => {
      if (watcher.isObsolete) {
        replaced.abort(new BeltError('interrupted', 'The cluster was replaced'));
        this.#changes = new ChangeLog();
        this.#watcher = this.#startWatcher();
      }
      this.#hasNews = true;
      this.#requests.wake();
    });
    return watcher;
  }

  /** Resolves with what has changed after version `since`. Waits briefly if nothing has. */
  async update(since: number): Promise<StateUpdate> {
    this.#watcher.visit();
    if (since === this.#version && !this.#hasNews) {
      await this.#requests.wait(WAIT_MS);
      // Data also becomes stale when no read ends.
      this.#hasNews = true;
    }
    const now = Date.now();
    const sources = this.#watcher.freshness(now);
    if (this.#hasNews || this.#overview === null) this.#overview = this.#rebuild(sources, now);
    return {
      version: this.#version,
      now,
      sources,
      overview: this.#overview,
      tables: {
        nodes: this.#nodes.since(since),
        services: this.#services.since(since),
        releases: this.#releases.since(since),
        journal: this.#journal.since(since),
        volumes: this.#volumes.since(since),
        backups: this.#backups.since(since),
        balancers: this.#balancers.since(since),
        domains: this.#domains.since(since),
      },
    };
  }

  details(subject: Subject | null): Details {
    if (subject?.kind === 'node') this.#watcher.usage.focus(subject.name);
    const details = detailsOf(this.#watcher.observed, subject);
    return { ...details, commands: details.commands.map(([label, line]) => [label, this.#forCluster(line)]) };
  }

  async tasks(subject: Subject): Promise<TaskList> {
    const [{ observed }, stale] = [this.#watcher, this.#whyUnmanaged()];
    if (stale !== null) return reportedTasks(observed, subject, stale);
    if (observed.services === null || observed.nodes === null)
      return reportedTasks(observed, subject, 'The managers have not answered yet.');

    return this.#session((swarm) => {
      swarm.forgetSurvey();
      return readTasks(boundedEngine(swarm, this.#signal), observed, subject);
    }).catch((error: unknown) => reportedTasks(observed, subject, asBeltError(error).message));
  }

  followLogs(request: Omit<LogRequest, 'running'>): Promise<void> {
    const reason = this.#whyUnmanaged();
    if (reason === null) return this.#access.followLogs({ ...request, running: null });
    const [name = ''] = request.target.split('.');
    const { tasks } = reportedTasks(this.#watcher.observed, { kind: 'service', name }, reason);
    const running = tasks.filter((task) => [task.service, task.name].includes(request.target));
    return this.#access.followLogs({ ...request, running });
  }

  /** Why the managers cannot be asked about tasks. Null if they can. */
  #whyUnmanaged(): string | null {
    const { managers, services } = this.#watcher.sources;
    return managers.value?.error?.message ?? services.freshness(Date.now()).stale;
  }

  #rebuild(freshness: StateUpdate['sources'], now: number): Overview {
    const { observed, sources, hasEngines } = this.#watcher;
    const isCurrent = (name: keyof Observed): boolean => observed[name] !== null && freshness[name].stale === null;
    const quorum = quorumView(observed.managers);
    const hasQuorum = quorum === null || quorum.reachable >= quorum.needed;
    const nodes = nodeViews(observed, isCurrent('nodes') && hasQuorum);
    const services = serviceViews(observed, sources.services.error !== null);
    this.#hasNews = false;
    this.#version += 1;
    this.#nodes.set(nodes, this.#version);
    this.#services.set(services, this.#version);
    this.#releases.set(observed.releases ?? [], this.#version);
    this.#volumes.set(observed.volumes ?? [], this.#version);
    this.#backups.set(observed.backups ?? [], this.#version);
    this.#balancers.set(observed.balancers ?? [], this.#version);
    this.#domains.set(observed.domains ?? [], this.#version);
    this.#journal.set(observed.journal?.entries ?? [], this.#version);

    const { machines, managers, services: engines } = sources;
    const errors = {
      machines: machines.error,
      managers: managers.error,
      services: hasEngines ? engines.error : null,
    };
    const isReader = sources.journal.error?.code === 'forbidden';
    const facts = { observed, nodes, quorum, errors, isReader };
    const own = ownProblems(facts);
    const problems = problemRows(own);
    const isComplete =
      observed.managers?.error === null &&
      isCurrent('managers') &&
      isCurrent('nodes') &&
      (isReader || isCurrent('services'));
    const isGone = isComplete ? observableIn(facts) : (): boolean => false;
    return {
      cluster: this.#access.name,
      health: healthOf(problems, nodes, isReader && hasEngines ? null : services.length, isComplete),
      quorum,
      hasEngines: hasEngines || services.length > 0,
      price: priceOf(observed.machines, observed.prices),
      backup: backupOf(observed, Date.now()),
      groups: groupViews(observed, nodes),
      problems: problems.map((one) => ({ ...one, commands: one.commands.map((line) => this.#forCluster(line)) })),
      changes: this.#changes.record({ problems: own, isGone, leader: quorum?.leader ?? null }, now),
    };
  }

  /** A copied command must not act on another cluster. */
  #forCluster(line: string): string {
    if (this.#watcher.sources.machines.value?.isCurrent) return line;
    return line.replace(/(?<=^|&& )belt /g, () => `belt --cluster ${quoted(this.#access.name)} `);
  }
}
