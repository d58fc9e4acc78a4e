/**
 * The `swarmbelt` library. Each function does what the command of the same name does: it uses a directory's `.belt`,
 * reports to a listener, and rejects with a {@link BeltError} (docs/reference/errors.md). Names can be ranges such as
 * `node[1:10]`.
 */
import type { BeltError, Outcome } from './errors.ts';
import { listOf, on } from './library/call.ts';
import type { Names, Workplace } from './library/workplace.ts';
import { agreeToCreate } from './operations/machines/confirm-create.ts';
import { readAsk } from './operations/machines/create-request.ts';
import { createMachines as create } from './operations/machines/create-machines.ts';
import { formSwarm as form } from './operations/nodes/form-swarm.ts';
import { joinSwarm as join } from './operations/nodes/join-swarm.ts';
import { removeMachines as remove } from './operations/machines/remove-machines.ts';
import type { Machine } from './machines/machine.ts';
import { expandRanges } from './range/expand.ts';
import { parseTopology } from './planning/topology/parse.ts';
import { currentFleet } from './workspace/machines.ts';

export { BeltError, type ErrorCode, type ExitCode, type Outcome } from './errors.ts';
export type { Machine, MachineStatus } from './machines/machine.ts';
export type { Listener, Question, LongTask, LongTask as Task, WorkspaceEvent } from './workspace/listener.ts';
export type { Names, Workplace } from './library/workplace.ts';
export type { Act, Quorum, Step } from './planning/steps/step.ts';
export type { ServiceHealth, UnhealthyService } from './planning/tasks/service-health.ts';
export type { Preview } from './library/preview.ts';
export { listNodes, swarmStatus } from './library/status.ts';
export type { ManagerStatus, NodeList, SwarmNode, SwarmStatus } from './library/status.ts';
export { applyCluster, planCluster } from './library/apply.ts';
export type { ApplyRequest, ApplyResult, ClusterPlan, PlanRequest } from './library/apply.ts';
export { activateNodes, drainNodes, previewDrain, previewUpgrade, upgradeNodes } from './library/nodes.ts';
export type { DrainRequest, NodeChange, UpgradeRequest, UpgradeResult } from './library/nodes.ts';
export { backupSwarm, verifyBackup } from './library/backup.ts';
export type { BackupInfo, BackupRequest, BackupResult, BackupSource } from './library/backup.ts';
export {
  checkBackup,
  createBackup,
  drillBackup,
  listBackups,
  previewBackupRestore,
  pruneBackups,
  removeBackups,
  restoreBackup,
  restoreVolume,
  scheduleBackups,
  showBackup,
} from './library/backups.ts';
export type {
  BackupDetails,
  BackupLocation,
  BackupSelector,
  BackupStore,
  CreateBackupRequest,
  DrillReport,
  PruneReport,
  RestoreBackupRequest,
  RestoreBackupResult,
  RestoreVolumeRequest,
  Retention,
  ScheduleBackupsRequest,
  VolumeRestoreResult,
} from './library/backup-types.ts';
export { previewRebuild, previewRestore, rebuildSwarm, restoreSwarm } from './library/recovery.ts';
export type { RebuildRequest, RebuildResult, RestoreRequest, RestoreResult } from './library/recovery.ts';
export { deployStack, previewDeploy, previewRollback, rollbackStack } from './library/stacks.ts';
export type { DeployRequest, DeployResult, RollbackRequest } from './library/stacks.ts';

export interface CreateRequest {
  /** A size such as `2gb`, or a cloud's own type. */
  readonly size: string;
  readonly names: Names;
  /** `sgp1,nyc3/a`: machines are dealt out in turn. */
  readonly region?: string;
  /** Spread by a layout such as `5/3` instead of in turn. */
  readonly topology?: string;
  readonly image?: string;
  readonly spot?: boolean;
  /** How long to wait until the machines are active: `90s`, `10m` (the default); `false`: not at all. */
  readonly wait?: string | false;
  /** Whether what this call made is removed again when some cannot be made. */
  readonly rollback?: boolean;
}

export interface CreateResult {
  /** Those of the names that are there now, new and old, in the order asked. */
  readonly machines: readonly Machine[];
  /** Why some are not made, or not active yet; null when all is as asked. */
  readonly failure: BeltError | null;
}

export interface Joined {
  readonly role: 'manager' | 'worker';
  /** It was a node already. */
  readonly already: boolean;
  /** Members that it cannot reach, which it may need later. */
  readonly warnings: readonly string[];
}

/**
 * Creates the missing machines. Failures are in the result's `failure`. Rejects only before anything is created
 * (`usage`, `range`, `config`, `driver_*`).
 */
export function createMachines(place: Workplace, request: CreateRequest): Promise<CreateResult> {
  const { names, spot = false, wait = '10m', rollback = false, ...rest } = request;
  return on(place, async (workspace) => {
    const asked = await readAsk(workspace, { ...rest, ranges: listOf(names), spot, timeout: wait || '10m' });
    await agreeToCreate(workspace, asked);
    return create(workspace, asked, { wait: wait !== false, rollback });
  });
}

/** The machines of the cluster as the clouds list them now. */
export function listMachines(place: Workplace): Promise<readonly Machine[]> {
  return on(place, async (workspace) => (await currentFleet(workspace, workspace.cluster())).machines);
}

/** Makes managers of machines, in a layout such as `5/3`. An outcome for each; rejects where nothing was begun. */
export function formSwarm(
  place: Workplace,
  request: { readonly topology: string; readonly names: Names; readonly drain?: boolean },
): Promise<Outcome<Joined>[]> {
  const { topology, names, drain } = request;
  return on(place, (workspace) =>
    form(workspace, { topology: parseTopology(topology), names: expandRanges(listOf(names)), drain }),
  );
}

/** Joins machines by the manager `by`. An outcome for each; rejects where nothing was begun. */
export function joinSwarm(
  place: Workplace,
  request: { readonly by: string; readonly names: Names; readonly role?: 'manager' | 'worker' },
): Promise<Outcome<Joined>[]> {
  const { by, names, role = 'worker' } = request;
  return on(place, (workspace) => join(workspace, { by, names: expandRanges(listOf(names)), role }));
}

/** Destroys machines, once the listener has said yes. An outcome for each; `protected` where it says no. */
export function removeMachines(
  place: Workplace,
  names: Names,
  choice: { readonly force?: boolean; readonly drain?: boolean; readonly dissolve?: boolean } = {},
): Promise<Outcome[]> {
  return on(place, (workspace) =>
    remove(workspace, expandRanges(listOf(names)), { force: false, drain: false, ...choice }),
  );
}
