/**
 * Everything that the server sends to the page (`dashboard/`), which imports these types. Views are built field by
 * field, so a service's variable values, command, labels and secrets cannot reach the page.
 * Times are ms since 1970.
 */

export type Severity = 'critical' | 'warning' | 'notice';

/** A node or service that has a page of its own. */
export interface Subject {
  readonly kind: 'node' | 'service';
  readonly name: string;
}

export interface Problem {
  /** Stays the same for as long as the problem lasts. */
  readonly id: string;
  readonly severity: Severity;
  readonly title: string;
  readonly detail: string | null;
  /** Alternative commands, the most useful first. */
  readonly commands: readonly string[];
  readonly subject: Subject | null;
  /** The nodes whose pages show the problem. */
  readonly nodes: readonly string[];
}

/** Without quorum a node is `responding` if its agent answers directly, and `unknown` until it has been asked. */
export type NodeState = 'ready' | 'responding' | 'drained' | 'paused' | 'down' | 'unknown' | 'unjoined';

/** Percentages of a node's capacity, and its number of running tasks. */
export interface Load {
  readonly cpu: number | null;
  readonly memory: number;
  readonly disk: number;
  readonly tasks: number;
}

export interface NodeView {
  readonly name: string;
  /** A `machine` has not joined. The role is `unknown` until a manager has listed the nodes. */
  readonly role: 'manager' | 'worker' | 'machine' | 'unknown';
  readonly isLeader: boolean;
  readonly state: NodeState;
  /** Why the node is down. */
  readonly reason: string | null;
  readonly datacenter: string;
  readonly group: string | null;
  readonly address: string;
  /** Each as `key=value`. */
  readonly labels: readonly string[];
  readonly load: Load | null;
  /** The names of its running tasks. Only in a small cluster. */
  readonly tasks?: readonly string[] | undefined;
}

export interface ServiceView {
  readonly name: string;
  readonly stack: string | null;
  readonly mode: string;
  readonly image: string;
  readonly ports: readonly string[];
  readonly running: number;
  readonly desired: number;
  /** `recovering`: all tasks run, but one has just failed. `unknown`: only the agents report the service. */
  readonly state: 'healthy' | 'updating' | 'recovering' | 'degraded' | 'failed' | 'completed' | 'stopped' | 'unknown';
  /** Docker's state of the last update, such as `paused`. */
  readonly update: string | null;
  /** The last task error that the dashboard has seen. It remains after the service recovers. */
  readonly lastError: string | null;
  /** 100 is one core. */
  readonly cpu: number | null;
  readonly memoryBytes: number | null;
}

export interface Release {
  readonly number: number;
  readonly status: string;
  readonly at: number;
  readonly by: string;
  /** The project's git commit. */
  readonly commit: string | null;
  /** The services and keys that differ from the release before, without values. Null if that release is gone. */
  readonly changes: readonly string[] | null;
}

/** A stack with its last release. */
export interface ReleaseView extends Release {
  readonly name: string;
  /** The newest first. */
  readonly earlier: readonly Release[];
  /** The names of each service's environment variables in the live release. */
  readonly variables: readonly (readonly [service: string, names: readonly string[]])[];
  readonly commands: Details['commands'];
}

/** One copy of a volume or bind mount. */
export interface VolumeView {
  readonly name: string;
  readonly volume: string;
  readonly node: string;
  /** `unrecorded` until a command that changes the cluster has filled in the data record. */
  readonly state: 'current' | 'superseded' | 'lost' | 'undecided' | 'unrecorded';
  readonly bytes: number | null;
  readonly services: readonly string[];
  readonly backupAt: number | null;
  /** False if the node has never reported to the dashboard, so that the copy's services are unknown. */
  readonly isReported: boolean;
}

export interface BackupView {
  /** The backup's ID. */
  readonly name: string;
  readonly at: number;
  readonly status: string;
  readonly problems: readonly string[];
  /** Null if this computer cannot read the destination. */
  readonly contents: {
    readonly volumes: number;
    readonly images: number;
    readonly bytes: number;
    readonly addedBytes: number;
  } | null;
}

export interface DomainView {
  /** The URL. */
  readonly name: string;
  readonly stack: string;
  readonly service: string;
  readonly status: string;
  readonly expiresAt: string | null;
}

export interface BalancerView {
  /** With its region. */
  readonly name: string;
  readonly address: string | null;
  readonly ports: readonly number[];
  readonly status: string;
  readonly members: readonly { readonly node: string; readonly health: string }[];
}

export interface JournalView {
  /** The entry's ID. */
  readonly name: string;
  readonly action: string;
  readonly subject: string;
  readonly state: 'begun' | 'done' | 'failed' | 'interrupted';
  readonly by: string | null;
  readonly detail: string;
  /** The release that a deployment wrote. */
  readonly release: number | null;
  readonly startedAt: number;
  readonly endedAt: number | null;
}

