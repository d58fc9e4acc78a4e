/** What `belt recover` observes, and the condition of each node. Pure. */
import { type BeltError, CONNECT_FAILURE } from '../../../errors.ts';
import type { Machine } from '../../../machines/machine.ts';
import type { Outage } from '../../../machines/outage.ts';
import type { EngineFinding } from '../../engines/findings.ts';
import { driverIn, HOSTS_DRIVER } from '../../groups/providers.ts';
import type { PlacedNode } from '../relocate-regions.ts';
import type { Answer } from '../../swarm/survey.ts';

export type NodeCondition =
  /** The managers reach it. If they have no leader, it answers the operator. */
  | 'ready'
  /** It answers the operator, but not the managers. */
  | 'cut-off'
  /** Its machine answers, but has no node's state, as after it was recreated. */
  | 'blank'
  /** Its machine runs, but its agent does not. */
  | 'no-agent'
  /** Its certificate has expired while it was off. */
  | 'expired'
  /** belt and the agent do not accept each other's certificates. */
  | 'untrusted'
  | 'off'
  /** Its cloud has answered, and does not list it. */
  | 'gone'
  /** Nothing shows whether it runs. */
  | 'unreachable';

export interface RecoveryNode extends PlacedNode {
  readonly condition: NodeCondition;
  /** Whether the API of its region has failed. */
  readonly isInOutage: boolean;
  /** Whether an operator has stopped it with belt. */
  readonly isStopped: boolean;
  /** The place of a machine that another folder has created to replace it. */
  readonly successorPlace?: string | undefined;
  /** Why it has not answered. */
  readonly failure?: BeltError | undefined;
}

/** The current copy of a volume or bind mount on a node that is not ready, or no longer has it. */
export interface AffectedCopy {
  readonly volume: string;
  readonly node: string;
  /** The time of its last backup, ms since 1970. Null if it has none. */
  readonly savedAt: number | null;
  /** Its machine no longer exists, or a restore of it has begun. */
  readonly isLost: boolean;
  /** Whether it is on a cloud disk, which outlives its machine. */
  readonly isOnDisk?: boolean;
}

/** What keeps the cluster safe from the next failure. */
export interface Protection {
  /** The groups that an outage or a restore has paused, and that would change no machine if they were resumed. */
  readonly resumable: readonly string[];
  readonly hasSchedule: boolean;
  /** The controller is installed, but the managers that had it are gone. */
  readonly lacksController?: boolean;
  /** Why the last backup does not protect the cluster. Null if it does, or if no backups are expected. */
  readonly backupFault: 'none' | 'partial' | 'failing' | 'undone' | null;
}

export const NO_PROTECTION: Protection = { resumable: [], hasSchedule: false, backupFault: null };

export interface RecoveryFacts {
  readonly cluster: string;
  /** `electing`: enough managers answer, but have no leader. `none`: no manager answers. */
  readonly quorum: 'healthy' | 'electing' | 'lost' | 'none';
  /** If no manager answers, these are the folder's machines and the managers that it remembers. */
  readonly nodes: readonly RecoveryNode[];
  readonly isMesh: boolean;
  readonly outages: readonly Outage[];
  /** False if belt could not ask the clouds at all. */
  readonly hasCloudLists: boolean;
  /** Why it could not, unless the clouds took too long. */
  readonly cloudFailure?: BeltError | undefined;
  /** Empty without quorum. */
  readonly engines: readonly EngineFinding[];
  readonly copies: readonly AffectedCopy[];
  /** The operator's address, if nothing answers and `allow_from` lacks it. */
  readonly blockedAddress: string | null;
  /** The arguments of `belt` that resume an unfinished restore of the cluster. */
  readonly unfinishedRestore: readonly string[] | null;
  /** The `--relocate` rules of an unfinished relocation. */
  readonly unfinishedRelocation: readonly string[];
  /** The workers whose replacement under the same name was interrupted. */
  readonly unfinishedRejoins: readonly string[];
  /** The replaced machines that have returned and run tasks, such as `node1-lost`. */
  readonly returned: readonly string[];
  /** The fenced nodes whose data another node serves now. Only an operator takes them back. */
  readonly superseded: readonly string[];
  /** The nodes that an earlier run has restarted in vain. */
  readonly failedRestarts: readonly string[];
  readonly protection: Protection;
}

export interface NodeSigns {
  /** Undefined if it has no record, or its cloud no longer lists it. */
  readonly machine: Pick<Machine, 'status' | 'driver'> | undefined;
  readonly answer: Answer | undefined;
  /** Whether the leader hears from its agent. Null without a leader. */
  readonly isConnected: boolean | null;
  /** Whether Docker's managers hear from its engine. */
  readonly runsEngine: boolean;
  /** ISO 8601. */
  readonly now: string;
}

/** An answer outweighs a cloud's list, which can lag. The list outweighs the leader, which notices a failure late. */
export function conditionOf({ machine, answer, isConnected, runsEngine, now }: NodeSigns): NodeCondition {
  const health = answer?.health ?? null;
  if (health !== null) {
    if (health.role === 'machine') return 'blank';
    if (health.certificateExpires < now) return 'expired';
    return isConnected === false ? 'cut-off' : 'ready';
  }

  if (machine === undefined) return 'gone';
  // No cloud reports the power of the operator's own server. Its `off` only means that SSH does not answer.
  if (machine.status === 'off' && machine.driver !== HOSTS_DRIVER) return 'off';
  if (isConnected === true) return 'ready';
  if (answer?.wrong !== undefined) return 'untrusted';
  return runsEngine || answer?.failure?.reason === CONNECT_FAILURE.refused ? 'no-agent' : 'unreachable';
}

export const namesOf = (nodes: readonly { readonly name: string }[]): string[] => nodes.map(({ name }) => name);

export const nodesIn = ({ nodes }: Pick<RecoveryFacts, 'nodes'>, ...conditions: NodeCondition[]): RecoveryNode[] =>
  nodes.filter(({ condition }) => conditions.includes(condition));

/** Whether the operator reaches any machine. A cloud's firewall drops packets, so a refused connection counts. */
export const reachesAnyMachine = (facts: Pick<RecoveryFacts, 'nodes'>): boolean =>
  nodesIn(facts, 'ready', 'cut-off', 'blank', 'no-agent', 'expired').length > 0;

export const isOwnServer = ({ datacenter }: RecoveryNode): boolean => driverIn(datacenter) === HOSTS_DRIVER;

/** Whether the nodes and their engines are healthy, no recovery is unfinished, and nothing old is known to run. */
export const isWhole = (facts: RecoveryFacts): boolean =>
  facts.quorum === 'healthy' &&
  facts.nodes.every(({ condition }) => condition === 'ready') &&
  facts.unfinishedRestore === null &&
  [facts.engines, facts.returned, facts.unfinishedRelocation].every(({ length }) => length === 0);
