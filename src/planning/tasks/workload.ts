/** A read-only model of Swarm's nodes, services and tasks. belt schedules nothing itself. Pure. */

/** A Swarm node, with the fields that affect scheduling. */
export interface DockerNode {
  /** Docker's node ID. */
  readonly id: string;
  readonly hostname: string;
  readonly address: string;
  readonly role: 'manager' | 'worker';
  readonly availability: 'active' | 'pause' | 'drain';
  /** Whether the node is ready and, for a manager, also reachable. */
  readonly ready: boolean;
  /** True if the node has yet to register with a new Docker leader. Docker marks it ready or down within 30 s. */
  readonly registering?: boolean;
  /** Whether the node has become a Docker manager, if known. */
  readonly manages?: boolean;
  /** Whether the node is Docker's leader. */
  readonly leads: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly engineLabels: Readonly<Record<string, string>>;
  readonly os: string;
  readonly arch: string;
  /** Nano-CPUs and bytes of memory. */
  readonly resources: Resources;
  /** Empty if Docker does not report it. */
  readonly engineVersion?: string;
  /** When Docker last updated the node, in ms since 1970. Null if not reported. */
  readonly changedAt: number | null;
}

export interface Resources {
  readonly cpus: number;
  readonly memory: number;
}

/** A port published in host mode, such as `tcp/80`. */
export type HostPort = `${string}/${number}`;

export interface ServiceMount {
  readonly kind: 'volume' | 'bind';
  /** The volume's name or the host path. */
  readonly source: string;
  readonly isReadOnly?: true | undefined;
  /** Whether the mount gives its volume the label `belt.backup=false`. */
  readonly skipsBackup?: true | undefined;
}

export interface Service {
  readonly id: string;
  readonly name: string;
  /** `job`: tasks that end by themselves. */
  readonly mode: 'replicated' | 'global' | 'job';
  /** The desired task count. 0 for a global service or a job. */
  readonly replicas: number;
  readonly constraints: readonly string[];
  /** The maximum number of tasks per node. 0 means unlimited. */
  readonly perNode: number;
  readonly platforms: readonly { readonly os: string; readonly arch: string }[];
  readonly hostPorts: readonly HostPort[];
  /** What each task reserves. */
  readonly reserves: Resources;
  /** Each task's CPU limit in nano-CPUs, if it has one. */
  readonly cpuLimit?: number | undefined;
  /** Whether tasks require generic resources, such as GPUs, or cluster volumes. */
  readonly needsDevices?: true | undefined;
  /** Named volumes and writable bind mounts that may hold node-local data. */
  readonly mounts: readonly ServiceMount[];
  /** The volumes that `mounts` leaves out because of their options. Docker ignores those if the volume exists. */
  readonly otherVolumes?: readonly string[] | undefined;
  /** Whether the service or its containers have the label `belt.data=disposable`. */
  readonly disposable: boolean;
  /** Whether it has the label `belt.backup=false`. */
  readonly skipsBackup?: true | undefined;
  /** Whether tasks can write to a mount, so that running two at once could be harmful. */
  readonly writes: boolean;
  /** Its `stop_grace_period`, if it sets one. */
  readonly stopMs?: number | undefined;
  /** Whether tasks mount the Docker socket. */
  readonly usesEngine: boolean;
  /** Whether an update or rollback is in progress or paused. */
  readonly updating: boolean;
  /** Whether Docker paused an update or rollback because new tasks failed. */
  readonly updatePaused: boolean;
  /** Docker's state of the last update, such as `completed`; empty until an update has begun. */
  readonly updateState: string;
  /** Whether belt has constrained it to the nodes that have its data (src/planning/volumes/hold.ts). */
  readonly held: boolean;
  /** Whether it requires the pin label of a volume or bind mount, which only one node has. */
  readonly pinned: boolean;
  readonly labels: Readonly<Record<string, string>>;
}

export interface DockerTask {
  readonly id: string;
  readonly service: string;
  /** The number of the replica. A global service's tasks have none. */
  readonly slot?: number | undefined;
  /** Docker's node ID. Null until the task is assigned. */
  readonly node: string | null;
  /** False once the desired state is shutdown. A job's task stays wanted after it completes. */
  readonly wanted: boolean;
  /** `waiting`: not placed or not started yet; `running` includes a passed health check. */
  readonly state: 'waiting' | 'running' | 'ended';
  /** Docker's reason, such as `no suitable node (…)`; empty where there is none. */
  readonly reason: string;
  /** When Docker last changed its state, ms since 1970. */
  readonly at: number;
}

/** A snapshot of the swarm. */
export interface Workload {
  readonly nodes: readonly DockerNode[];
  readonly services: readonly Service[];
  readonly tasks: readonly DockerTask[];
}

/** Groups the tasks that are wanted and have not ended by service ID. */
export function activeTasks(tasks: readonly DockerTask[]): Map<string, DockerTask[]> {
  return Map.groupBy(
    tasks.filter(({ wanted, state }) => wanted && state !== 'ended'),
    ({ service }) => service,
  );
}
