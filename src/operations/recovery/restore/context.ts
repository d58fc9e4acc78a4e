/** What the phases of a cluster restore work with, and what they pass on to later ones. */
import pLimit, { type LimitFunction } from 'p-limit';

import type { BeltError, Outcome } from '../../../errors.ts';
import type { CopyDecision } from '../../../planning/recovery/decide-data.ts';
import type { RestorePlan } from '../../../planning/recovery/restore-plan.ts';
import type { Actions } from '../../../planning/steps/step.ts';
import type { ReleaseFacts } from '../../../planning/backups/migrations.ts';
import type { Service, Workload } from '../../../planning/tasks/workload.ts';
import type { VolumeCopy } from '../../../planning/volumes/restore.ts';
import type { FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import type { StepContext } from '../../../swarm/recovery/rebuild.ts';
import type { Restored, RestoreWork } from '../../../swarm/recovery/restore.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { LostMachineAccess } from '../../deferred/open-lost.ts';
import type { Recovery } from '../recreate-machines.ts';
import type { VolumeAccess } from '../../volumes/volume-access.ts';
import type { ApplicationHealth } from '../await-application.ts';
import { type EarlyTransfers, NODE_CONCURRENCY } from './early-transfers.ts';
import type { Observation } from './observe.ts';
import type { OntoPlan } from './plan-onto.ts';
import type { RestoreRequest } from './request.ts';
import type { DataSource } from '../../backup/data/restore-copy.ts';
import type { RestoreSource } from './source.ts';
import type { StartOrder } from './start-order.ts';
import type { DataHistory } from '../../../planning/backups/history.ts';
import type { SurvivingHost } from '../../../planning/recovery/surviving-copies.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import type { DueSetup } from '../../lifecycle/set-up.ts';

/** One copy on its way back. */
export interface CopyProgress {
  readonly decision: CopyDecision;
  /** Set once the data is in place. `backup` is null if the node or a disk had the data. */
  placed: { readonly node: string; readonly backup: DataSource | null } | null;
  /** Whether its services may start. */
  isBack: boolean;
  outcome: VolumeOutcome | null;
  /** Resolves when it has an outcome. */
  readonly ended: PromiseWithResolvers<void>;
}

export class DataProgress {
  /** The stamps on the surviving nodes. */
  stamps: DataHistory = [];
  /** The copies that were empty before Docker was restored, by `copyKey()`. */
  readonly marked = new Set<string>();
  /** The empty directories on surviving workers that no task can mount yet. */
  readonly blocked: VolumeCopy[] = [];
  /** The copies that this run has unpacked, by `copyKey()`. */
  readonly filled = new Set<string>();
  /** The decided copies by volume, and by the services that use them. */
  readonly byVolume = new Map<string, CopyProgress[]>();
  readonly byService = new Map<Service, CopyProgress[]>();
  readonly started: Service[] = [];
  /** Resolves when the images are back and the nodes take tasks, which the load of a dump requires. */
  readonly canRunTasks = Promise.withResolvers<void>();
  workload: Workload = { nodes: [], services: [], tasks: [] };
  /** The machines with their data, before any copy was restored. */
  hosts: readonly SurvivingHost[] = [];
  order: StartOrder = new Map();
  releases: readonly ReleaseFacts[] | null = null;

  /** Records and services change one at a time. So do disks, because all changes share one record. */
  readonly changeSlot = pLimit(1);
  readonly diskSlot = pLimit(1);
  readonly #transferSlots = pLimit(NODE_CONCURRENCY);
  readonly #nodeSlots = new Map<string, LimitFunction>();

  /** Runs one transfer at a time on each node, and on a few nodes at once. */
  transfer<T>(node: string, task: () => Promise<T>): Promise<T> {
    const slot = this.#nodeSlots.get(node) ?? pLimit(1);
    this.#nodeSlots.set(node, slot);
    return slot(() => this.#transferSlots(task));
  }

  get outcomes(): VolumeOutcome[] {
    return [...this.byVolume.values()].flat().flatMap(({ outcome }) => outcome ?? []);
  }
}

/** The results of the other phases. */
export class Findings {
  nodes: Omit<Restored, 'warnings'> | null = null;
  /** The recreated machines that failed to start. */
  unstarted: readonly Outcome<never>[] = [];
  /** The error for the surviving machines that reject the SSH key. */
  lockedOut: BeltError | null = null;
  controller: readonly string[] = [];
  balancers: readonly { readonly name: string; readonly address: string | null }[] = [];
  health: ApplicationHealth = { services: null, problems: [] };
  readonly failures: string[] = [];
  readonly warnings: string[] = [];
}

export interface Restore {
  readonly ws: Workspace;
  readonly request: RestoreRequest;
  readonly source: RestoreSource;
  readonly onto: OntoPlan | null;
  readonly observed: Observation;
  readonly plan: RestorePlan<FullBackup>;
  readonly data: DataProgress;
  readonly findings: Findings;
  readonly lostMachines: LostMachineAccess;
}

/** A stage that reaches the nodes' data. */
export interface DataStage extends Restore {
  /** The sessions that it opens end with `signal`. */
  readonly volumes: (signal?: AbortSignal) => VolumeAccess;
  readonly transfers: EarlyTransfers;
  readonly report: (note: string) => void;
}

/** The stage that has the cluster's folder locked, and changes the machines. */
export interface SwarmStage extends DataStage {
  readonly session: StepContext;
  readonly recovery: Recovery;
  readonly work: RestoreWork;
  /** The machines that are prepared before the swarm is restored, its first manager first. */
  readonly required: readonly string[];
  /** Those of them that this run has set up. */
  readonly setUp: DueSetup[];
  /** The functions of the steps that a rebuild has too, and the same made to wait for their machines. */
  readonly actions: Actions;
  readonly waitingActions: Actions;
}
