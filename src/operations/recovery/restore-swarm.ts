/** Restores a swarm that has lost all its managers from a file of `belt swarm backup`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { clusterExists } from '../../state/cluster.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { SPEC_TAG } from '../../machines/machine.ts';
import { endWithPreview, type Preview } from '../preview.ts';
import { excludedLines } from './backup-contents.ts';
import { type OpenBackup, type OpenOptions, readBackup } from '../backup-store/backup-files.ts';
import { clusterFromBackup } from './cluster-from-backup.ts';
import { prepareRestore, type RestoreTarget } from './plan-restore.ts';
import { VolumeRestore } from './restore-volumes.ts';
import { reconnectBalancers } from './restore-balancers.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { IMAGES_ADVICE } from '../../planning/volumes/excluded.ts';
import { findVolumeSources, type VolumeSourceOptions } from './find-volumes.ts';
import { cmd, formatHint, type HintInput } from '../../hint.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { completeListener, type Question } from '../../workspace/listener.ts';
import { allSteps, type Restored, type RestoreParts, restoreBackup, volumeLines } from './run-restore.ts';
import { endClusterRestore, commonOptions } from './restore-record.ts';
import { publishHistory } from './after-restore.ts';
import { taskOn } from './restore-tasks.ts';

/** The request that both the command line and the library build. */
export interface RestoreRequest extends OpenOptions, RestoreTarget {
  /** A path, a URL or `latest`. */
  readonly file: string;
  /** Restore only nodes, labels and certificates. */
  readonly withoutServices: boolean;
  readonly saved?: VolumeSourceOptions['saved'];
}

/** The dry run. A lost cluster folder is recreated in a temporary directory, so that the project does not change. */
async function previewRestore(ws: Workspace, request: RestoreRequest): Promise<Preview> {
  const preview = async (on: Workspace): Promise<Preview> => {
    const { backup, file } = await openBackup(on, request);
    const volumes = await findVolumes(on, backup, { ...request, found: file });
    const plan = await prepareRestore(on, backup, request);
    ws.tell('backup_note', `Using ${file} (${backup.agents.takenAt})`);
    return {
      steps: allSteps(plan, fileRestore(on, { backup, file }, request, volumes)),
      warnings: [...plan.verdict.warnings, ...volumeLines(volumes), ...restoreWarnings(backup, volumes)],
    };
  };
  return withScratchFolder(ws, preview);
}

async function findVolumes(ws: Workspace, backup: FullBackup, options: VolumeSourceOptions): Promise<VolumeRestore> {
  const volumes = new VolumeRestore(
    backup,
    await findVolumeSources(ws, backup, options),
    lacksImages(backup) ? 0 : undefined,
  );
  await volumes.findDisks(ws);
  return volumes;
}

const lacksImages = ({ excluded }: FullBackup): boolean =>
  excluded?.images.some((image) => storedDigest(image) !== null) === true;

/** An approval belongs to a project, so none can be given in advance for a temporary one. */
const TRUST_WITHOUT_FOLDER: HintInput = {
  text: "Approving the backup's settings requires the cluster's folder. Recreate it first: rerun the command with --folder-only instead of --dry-run and --create.",
  commands: [cmd`belt cluster config --trust`],
};

