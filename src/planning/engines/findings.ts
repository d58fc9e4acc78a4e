/** The input and the result of the diagnosis of Docker's engines. Pure. */
import type { EngineFacts } from '../../schemas/engine-facts.ts';
import type { ListedNode } from './members.ts';

/** A node of belt that has an engine. */
export interface ObservedNode {
  readonly name: string;
  readonly role: 'manager' | 'worker';
  /** The Docker ID in belt's record. */
  readonly dockerId: string | null;
  readonly labels: Readonly<Record<string, string>>;
  /** Whether its agent answers. */
  readonly isReachable: boolean;
  /** Null if they were not read. */
  readonly facts: EngineFacts | null;
}

export interface ObservedEngines {
  readonly nodes: readonly ObservedNode[];
  /** Null if no manager has listed Docker's nodes. */
  readonly listed: readonly ListedNode[] | null;
  /** The ID of the cluster's swarm. By default it is taken from the certificate of a recorded node. */
  readonly swarmId?: string | undefined;
  /** A rebuild has just forced a new cluster. */
  readonly isForced?: boolean | undefined;
}

/** The repairs that belt runs, cheapest first. */
export const RUNNABLE_REPAIRS = [
  /** The agents or Docker are at work. */
  'wait',
  'start',
  /** Stores the only manager's advertised address in its Raft state. */
  'store-address',
  /** Demotes and removes an entry that no engine has. */
  'remove',
  'restart',
  /** Keeps a copy of the engine's Swarm state, and has it join as a new node. */
  'rejoin',
  /** Restarts the only manager's swarm from its own state, at its current address. */
  'reinit',
] as const;
export type RunnableRepair = (typeof RUNNABLE_REPAIRS)[number];

/** The others require a command of their own, or an operator's work on the machine. */
export type Repair = RunnableRepair | 'unlock' | 'rebuild' | 'restore' | 'none';

export const isRunnable = (repair: Repair): repair is RunnableRepair =>
  (RUNNABLE_REPAIRS as readonly Repair[]).includes(repair);

/** `describe.ts` has a sentence for each. */
export type Cause =
  // The daemon
  | 'held'
  | 'starting'
  | 'stopped'
  | 'failed'
  | 'hung'
  | 'no-rules'
  | 'no-forwarding'
  // Its Swarm state
  | 'locked'
  | 'expired'
  | 'wrong-time'
  | 'damaged'
  | 'error'
  | 'left'
  | 'unloaded'
  // Its place in the swarm
  | 'other-swarm'
  | 'removed'
  | 'displaced'
  | 'old-address'
  | 'old-raft-address'
  | 'joining'
  | 'disconnected'
  | 'unpromoted'
  | 'leftover-member'
  | 'missing-data'
  // An entry of Docker's list without a node
  | 'dead-entry'
  // The swarm as a whole
  | 'no-leader'
  | 'no-quorum'
  | 'no-state';

export interface EngineFinding {
  /** Null for an entry without a node, and for the swarm as a whole. */
  readonly node: string | null;
  readonly dockerId: string | null;
  readonly cause: Cause;
  /** Docker's error, an address, a hostname or the names of volumes. It comes from a machine, so it must be quoted. */
  readonly detail: string | null;
  /** The pinned volumes that the node lacks. */
  readonly volumes?: readonly string[] | undefined;
  /** The cheapest repair that has not been tried. */
  readonly repair: Repair;
  /** Whether the repair loses nothing and stops no task, so that belt may run it without asking. */
  readonly isSafe: boolean;
}

/** `electing`: enough engines run, but they have no leader yet. `unknown`: that depends on unreachable machines. */
export type DockerQuorum = 'healthy' | 'electing' | 'lost' | 'unknown';

export interface EngineDiagnosis {
  readonly quorum: DockerQuorum;
  /** The number of managers that Docker can lose. Null if it is unknown, or if there is no swarm yet. */
  readonly tolerance: number | null;
  readonly findings: readonly EngineFinding[];
}

/** The {@link attemptKey} of each repair that has run. A wait counts once it has taken too long. */
export type Attempts = ReadonlySet<string>;

type Subject = Pick<EngineFinding, 'node' | 'dockerId' | 'cause'>;

export const attemptKey = ({ node, dockerId, cause }: Subject, repair: Repair): string =>
  `${node ?? dockerId ?? ''} ${cause} ${repair}`;

/** The first of `repairs` that has not been tried. The last one stays. */
export function nextRepair(subject: Subject, repairs: readonly [Repair, ...Repair[]], tried: Attempts): Repair {
  return repairs.find((repair) => !tried.has(attemptKey(subject, repair))) ?? (repairs.at(-1) as Repair);
}
