/** `belt backup restore`: brings back the whole cluster, and succeeds only if the application is healthy again. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, failureIn } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { type DataVersion, hasClusterState } from '../../planning/backups/manifest.ts';
import type { BackupEntry } from '../../planning/backups/specification.ts';

import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { CLUSTER_FILE } from '../../state/find-home.ts';
import { claimDestination, readOwner } from '../../swarm/backups/ownership.ts';
import { readBackupState, resultsOf, updateBackupState } from '../../swarm/backups/record.ts';
import { formerManagers } from '../../planning/recovery/recreate-plan.ts';
import { awaitStarted } from '../../swarm/volumes/volume-services.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findUpward } from '../declaration/declared.ts';
import { describeCluster } from '../cluster-file/describe-cluster.ts';
import type { Preview } from '../preview.ts';
import { clusterFromBackup } from './cluster-from-backup.ts';
import { newerArchive } from './find-volumes.ts';
import { checkLatest } from './newest-backup.ts';
import { prepareRestore, type RestoreTarget } from './plan-restore.ts';
import { type Restored, restoreBackup, restoreFailure, withScratchFolder } from './restore-swarm.ts';
import { type VolumeOutcome, VolumeRestore } from './restore-volumes.ts';
import type { DataSource } from './restore-copy.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';
import { awaitApplication } from './await-application.ts';
import { sourceOf } from './data-source.ts';
import { rememberLocation } from '../backup-store/destination.ts';
import { restoreLayers, savedLayers } from '../backups/image-layers.ts';
import {
  type BackupChoice,
  type BackupDescription,
  describeEntry,
  type OpenState,
  openState,
} from '../backups/inspect-backups.ts';
import { gapsOf, readRestoreInputs, type RestoreInputs } from './restore-inputs.ts';
import { shareDestination } from '../backups/write-destination.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { hasSetup, repeatGroupSetup, restoreGroups, savedGroups } from './restore-groups.ts';
import type { ClusterSetup } from '../backup-store/cluster-setup.ts';
import { declaredAddresses } from '../load-balancers/find-balancers.ts';
import { startController, savedClusterOf, restoredCredentials, kindsToRestore } from './restore-resources.ts';
import { restoreRecords } from '../resources/copied-records.ts';
import { endWithPreview } from '../preview.ts';

export interface ClusterRestoreRequest extends BackupChoice, RestoreTarget {
  /** How long the services and balancers may take to become healthy, ms. */
  readonly timeoutMs: number;
  /** Leave out Docker's Swarm state, which requires the former managers' addresses. */
  readonly withoutServices: boolean;
  /** The caller has found no newer backup in any format. */
  readonly isNewest?: boolean;
}

