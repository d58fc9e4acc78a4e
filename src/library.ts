/**
 * The `swarmbelt` library. Each function does what the command of the same name does: it uses a directory's `.belt`,
 * reports to a listener, and rejects with a {@link BeltError} (docs/reference/errors.md). Names can be ranges such as
 * `node[1:10]`.
 */
export { BeltError, type ErrorCode, type ExitCode, type Outcome } from './errors.ts';
export type { Machine, MachineStatus } from './machines/machine.ts';
export type {
  Listener,
  Preference,
  Question,
  LongTask,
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
export { previewRecover, recover } from './library/recover.ts';
export type { RecoverPreview, RecoverRequest, RecoverResult } from './library/recover.ts';
export { previewRebuild, rebuildSwarm } from './library/recovery.ts';
export type { RebuildRequest, RebuildResult } from './library/recovery.ts';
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
export { listAccess, rotateLogKey } from './library/access.ts';
export type { AccessHolder, AccessList, UnknownAccess } from './library/access.ts';
export { issueToken, listTokens, revokeToken } from './library/tokens.ts';
export type { DeployToken, IssueTokenRequest } from './library/tokens.ts';
export { moveVolume, previewVolumeMove } from './library/volumes.ts';
export type { MoveVolumeRequest, MoveVolumeResult } from './library/volumes.ts';
export { listMachines } from './library/list-machines.ts';
export { createMachines, previewCreate, previewRemove, removeMachines } from './library/machines.ts';
export type { CreateRequest, CreateResult, RemoveOptions } from './library/machines.ts';
export { formSwarm, joinSwarm, previewForm, previewJoin } from './library/membership.ts';
export type { FormRequest, Joined, JoinRequest } from './library/membership.ts';
