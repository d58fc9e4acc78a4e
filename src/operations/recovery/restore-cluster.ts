import path from 'node:path';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Hint } from '../../hint.ts';
import { hasClusterState } from '../../planning/backups/manifest.ts';
import type { BackupEntry } from '../../planning/backups/specification.ts';

import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { readBackupState } from '../../swarm/backups/record.ts';
import { formerManagers } from '../../planning/recovery/recreate-plan.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { endWithPreview, type Preview } from '../preview.ts';
import { clusterFromBackup } from './cluster-from-backup.ts';
import type { BackupChoice, ChosenBackup } from '../backup-store/list-backups.ts';
import { prepareRestore, type RestoreTarget } from './plan-restore.ts';
import { withScratchFolder } from './restore-swarm.ts';
import { allSteps, type Restored, restoreBackup, restoreFailure } from './run-restore.ts';
import type { VolumeOutcome } from './restore-volumes.ts';
import { rememberLocation } from '../backup-store/destination.ts';
import { type BackupDescription, describeEntry, type OpenState, openState } from '../backups/inspect-backups.ts';
import { gapsOf, readRestoreInputs, type RestoreInputs } from './restore-inputs.ts';
import { shareDestination } from '../backups/write-destination.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { restoredCredentials } from './restore-resources.ts';
import { type ClusterRestoreRequest, ClusterTasks, resumeCommand } from './cluster-tasks.ts';
import { unsavedCopies } from '../../planning/volumes/remains.ts';
import { migrationBetween } from '../../planning/backups/migrations.ts';
import { describeData } from '../../planning/volumes/copies.ts';
import { planOnto } from './plan-onto.ts';
import { ontoSteps, replaceMachines, updateClusterFile } from './restore-onto.ts';
import { confirmRecovery } from './ask-witnesses.ts';

export interface RestoredCluster {
  readonly backup: BackupDescription;
  /** Whether an earlier run had already restored the managers from this backup. */
  readonly already: boolean;
  readonly volumes: readonly VolumeOutcome[];
  readonly services: ServiceHealth | null;
  readonly balancers: readonly { readonly name: string; readonly address: string | null }[];
  /** The managers that run the controller. */
  readonly controller: readonly string[];
  readonly schedule: BackupEntry | null;
  readonly warnings: readonly string[];
  /** Everything that is not back. */
  readonly failure: BeltError | null;
}

/** Recreates only the cluster folder, so that machines can be created in it before the restore. Returns its name. */
export async function restoreClusterFolder(ws: Workspace, choice: BackupChoice, chosen: ChosenBackup): Promise<string> {
  const inputs = await readRestoreInputs(ws, chosen, choice);
  const { cluster } = inputs.entry.manifest;
  endDryRun(ws, stepOn('restore', [cluster], 'recreate the cluster folder'));
  await recreateFolder(ws, inputs, choice);
  rememberLocation(ws, inputs.destination);
  await shareDestination(ws, inputs.destination);
  return cluster;
}

/** The dry run. */
async function previewClusterRestore(
  ws: Workspace,
  request: ClusterRestoreRequest,
  chosen: ChosenBackup,
): Promise<Preview> {
  const inputs = await readRestoreInputs(ws, chosen, request);
  return withScratchFolder(ws, async (on) => {
    await recreateFolder(on, inputs, request);
    if (request.onto !== undefined) {
      const onto = await planOnto(on, request, inputs);
      const steps = ontoSteps(onto, await new ClusterTasks(on, request, onto.inputs).parts());
      return { steps, warnings: [...onto.doubts, ...onto.notes, ...(await describeRestore(on, onto.inputs))] };
    }

    const plan = await prepareRestore(on, inputs.backup, targetOf(request, inputs));
    ws.tell('backup_note', `Using backup ${inputs.entry.manifest.id} in ${inputs.destination.to}`);
    const steps = allSteps(plan, await new ClusterTasks(on, request, inputs).parts());
    return { steps, warnings: [...plan.verdict.warnings, ...(await describeRestore(on, inputs))] };
  });
}

/** Throws `refused` while a manager of the original cluster answers. Safe to rerun with the same backup. */
export async function restoreClusterAndNodes(
  ws: Workspace,
  request: ClusterRestoreRequest,
  chosen: ChosenBackup,
): Promise<RestoredCluster & { readonly nodes: Restored }> {
  if (ws.choice.dryRun) endWithPreview(ws, await previewClusterRestore(ws, request, chosen));

  const inputs = await readRestoreInputs(ws, chosen, request);
  await recreateFolder(ws, inputs, request);
  if (request.onto === undefined) return restoreInputs(ws, request, inputs);

  const onto = await planOnto(ws.with({}), request, inputs);
  for (const note of onto.notes) ws.tell('backup_note', note);
  const question = `Restore the backup of ${inputs.backup.agents.takenAt} on these servers, and forget the former machines?`;
  const notes = ['Changes since the backup will be lost.', ...(await describeRestore(ws, onto.inputs))];
  await confirmRecovery(ws, 'restore', [question, ...notes].join(' '), onto.doubts);

  await replaceMachines(ws.with({}), onto);
  const restored = await restoreInputs(ws.with({}), request, onto.inputs);
  await updateClusterFile(ws.with({}), onto);
  return restored;
}