export interface RestoredCluster {
  readonly backup: BackupDescription;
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
export async function restoreClusterFolder(ws: Workspace, choice: BackupChoice): Promise<string> {
  const inputs = await readRestoreInputs(ws, choice);
  const { cluster } = inputs.entry.manifest;
  endDryRun(ws, stepOn('restore', [cluster], 'recreate the cluster folder'));
  await recreateFolder(ws, inputs, choice);
  rememberLocation(ws, inputs.destination);
  await shareDestination(ws, inputs.destination);
  return cluster;
}

/** The dry run. */
async function previewClusterRestore(ws: Workspace, request: ClusterRestoreRequest): Promise<Preview> {
  const inputs = await readRestoreInputs(ws, request);
  if (!request.isNewest) await checkLatest(ws, request, inputs);
  return withScratchFolder(ws, async (on) => {
    await recreateFolder(on, inputs, request);
    const { steps, verdict } = await prepareRestore(on, inputs.backup, targetOf(request, inputs));
    ws.tell('backup_note', `Using backup ${inputs.entry.manifest.id} in ${inputs.destination.to}`);
    return { steps, warnings: [...verdict.warnings, ...(await describeRestore(on, inputs))] };
  });
}

/** Throws `refused` while a manager of the original cluster answers. Safe to rerun with the same backup. */
export async function restoreCluster(ws: Workspace, request: ClusterRestoreRequest): Promise<RestoredCluster> {
  const { nodes: _nodes, ...cluster } = await restoreClusterAndNodes(ws, request);
  return cluster;
}

/** Unless the operator has chosen an ID or a destination, a newer archive of `belt volume backup` wins. */
async function openData(
  ws: Workspace,
  { id, location, isNewest, identity, force = false }: ClusterRestoreRequest,
  { backup, destination }: RestoreInputs,
  version: DataVersion,
): Promise<DataSource> {
  const saved = sourceOf(destination, version);
  if (!isNewest && (id !== 'latest' || location !== undefined)) return saved;
  return (await newerArchive(ws, { backup, to: destination.to }, version, { identity, force })) ?? saved;
}

/** As {@link restoreCluster}, with the outcome for each node. */
export async function restoreClusterAndNodes(
  ws: Workspace,
  request: ClusterRestoreRequest,
): Promise<RestoredCluster & { readonly nodes: Restored }> {
  if (ws.choice.dryRun) endWithPreview(ws, await previewClusterRestore(ws, request));

  const inputs = await readRestoreInputs(ws, request);
  if (!request.isNewest) await checkLatest(ws, request, inputs);
  const { destination, entry, backup, setup } = inputs;

  await recreateFolder(ws, inputs, request);
  const failures: string[] = [];
  const step = <T>(what: string, act: () => Promise<T>): Promise<T | undefined> =>
    act().catch((error: unknown) => void failures.push(`Failed to ${what}: ${failureIn(error).message}`));
  const sources = inputs.wanted.map(({ name: volume, node, version }) => ({
    volume,
    node,
    isRequired: true,
    mount: version?.mount,
    open: version ? () => openData(ws, request, inputs, version) : null,
  }));
  const volumes = new VolumeRestore(backup, sources, 0);
  const generation = Math.max(ws.ports.now(), ((await readOwner(destination.store))?.generation ?? 0) + 1);
  // A group's setup may mount the disks that the data belongs on.
  const defersData = Object.values((await savedGroups(setup)).groups).some(hasSetup);
  let lockedOut = null as BeltError | null;
  const restored = await restoreBackup(ws, backup, targetOf(request, inputs), inputs.digest, volumes, {
    notes: await describeRestore(ws, inputs),
    // A full or read-only store must not prevent a recovery. The claim is repeated, and reported, at the end.
    begin: () => claimDestination(destination, generation).catch(failureIn),
    onLockedOut: (error) => {
      lockedOut = error;
    },
    layers: savedLayers(destination, entry.manifest.layers),
    images: (swarm) =>
      step('restore the images', () =>
        restoreLayers(ws, swarm, destination, { images: setup.images, layers: entry.manifest.layers }),
      ),
    defersData,
  });
  rememberLocation(ws, destination);
  await shareDestination(ws, destination);
  await step('take over the destination', () => claimDestination(destination, generation));
  const kindWarnings: string[] = [];
  const { schedule } = await withLeasedSwarm(ws, async (leased, swarm) => {
    await updateBackupState(swarm, (state) => ({
      generation,
      ...resultsOf(destination.to, inputs.catalog.entries, state),
    }));
    await restoreRecords(swarm, setup.records);
    await restoreGroups(leased, swarm, setup);
    if (defersData) await step("run the groups' setup", () => repeatGroupSetup(leased));
    if (defersData)
      await leased.during('restore', 'restoring data', null, (report) =>
        withVolumeAccess(leased, (access) => volumes.restore(leased, access, (note) => report({ note }))),
      );
    for (const { name, run } of kindsToRestore(setup))
      await step(`restore the ${name}`, async () =>
        kindWarnings.push(...(await run(leased, swarm, savedClusterOf(inputs)))),
      );
    return readBackupState(swarm);
  });
  const controller = await step('restore the controller', () => startController(ws, inputs));
  await step('write the cluster file', () => writeLostClusterFile(ws, setup));
  const { outcomes } = volumes;
  const health = await awaitApplication(
    ws,
    outcomes.flatMap(({ stopped }) => stopped),
    request.timeoutMs,
  );
  // This also keeps `docker service rollback` from returning to the stopped service.
  if (health.problems.length === 0 && volumes.started.length > 0)
    await step('start the services', () =>
      withSwarm(ws, ws.cluster(), (swarm) =>
        awaitStarted(swarm, volumes.started, {
          timeoutMs: request.timeoutMs,
          signal: ws.signal,
          report: () => undefined,
        }),
      ),
    );
  const balancers = await step('list the load balancers', () => declaredAddresses(ws));
  const lost = restoreFailure({ ...restored, volumes: outcomes });
  const problems = [...(lost === null ? [] : [lost.message]), ...failures, ...health.problems];
  const unreachable = restored.silent.length === 0 ? [] : [`${compressNames(restored.silent)} did not respond`];
  const again = request.isNewest ? 'run belt backup restore' : 'rerun the command';
  const hint = `Fix the cause, and ${again} with the ID ${entry.manifest.id}. To use another backup of one volume, add --volume.`;
  return {
    nodes: restored,
    backup: describeEntry(entry),
    volumes: outcomes,
    services: health.services,
    balancers: balancers ?? [],
    controller: controller ?? [],
    schedule: schedule?.entry ?? null,
    warnings: [
      ...restored.warnings,
      ...unreachable,
      ...gapsOf(inputs),
      ...kindWarnings,
      ...(setup.records['groups'] == null ? [] : ['The groups are paused until you run belt apply.']),
    ],
    failure: failureOf(problems, hint, lockedOut),
  };
}

/** The commands that repair SSH access come first, because the other problems may follow from it. */
function failureOf(problems: readonly string[], advice: string, lockedOut: BeltError | null): BeltError | null {
  if (problems.length === 0) return lockedOut;
  if (lockedOut === null) return new BeltError('partly', problems.join('\n'), { hint: advice });
  const hint = { commands: lockedOut.hint?.commands ?? [], text: `${lockedOut.hint?.text} ${advice}` };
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
    `The restored cluster takes over ${inputs.destination.to}.`,
    ...(credentials.length === 0 ? [] : [`These go onto the managers: ${credentials.join('; ')}.`]),
  ];
}

/** The next `belt apply` requires a cluster file, which may be lost with the project. */
async function writeLostClusterFile(ws: Workspace, setup: ClusterSetup): Promise<void> {
  const file = path.join(path.dirname(ws.home.folder), CLUSTER_FILE);
  if (setup.records['groups'] == null || findUpward(ws.ports.cwd) !== null || existsSync(file)) return;
  replaceFileSync(file, await describeCluster(ws));
  ws.tell('cluster_from_backup', `Wrote ${CLUSTER_FILE} from the backup`);
}
