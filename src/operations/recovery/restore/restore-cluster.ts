/** `belt backup restore` of a whole cluster, or only of its folder. */
import { readFileSync } from 'node:fs';

import { BeltError, failureIn } from '../../../errors.ts';
import type { BackupEntry } from '../../../planning/backups/specification.ts';
import type { ServiceHealth } from '../../../planning/tasks/service-health.ts';
import { readBackupState } from '../../../swarm/backups/record.ts';
import { endDryRun, stepOn } from '../../../workspace/propose.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { OpenBackup } from '../../backup-store/backup-files.ts';
import { rememberLocation } from '../../backup-store/destination.ts';
import { type BackupChoice, catalogBeside, type ChosenBackup, findBackup } from '../../backup-store/list-backups.ts';
import type { FileEntry } from '../../backup-store/formats/separate-files.ts';
import { type BackupDescription, describeEntry } from '../../backup/inspect-backups.ts';
import { describeFile, openStateFile } from '../../backup/inspect-files.ts';
import { shareDestination } from '../../backup-schedules/write-destination.ts';
import { recreateFolder } from './cluster-from-backup.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import type { Findings } from './context.ts';
import { commonOptions, machineOptions, type RestoreRequest } from './request.ts';
import { restoreCluster, withLostManagers } from './restore.ts';
import { readRestoreInputs } from './restore-inputs.ts';
import { noteRetiredKeys, replaceRetiredKeys, withRetiredKeys } from './retired-keys.ts';
import { resultOf } from './result.ts';
import type { StateFile } from './source.ts';
import { clusterFiles } from '../../../state/cluster.ts';
import { noteUnrecorded } from '../../certs/unrecorded.ts';
import { findStillRunning, withStillRunning } from '../../lifecycle/still-running.ts';
import { withDrainedNodes } from '../../../planning/recovery/defects.ts';
import { findDrainedNodes, toleratingDefects } from '../drained-nodes.ts';

export interface RestoredCluster extends Pick<Findings, 'balancers' | 'controller'> {
  readonly backup: BackupDescription;
  /** Whether an earlier run had already restored the managers from this backup. */
  readonly already: boolean;
  readonly volumes: readonly VolumeOutcome[];
  readonly services: ServiceHealth | null;
  readonly schedule: BackupEntry | null;
  readonly warnings: readonly string[];
  /** Everything that is not back. */
  readonly failure: BeltError | null;
}

/** Throws `refused` for volume archives. */
async function requireState(ws: Workspace, found: FileEntry, choice: BackupChoice): Promise<OpenBackup> {
  const open = await openStateFile(ws, found, choice);
  if (open !== null) return open;
  throw new BeltError('refused', `Backup ${found.id} only has volumes`, { hint: 'Specify one of them with --volume.' });
}

async function stateFileOf(ws: Workspace, found: FileEntry, request: RestoreRequest): Promise<StateFile> {
  const { id, location } = request;
  const isChosen = id !== 'latest';
  const from = location === undefined ? [] : ['--from', location];
  return {
    ...(await requireState(ws, found, request)),
    isChosen: isChosen || found.isNamed === true,
    beside: isChosen && !found.isNamed ? await catalogBeside(ws, request) : null,
    resume: ['backup', 'restore', id, ...from, ...machineOptions(request), ...commonOptions(request)],
  };
}

/** Throws as `chooseBackup()` refuses, and as {@link restoreCluster} does. */
export async function restoreFromBackup(origin: Workspace, request: RestoreRequest): Promise<RestoredCluster> {
  const tolerant = toleratingDefects(origin);
  const restored = await withLostManagers(tolerant, request, (ws) => findAndRestore(ws, request));

  // `belt recover` reports them at its own end.
  if (origin.choice.defects !== undefined) {
    await noteRetiredKeys(tolerant.with({})).catch(failureIn);
    return restored;
  }

  const withKeys = withRetiredKeys(restored.failure, await replaceRetiredKeys(tolerant.with({})));
  const failure = withDrainedNodes(withKeys, await findDrainedNodes(tolerant));
  return { ...restored, failure: withStillRunning(failure, await findStillRunning(tolerant)) };
}

async function findAndRestore(ws: Workspace, request: RestoreRequest): Promise<RestoredCluster> {
  const found = await findBackup(ws, { ...request, purpose: 'restore', machines: machineOptions(request) });
  if ((request.plannedId ?? found.id) !== found.id)
    throw new BeltError(
      'refused',
      `The plan named backup ${request.plannedId}, but the latest one is ${found.id} now`,
      {
        hint: { rerun: true, text: 'If the former cluster still takes backups, it is running.' },
      },
    );

  const chosen = found.format === 'backup' ? found : await stateFileOf(ws, found, request);
  const restore = await restoreCluster(ws, chosen, request);

  const { already, volumes, warnings, failure } = resultOf(restore);
  const { health, balancers, controller } = restore.findings;
  const { schedule } = await withSwarm(restore.ws, restore.ws.cluster(), readBackupState);
  return {
    already,
    backup: found.format === 'backup' ? describeEntry(found.entry) : describeFile(ws, found, restore.source),
    volumes,
    services: health.services,
    balancers,
    controller,
    schedule: schedule?.entry ?? null,
    warnings,
    failure,
  };
}

/** Recreates only the cluster's folder, so that machines can be created in it before the restore. Returns its name. */
async function restoreFolder(ws: Workspace, chosen: ChosenBackup | OpenBackup, choice: BackupChoice): Promise<string> {
  const state = 'entry' in chosen ? await readRestoreInputs(ws, chosen, choice) : chosen;
  const { clusterName } = state.backup.agents;
  // A dry run in a temporary project continues with the folder (`withScratchFolder()`).
  if (ws.choice.home === undefined) endDryRun(ws, stepOn('restore', [clusterName], 'recreate the cluster folder'));

  await recreateFolder(ws, state, choice);
  if ('entry' in chosen && ws.choice.dryRun !== true) {
    rememberLocation(ws, chosen.destination);
    await shareDestination(ws, chosen.destination);
  }
  return clusterName;
}

/** `--folder-only`. */
export async function restoreFolderFromBackup(ws: Workspace, choice: BackupChoice): Promise<string> {
  const found = await findBackup(ws, { ...choice, purpose: 'open' });
  const name = await restoreFolder(
    ws,
    found.format === 'backup' ? found : await requireState(ws, found, choice),
    choice,
  );

  const files = clusterFiles(ws.home, name);
  if (ws.choice.dryRun !== true) noteUnrecorded(files, [readFileSync(files.operatorCertificate, 'utf8')]);
  return name;
}
