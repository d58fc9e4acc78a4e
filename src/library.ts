/**
 * The `swarmbelt` library. Each function does what the command of the same name does: it uses a directory's `.belt`,
 * reports to a listener, and rejects with a {@link BeltError} (docs/reference/errors.md). Names can be ranges such as
 * `node[1:10]`.
 */
import type { BeltError, Outcome } from './errors.ts';
import { listOf, on } from './library/call.ts';
import type { Names, Workplace } from './library/workplace.ts';
import { confirmCreate } from './operations/machines/confirm-create.ts';
import { resolveCreateRequest } from './operations/machines/create-request.ts';
import { createMachines as create } from './operations/machines/create-machines.ts';
import { formSwarm as form } from './operations/nodes/form-swarm.ts';
import { joinSwarm as join } from './operations/nodes/join-swarm.ts';
import { removeMachines as remove } from './operations/machines/remove-machines.ts';
import type { Machine } from './machines/machine.ts';
import { expandRanges } from './range/expand.ts';
import { parseTopology } from './planning/topology/parse.ts';

export { BeltError, type ErrorCode, type ExitCode, type Outcome } from './errors.ts';
export type { Machine, MachineStatus } from './machines/machine.ts';
export type {
  Listener,
  Preference,
  Question,
  LongTask,
  LongTask as Task,
  WorkspaceEvent,
} from './workspace/listener.ts';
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
  abandonRestore,
  checkBackup,
  createBackup,
  drillBackup,
  extractBackup,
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
import { listFleet } from './workspace/machines.ts';
export { previewRebuild, previewRestore, rebuildSwarm, restoreSwarm } from './library/recovery.ts';
export type { RebuildRequest, RebuildResult, RestoreRequest, RestoreResult } from './library/recovery.ts';
export { deployStack, previewDeploy, previewRollback, rollbackStack } from './library/stacks.ts';
export type { DeployRequest, DeployResult, RollbackRequest } from './library/stacks.ts';
export { adoptSwarm, detachCluster, previewAdoption } from './library/adoption.ts';
export type { AdoptionPreview, AdoptRequest, AdoptResult, DetachResult } from './library/adoption.ts';
export {
  addServers,
  approveMachines,
  createInvitation,
  listInvitations,
  previewAddServers,
  revokeInvitation,
} from './library/servers.ts';
export type {
  AddServersRequest,
  AddServersResult,
  Invitation,
  InvitationRequest,
  IssuedInvitation,
} from './library/servers.ts';
export { issueToken, listTokens, revokeToken } from './library/tokens.ts';
export type { DeployToken, IssueTokenRequest } from './library/tokens.ts';
export { moveVolume, previewVolumeMove } from './library/volumes.ts';
export type { MoveVolumeRequest, MoveVolumeResult } from './library/volumes.ts';

export interface CreateRequest {
  /** A size such as `2gb`, or a cloud's own type. */
  readonly size: string;
  readonly names: Names;
  /** Regions such as `sgp1,nyc3/a`. Machines are assigned round-robin. */
  readonly region?: string;
  /** Distributes machines by a topology such as `5/3` instead of round-robin. */
  readonly topology?: string;
  readonly image?: string;
  readonly spot?: boolean;
  /** How long to wait until the machines are active, such as `90s` or `10m` (the default). `false` does not wait. */
  readonly wait?: string | false;
  /** Whether to remove the machines that this call created if any machine cannot be created. */
  readonly rollback?: boolean;
}

export interface CreateResult {
  /** The requested machines that now exist, whether new or not, in request order. */
  readonly machines: readonly Machine[];
  /** Why some machines were not created or are not active yet. Null on success. */
  readonly failure: BeltError | null;
}

export interface Joined {
  readonly role: 'manager' | 'worker';
  /** Whether the machine was already a node. */
  readonly already: boolean;
  /** Warnings about members that the node cannot reach but may need later. */
  readonly warnings: readonly string[];
}

/**
 * Creates the missing machines. Failures are in the result's `failure`. Rejects only before anything is created
 * (`usage`, `range`, `config`, `driver_*`).
 */
export function createMachines(place: Workplace, request: CreateRequest): Promise<CreateResult> {
  const { names, spot = false, wait = '10m', rollback = false, ...rest } = request;
  return on(place, 'create', async (workspace) => {
    const resolved = await resolveCreateRequest(workspace, {
      ...rest,
      ranges: listOf(names),
      spot,
      timeout: wait || '10m',
    });
    await confirmCreate(workspace, resolved);
    return create(workspace, resolved, { wait: wait !== false, rollback });
  });
}

/** Lists the cluster's machines, as currently reported by the clouds. */
export function listMachines(place: Workplace): Promise<readonly Machine[]> {
  return on(place, 'ls', async (workspace) => (await listFleet(workspace)).machines);
}

/**
 * Forms a swarm of managers in a topology such as `5/3`. Returns one outcome per machine. Rejects if the operation
 * cannot start.
 */
export function formSwarm(
  place: Workplace,
  request: { readonly topology: string; readonly names: Names; readonly drain?: boolean },
): Promise<Outcome<Joined>[]> {
  const { topology, names, drain } = request;
  return on(place, 'swarm form', (workspace) =>
    form(workspace, { topology: parseTopology(topology), names: expandRanges(listOf(names)), drain }),
  );
}

/** Joins machines through the manager `by`. Returns one outcome per machine. Rejects if the operation cannot start. */
export function joinSwarm(
  place: Workplace,
  request: { readonly by: string; readonly names: Names; readonly role?: 'manager' | 'worker' },
): Promise<Outcome<Joined>[]> {
  const { by, names, role = 'worker' } = request;
  return on(place, 'swarm join', (workspace) => join(workspace, { by, names: expandRanges(listOf(names)), role }));
}

/** Destroys machines after the listener confirms. Returns one outcome per machine. Throws `protected` if declined. */
export function removeMachines(
  place: Workplace,
  names: Names,
  choice: { readonly force?: boolean; readonly drain?: boolean; readonly dissolve?: boolean } = {},
): Promise<Outcome[]> {
  return on(place, 'rm', (workspace) =>
    remove(workspace, expandRanges(listOf(names)), { force: false, drain: false, ...choice }),
  );
}