async function restoreInputs(
  ws: Workspace,
  request: ClusterRestoreRequest,
  inputs: RestoreInputs,
): Promise<RestoredCluster & { readonly nodes: Restored }> {
  const { entry, backup, setup } = inputs;
  const tasks = new ClusterTasks(ws, request, inputs);
  const parts = {
    ...(await tasks.parts()),
    notes: await describeRestore(ws, inputs),
    isConfirmed: request.onto !== undefined,
  };
  const { lockedOut, ...restored } = await restoreBackup(ws, backup, targetOf(request, inputs), parts);

  const {
    health,
    failures,
    volumes: { outcomes },
  } = tasks;
  const { schedule } = await withSwarm(ws, ws.cluster(), readBackupState);
  const lost = restoreFailure({ ...restored, volumes: outcomes });
  const problems = [...(lost === null ? [] : [lost.message]), ...failures, ...health.problems];
  const unreachable =
    restored.silent.length === 0
      ? []
      : [
          `${compressNames(restored.silent)} did not respond. Start the machines, and rerun this restore with the ID ${entry.manifest.id} to rejoin them before belt apply replaces them.`,
        ];
  const again = request.isNewest ? 'run belt backup restore' : 'rerun the command';
  const lacksData = outcomes.some(({ status }) => status === 'failed');
  const alternatives = lacksData
    ? ' To use another backup of one volume, add --volume. To start without it, run belt deploy --allow-data-loss.'
    : '';
  const hint = {
    commands: [cmd`belt ${resumeCommand(request, inputs)}`],
    text: `Fix the cause, and ${again} with the ID ${entry.manifest.id}.${alternatives}`,
  };
  return {
    nodes: restored,
    already: restored.already,
    backup: describeEntry(entry),
    volumes: outcomes,
    services: health.services,
    balancers: tasks.balancers,
    controller: tasks.controller,
    schedule: schedule?.entry ?? null,
    warnings: [
      ...restored.warnings,
      ...unreachable,
      ...gapsOf(inputs),
      ...unsavedCopies(backup.data ?? []),
      ...tasks.warnings,
      ...(setup.records['groups'] == null ? [] : ['The groups are paused until you run belt apply.']),
    ],
    failure: failureOf(problems, hint, lockedOut),
  };
}

/** The commands that repair SSH access come first, because the other problems may follow from it. */
function failureOf(problems: readonly string[], advice: Hint, lockedOut: BeltError | null): BeltError | null {
  if (problems.length === 0) return lockedOut;
  if (lockedOut === null) return new BeltError('partly', problems.join('\n'), { hint: advice });
  const hint = { commands: lockedOut.hint?.commands ?? [], text: `${lockedOut.hint?.text} ${advice.text}` };
  return new BeltError('partly', [lockedOut.message, ...problems].join('\n'), { hint });
}

/** Without `--create` or machines, the former managers' machines are used. */
function targetOf(request: RestoreTarget, { backup, catalog }: RestoreInputs): RestoreTarget {
  if (request.create !== false && request.managers.length > 0)
    throw new BeltError('usage', '--create cannot be used with --managers');

  const target = { ...request, newestBackupAt: catalog.entries[0]?.manifest.takenAt };
  return request.create !== false || request.managers.length > 0
    ? target
    : { ...target, managers: formerManagers(backup.agents.nodes).map(({ name }) => name) };
}

/** The CA and the SSH key come from the newest backup, so that an older one does not bring back retired keys. */
async function recreateFolder(ws: Workspace, inputs: RestoreInputs, { force }: BackupChoice): Promise<void> {
  if (clusterExists(ws.home, ws.clusterName)) return;
  const { backup, catalog, entry, destination, setup } = inputs;
  const newest = catalog.entries.find(hasClusterState) ?? entry;
  const keepOwn = (error: unknown): OpenState => {
    ws.tell(
      'backup_damaged',
      `${failureIn(error).message}. If the CA or the SSH key was rotated after backup ${entry.manifest.id}, rotate it again.`,
    );
    return inputs;
  };
  const current = newest === entry ? inputs : await openState(ws, { ...inputs, entry: newest }, force).catch(keepOwn);
  const folder = backup.folder &&
    current.backup.folder && {
      ...current.backup.folder,
      config: backup.folder.config,
      hostKeys: backup.folder.hostKeys,
    };
  await clusterFromBackup(ws, { file: inputs.file, backup: { ...backup, folder } }, undefined, {
    sshKey: current.setup.sshKey ?? setup.sshKey,
    backupKey: `${destination.identities.keys.join('\n')}\n`,
  });
  if (ws.choice.home === undefined) protectProject(ws, [path.resolve(ws.ports.cwd, destination.identities.file)]);
}

async function describeRestore(ws: Workspace, inputs: RestoreInputs): Promise<string[]> {
  const credentials = await restoredCredentials(ws, inputs);
  return [
    ...gapsOf(inputs),
    ...unsavedCopies(inputs.backup.data ?? []),
    ...olderThanMigrations(inputs),
    `The restored cluster takes over ${inputs.destination.to}.`,
    ...(credentials.length === 0 ? [] : [`These go onto the managers: ${credentials.join('; ')}.`]),
  ];
}

/** The releases, which name the migrations, can only be read once the swarm is back. */
function olderThanMigrations({ entry, wanted }: RestoreInputs): string[] {
  return wanted.flatMap(({ name, version }) => {
    if (version === undefined || version.id >= entry.manifest.id) return [];
    const releases = entry.manifest.releases?.filter(({ stack }) =>
      version.releases?.some((one) => one.stack === stack),
    );
    const hasMigrated = migrationBetween(version, { ...version, releases }) !== null;
    return hasMigrated ? `The ${describeData(name)} is from before a migration of the restored release.` : [];
  });
}