export interface GroupView {
  readonly name: string;
  readonly role: 'manager' | 'worker' | 'none';
  readonly ready: number;
  /** The nodes whose state has not been read. */
  readonly unknown: number;
  readonly desired: number;
  /** Why the group is paused. */
  readonly paused: string | null;
}

export interface QuorumView {
  readonly leader: string | null;
  readonly voters: number;
  readonly reachable: number;
  readonly needed: number;
  /** The datacenters whose loss, one at a time, leaves a quorum. Null without the leader's report. */
  readonly survives: readonly string[] | null;
}

/** Something that happened while the dashboard was open. */
export interface Change {
  readonly at: number;
  readonly severity: Severity | 'resolved';
  readonly text: string;
}

export interface Overview {
  readonly cluster: string;
  readonly health: { readonly severity: 'ok' | 'unknown' | 'warning' | 'critical'; readonly sentence: string };
  /** Null until the managers have been asked, and without a swarm. */
  readonly quorum: QuorumView | null;
  /** False if the machines run no containers, as with the `local` driver. */
  readonly hasEngines: boolean;
  /** `others` are the totals in further currencies. `unknown` counts the machines without a price. */
  readonly price: {
    readonly hourly: number;
    readonly currency: string;
    readonly others: readonly (readonly [currency: string, hourly: number])[];
    readonly unknown: number;
    readonly datacenters: readonly (readonly [name: string, hourly: number])[];
  } | null;
  readonly backup: {
    readonly at: number | null;
    readonly everyMs: number | null;
    /** When the backup in progress started. */
    readonly runningSince: number | null;
    /** Why the last scheduled backup failed or is incomplete. */
    readonly problem: string | null;
  };
  readonly groups: readonly GroupView[];
  readonly problems: readonly Problem[];
  readonly changes: readonly Change[];
}

export type SourceName =
  | 'machines'
  | 'managers'
  | 'nodes'
  | 'services'
  | 'usage'
  | 'journal'
  | 'groups'
  | 'releases'
  | 'volumes'
  | 'schedule'
  | 'backups'
  | 'balancers'
  | 'domains'
  | 'hostnames'
  | 'checks'
  | 'outage'
  | 'doctor'
  | 'prices';

export interface Freshness {
  /** When the data was read. Null if it never was. */
  readonly at: number | null;
  /** Why the data is not current. Null if it is. */
  readonly stale: string | null;
  /** The data is a manager's own copy, whose age is unknown. */
  readonly isLastKnown?: boolean;
}

/** The lists of the page. Every row has a unique name. */
export interface Tables {
  readonly nodes: readonly NodeView[];
  readonly services: readonly ServiceView[];
  readonly releases: readonly ReleaseView[];
  readonly journal: readonly JournalView[];
  readonly volumes: readonly VolumeView[];
  readonly backups: readonly BackupView[];
  readonly balancers: readonly BalancerView[];
  readonly domains: readonly DomainView[];
}

/** All rows of a list, or only those that have changed. */
export interface TableUpdate<Row> {
  readonly isComplete: boolean;
  readonly rows: readonly Row[];
}

/** `GET /api/state?since=VERSION`. */
export interface StateUpdate {
  readonly version: number;
  readonly now: number;
  readonly sources: Readonly<Record<SourceName, Freshness>>;
  readonly overview: Overview;
  readonly tables: { readonly [Name in keyof Tables]: TableUpdate<Tables[Name][number]> };
}

/** CPU in percent, memory in bytes, and network traffic in bytes per second. All are null at the start of a gap. */
export type Sample = readonly [
  at: number,
  cpu: number | null,
  memory: number | null,
  received: number | null,
  sent: number | null,
];

/** `GET /api/details`, with `?node=NAME`, `?service=NAME`, or neither for the cluster. */
export interface Details {
  readonly facts: readonly (readonly [label: string, value: string])[];
  readonly commands: readonly (readonly [label: string, command: string])[];
  readonly history: readonly Sample[];
  readonly memoryTotalBytes: number | null;
}

export interface TaskView {
  readonly id: string;
  readonly name: string;
  readonly service: string;
  readonly node: string | null;
  readonly state: string;
  /** False for a task that Docker has replaced. */
  readonly isCurrent: boolean;
  readonly since: number | null;
  readonly error: string | null;
  readonly cpu: number | null;
  readonly memoryBytes: number | null;
}

/** `GET /api/tasks?node=NAME` or `?service=NAME`. */
export interface TaskList {
  readonly tasks: readonly TaskView[];
  /** Can exceed the number of tasks that were sent. */
  readonly total: number;
  /** Why the managers could not be asked. The tasks are then the running containers that the agents report. */
  readonly stale: string | null;
}

/** A line of `GET /api/logs?target=SERVICE[.SLOT]`. Stream `belt` carries belt's own messages. */
export interface LogEntry {
  readonly task: string;
  readonly stream: 'stdout' | 'stderr' | 'gap' | 'belt';
  readonly time: string;
  readonly text: string;
}
