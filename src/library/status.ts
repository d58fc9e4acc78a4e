/** `belt swarm status` and `belt swarm nodes`. */
import type { BeltError } from '../errors.ts';
import { reportNodes } from '../operations/nodes/node-report.ts';
import { reportSwarm } from '../operations/status/swarm-report.ts';
import type { ServiceHealth } from '../planning/tasks/service-health.ts';
import { libraryFunction } from './call.ts';
import type { Workplace } from './workplace.ts';
import { backupsDocument } from '../operations/backup-schedules/status.ts';
import { formatCommand } from '../hint.ts';

export interface ManagerStatus {
  readonly name: string;
  readonly datacenter: string;
  readonly status: 'leader' | 'reachable' | 'unreachable';
  /** False while the manager is catching up and does not count towards the quorum. */
  readonly voter: boolean;
  /** Log entries behind the leader; null if unknown. */
  readonly lag: number | null;
}

export interface SwarmStatus {
  readonly leader: string | null;
  readonly term: number;
  readonly managers: readonly ManagerStatus[];
  readonly workers: { readonly ready: number; readonly total: number };
  /** The number of managers required for a quorum. */
  readonly quorum: number;
  /** The number of reachable managers. */
  readonly reachable: number;
  /** How many managers, and which datacenters, can fail without losing quorum. */
  readonly tolerates: { readonly nodes: number; readonly datacenters: readonly string[] };
  /** The backups of `belt backup`; null if there are none. `takenAt` is in ISO 8601 format. */
  readonly backups?: {
    readonly lastComplete: { readonly id: string; readonly takenAt: string } | null;
    /** Whether belt has found the last complete backup. Null if there is none, or belt could not look. */
    readonly found: boolean | null;
    readonly problem: string | null;
  } | null;
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
  readonly warnings: readonly string[];
  /** The most severe first. An ID stays the same while its problem lasts. */
  readonly problems?: readonly {
    readonly id: string;
    readonly severity: 'critical' | 'warning' | 'notice';
    readonly subject: { readonly kind: string; readonly name: string } | null;
    readonly message: string;
    readonly commands: readonly string[];
  }[];
}

export interface SwarmNode {
  readonly name: string;
  readonly id: string;
  readonly dockerId: string | null;
  readonly role: 'manager' | 'worker';
  readonly status: 'ready' | 'down' | 'unknown';
  readonly availability: 'active' | 'pause' | 'drain';
  readonly managerStatus: ManagerStatus['status'] | null;
  readonly datacenter: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly engine: 'docker' | 'none';
  readonly engineVersion: string | null;
  readonly agentVersion: string;
  /** Null for agents before 0.3.0. */
  readonly agentCommit: string | null;
  /** Compared with this belt. `different` is the same version from another commit. */
  readonly agentStatus: 'current' | 'outdated' | 'newer' | 'different';
}

export interface NodeList {
  readonly nodes: readonly SwarmNode[];
  /** Null if the list is current. Otherwise `nodes` is the last known state, from the time `asOf` (ISO 8601). */
  readonly stale: { readonly error: BeltError; readonly asOf: string | null } | null;
}

/** Reports the leader, the quorum and service health. Rejects with `no_quorum` if the managers have lost quorum. */
export const swarmStatus: (place: Workplace) => Promise<SwarmStatus> = libraryFunction(
  'swarm status',
  [],
  async (ws) => {
    const { status, backups, services, warnings, problems } = await reportSwarm(ws);
    const { leader, term, managers, workers, quorum, reachable, tolerates } = status;
    return {
      leader,
      term,
      managers,
      workers,
      quorum,
      reachable,
      tolerates,
      backups: backups && backupsDocument(backups),
      services,
      warnings,
      problems: problems.map((problem) => ({ ...problem, commands: problem.commands.map(formatCommand) })),
    };
  },
);

/** Lists the nodes. Without a quorum the list is `stale`. Rejects with `no_quorum` if no manager answers. */
export const listNodes: (place: Workplace) => Promise<NodeList> = libraryFunction('swarm nodes', [], reportNodes);