/** Runs `preview` in a temporary project if the cluster's folder is lost. */
export async function withScratchFolder(ws: Workspace, preview: (ws: Workspace) => Promise<Preview>): Promise<Preview> {
  if (clusterExists(ws.home, ws.clusterName)) return preview(ws);
  const scratch = mkdtempSync(path.join(tmpdir(), 'belt-dry-run-'));
  const home = { ...ws.home, folder: path.join(scratch, '.belt') };
  const listener = completeListener(ws.listener);
  const ask = async (question: Question): Promise<boolean> => {
    await ws.ask(question).catch((error: unknown) => {
      if (question.code !== 'file_effects' || !isBeltError(error, 'protected')) throw error;
      throw new BeltError('protected', error.message, { hint: TRUST_WITHOUT_FOLDER });
    });
    return true;
  };

  try {
    return await preview(
      new Workspace(ws.ports, { ...listener, ask }, { ...ws.choice, home }, ws.command, ws.consents),
    );
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Restores the swarm after confirmation. Throws `usage`, and as {@link prepareRestore} does. */
export async function restoreSwarm(
  ws: Workspace,
  request: RestoreRequest,
): Promise<{ readonly restored: Restored; readonly file: string; readonly takenAt: string }> {
  if (ws.choice.dryRun) endWithPreview(ws, await previewRestore(ws, request));

  const { backup, digest, file } = await openBackup(ws, request);
  const volumes = await findVolumes(ws, backup, { ...request, found: file });
  const parts = fileRestore(ws, { backup, file }, request, volumes);
  const { lockedOut, ...restored } = await restoreBackup(ws, backup, request, { ...parts, digest });

  // This kind of backup never has the SSH key, so the restore does not promise access.
  const access = lockedOut === null ? [] : [`${lockedOut.message} ${formatHint(lockedOut.hint ?? '')}`];
  const warnings = [...restored.warnings, ...access, ...restoreWarnings(backup, volumes), ...parts.warnings];
  return { restored: { ...restored, warnings }, file, takenAt: backup.agents.takenAt };
}

/** The parts of a restore from a file of `belt swarm backup`. Its tasks fill `warnings`. */
function fileRestore(
  ws: Workspace,
  { backup, file }: Omit<OpenBackup, 'digest'>,
  request: RestoreRequest,
  volumes: VolumeRestore,
): RestoreParts & { readonly warnings: readonly string[] } {
  const { create, managers } = request;
  const target = create === false ? managers : ['--create', ...(create === true ? [] : [create])];
  const resume = ['swarm', 'restore', request.file, ...target, ...commonOptions(request)];
  const warnings: string[] = [];
  const finish = async (on: Workspace): Promise<void> => {
    warnings.push(...(await reconnectBalancers(on)));
    await withSwarm(on, on.cluster(), async (swarm) => {
      await publishHistory(
        on,
        swarm,
        volumes.copies.map(({ volume }) => volume),
        request.saved?.destination,
      );
      await endClusterRestore(on, swarm);
    });
  };
  return {
    record: { version: 1, backup: file, startedAt: ws.ports.now(), resume },
    volumes,
    notes: excludedLines(backup, volumes.copies),
    after: taskOn(
      'update',
      [backup.agents.clusterName],
      'reconnect any load balancers, and record the restore',
      finish,
    ),
    warnings,
  };
}

/** Recreates only the cluster folder, so that machines can be created in it before the restore. */
export async function restoreFolder(
  ws: Workspace,
  request: RestoreRequest,
): Promise<{ readonly cluster: string; readonly created: boolean }> {
  const created = !clusterExists(ws.home, ws.clusterName);
  const open = await readBackup(ws, request.file, request);
  await clusterFromBackup(ws, open, request.identity);
  return { cluster: open.backup.agents.clusterName, created };
}

/** Reads the backup, and recreates the cluster folder from it if that is lost. */
async function openBackup(ws: Workspace, request: RestoreRequest): Promise<OpenBackup> {
  const open = await readBackup(ws, request.file, request);
  await clusterFromBackup(ws, open, request.identity);
  return request.withoutServices ? { ...open, backup: { ...open.backup, docker: null } } : open;
}

/** Warnings about what the operator has to restore separately. */
function restoreWarnings(backup: FullBackup, volumes?: VolumeRestore): string[] {
  const { agents, machines } = backup;
  const wasDeclared =
    machines.some(({ tags }) => tags[SPEC_TAG] !== undefined) ||
    agents.journal?.some(({ action }) => action === 'apply');
  const healing =
    'Healing stays off after a restore. Run belt apply to declare the groups again, so that belt keep works.';
  const unattended =
    'This backup does not restore backup schedules or the controller. Run belt backup schedule and belt controller install.';
  return [
    ...excludedLines(backup, volumes?.copies).map((line) =>
      line.replace(IMAGES_ADVICE, ' Run belt deploy --build in each project to start their services.'),
    ),
    ...(wasDeclared ? [healing] : []),
    ...(backup.isScheduled || backup.folder?.isUnattended ? [unattended] : []),
  ];
}
