/** What a backup of `belt backup` adds to a restore: its data, images, records, resources and controller. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { failureIn } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { dataVersions, type DataVersion } from '../../planning/backups/manifest.ts';
import { compressNames } from '../../range/compress.ts';
import { CLUSTER_FILE } from '../../state/find-home.ts';
import { claimDestination, readOwner } from '../../swarm/backups/ownership.ts';
import { resultsOf, updateBackupState } from '../../swarm/backups/record.ts';
import { awaitStarted } from '../../swarm/volumes/volume-services.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease, withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findUpward } from '../declaration/declared.ts';
import { describeCluster } from '../cluster-file/describe-cluster.ts';
import { newerArchive } from './find-volumes.ts';
import type { RestoreTarget } from './plan-restore.ts';
import { VolumeRestore } from './restore-volumes.ts';
import type { DataSource } from './restore-copy.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';
import { type ApplicationHealth, awaitApplication } from './await-application.ts';
import { sourceOf } from './data-source.ts';
import { rememberLocation } from '../backup-store/destination.ts';
import { restoreLayers, savedLayers } from '../backups/image-layers.ts';
import type { BackupChoice } from '../backup-store/list-backups.ts';
import type { RestoreInputs } from './restore-inputs.ts';
import { shareDestination } from '../backups/write-destination.ts';
import { hasSetup, repeatGroupSetup, restoreGroups, savedGroups } from './restore-groups.ts';
import { declaredAddresses } from '../load-balancers/find-balancers.ts';
import { startController, savedClusterOf, kindsToRestore } from './restore-resources.ts';
import { savedRecords, restoreRecords } from '../resources/copied-records.ts';
import type { Act } from '../../planning/steps/step.ts';
import { stateMoment, STATE } from '../../planning/backups/history.ts';
import type { RestoreParts } from './run-restore.ts';
import { type RestoreTask, taskOn } from './restore-tasks.ts';
import { endClusterRestore, commonOptions } from './restore-record.ts';
import { publishHistory } from './after-restore.ts';
import { recordMarks, readRestores } from '../../swarm/records/restores.ts';
import { writeRestoreMarker } from '../backup-store/restore-marker.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';

export interface ClusterRestoreRequest extends BackupChoice, RestoreTarget {
  /** How long the services and balancers may take to become healthy, ms. */
  readonly timeoutMs: number;
  /** Leave out Docker's Swarm state, which requires the former managers' addresses. */
  readonly withoutServices: boolean;
  /** New servers that replace all nodes, each as `[USER@]HOST[:PORT]`. */
  readonly onto?: readonly string[] | undefined;
  /** The caller has found no newer backup in any format. */
  readonly isNewest?: boolean;
}

/** Unless the operator has chosen an ID or a destination, a newer archive of `belt volume backup` wins. */
async function openData(
  ws: Workspace,
  { id, location, isNewest, identity, force = false }: ClusterRestoreRequest,
  { backup, destination, catalog }: RestoreInputs,
  version: DataVersion,
): Promise<DataSource> {
  const saved = {
    ...sourceOf(destination, version),
    newestAt: dataVersions(catalog.entries.slice(0, 1)).at(-1)?.savedAt,
  };
  if (!isNewest && (id !== 'latest' || location !== undefined)) return saved;
  return (
    (await newerArchive(ws, { backup, to: destination.to, history: catalog.history }, version, { identity, force })) ??
    saved
  );
}

/** The arguments that continue this restore. */
export function resumeCommand(request: ClusterRestoreRequest, { entry, destination, wanted }: RestoreInputs): string[] {
  const { create, managers } = request;
  // The ID alone would not select data that `latest` has taken from other backups.
  const isMixed = request.id === 'latest' && wanted.some(({ version }) => version?.id !== entry.manifest.id);
  const words = ['backup', 'restore', isMixed ? 'latest' : entry.manifest.id, '--from', destination.to];
  if (create !== false) words.push('--create');
  if (typeof create === 'string') words.push('--size', create);
  if (managers.length > 0) words.push('--managers', compressNames(managers));
  for (const host of request.onto ?? []) words.push('--onto', host);
  return [...words, ...commonOptions(request)];
}

/** The arguments that restore the same version of one volume. A recreated folder has no default destination yet. */
function selectionOf(
  { id, location, isNewest }: ClusterRestoreRequest,
  { destination }: RestoreInputs,
  version: DataVersion,
): string[] {
  if (isNewest || (id === 'latest' && location === undefined)) return [];
  return [id === 'latest' ? id : version.id, '--from', destination.to];
}

/** Builds the tasks, and collects their results. */
export class ClusterTasks {
  readonly volumes: VolumeRestore;
  /** A task that fails here stops no other. */
  readonly failures: string[] = [];
  readonly warnings: string[] = [];
  controller: readonly string[] = [];
  balancers: readonly { readonly name: string; readonly address: string | null }[] = [];
  health: ApplicationHealth = { services: null, problems: [] };
  #isVerified = false;
  readonly #ws: Workspace;
  readonly #request: ClusterRestoreRequest;
  readonly #inputs: RestoreInputs;

  constructor(ws: Workspace, request: ClusterRestoreRequest, inputs: RestoreInputs) {
    this.#ws = ws;
    this.#request = request;
    this.#inputs = inputs;

    const sources = inputs.wanted.map(({ name: volume, node, version }) => ({
      volume,
      node,
      isRequired: true,
      mount: version?.mount,
      savedAt: version?.savedAt,
      isChosen: request.id !== 'latest' && !request.isNewest,
      selection: version && selectionOf(request, inputs, version),
      open: version ? () => openData(ws, request, inputs, version) : null,
    }));
    // The services of this data must not start empty either.
    const skipped = (inputs.entry.manifest.skipped ?? []).map(({ name: volume, node }) => ({
      volume,
      node,
      isRequired: false,
      open: null,
    }));
    this.volumes = new VolumeRestore(inputs.backup, [...sources, ...skipped], 0);
  }

  async parts(): Promise<RestoreParts> {
    const { destination, entry, setup, digest } = this.#inputs;
    const generation = Math.max(this.#ws.ports.now(), ((await readOwner(destination.store))?.generation ?? 0) + 1);
    const resume = resumeCommand(this.#request, this.#inputs);
    const record = { version: 1, backup: `backup ${entry.manifest.id}`, startedAt: generation, resume } as const;
    await this.volumes.findDisks(this.#ws, await readDisks(savedRecords(setup.records)));
    // A group's setup may mount the disks that the data belongs on.
    const defersData = Object.values((await savedGroups(setup)).groups).some(hasSetup);

    // A full or read-only store must not prevent a recovery. The claim is repeated, and reported, later.
    const begin = (): Promise<unknown> =>
      claimDestination(destination, generation)
        .then(() => writeRestoreMarker(destination, record))
        .catch(failureIn);
    return {
      record,
      digest,
      defersData,
      onVerified: (isVerified) => {
        // With --onto, the former machines are already forgotten.
        this.#isVerified = isVerified && this.#request.onto === undefined;
      },
      volumes: this.volumes,
      images: this.#images(),
      before: this.#task('update', `record that a restore has begun, and take over ${destination.to}`, begin),
      after: [
        ...this.#task('update', "restore the cluster's records, with any groups paused", () =>
          this.#restoreRecords(generation),
        ),
        ...(defersData ? this.#deferredData() : []),
        ...this.#resources(),
        ...this.#task('update', 'record the restore, so that latest continues from this backup', () => this.#end()),
        ...this.#task('verify', 'wait until the application is healthy', () => this.#verify()),
      ],
    };
  }

  #task(act: Act, why: string, run: RestoreTask['run']): RestoreTask[] {
    return taskOn(act, [this.#inputs.entry.manifest.cluster], why, run);
  }

  #optional(act: Act, what: string, run: RestoreTask['run']): RestoreTask[] {
    return this.#task(act, what, (ws) => this.#attempt(what, () => run(ws)));
  }

  async #attempt(what: string, act: () => Promise<unknown>): Promise<void> {
    await act().catch((error: unknown) => this.failures.push(`Failed to ${what}: ${failureIn(error).message}`));
  }

  #images(): RestoreParts['images'] {
    const {
      destination,
      entry,
      setup: { images },
    } = this.#inputs;
    const { layers } = entry.manifest;
    if (images.length === 0) return undefined;
    return {
      layers: savedLayers(destination, layers),
      restore: (swarm) =>
        this.#attempt('restore the images', () => restoreLayers(this.#ws, swarm, destination, { images, layers })),
    };
  }

  async #restoreRecords(generation: number): Promise<void> {
    const { destination, catalog, setup } = this.#inputs;
    rememberLocation(this.#ws, destination);
    await shareDestination(this.#ws, destination);
    await withLeasedSwarm(this.#ws, async (leased, swarm) => {
      await updateBackupState(swarm, (state) => ({ generation, ...resultsOf(destination.to, catalog.entries, state) }));
      await restoreRecords(swarm, setup.records);
      await restoreGroups(leased, swarm, setup);
    });
    await this.#attempt('take over the destination', () => claimDestination(destination, generation));
  }

  #deferredData(): RestoreTask[] {
    const restoreAll = (ws: Workspace): Promise<void> =>
      ws.during('restore', 'restoring data', null, (report) =>
        withVolumeAccess(ws, (access) => this.volumes.restore(ws, access, (note) => report({ note }))),
      );
    let data: Promise<void> | undefined;
    const restoreOnce = (ws: Workspace): Promise<void> => {
      data ??= withLease(ws, restoreAll);
      return data;
    };
    const copies = this.volumes.tasks(restoreOnce);
    return [
      ...this.#optional('setup', "run the groups' setup", (ws) => withLease(ws, repeatGroupSetup)),
      ...(copies.length > 0 ? copies : this.#task('update', 'restore the data record', restoreOnce)),
    ];
  }

  #resources(): RestoreTask[] {
    const inputs = this.#inputs;
    const { setup } = inputs;
    const tasks = kindsToRestore(setup).flatMap(({ name, run }) =>
      this.#optional('update', `restore the ${name}`, async (ws) => {
        const saved = {
          ...savedClusterOf(inputs),
          mayTakeOver: this.#isVerified || this.#request.allowSplitBrain === true,
        };
        this.warnings.push(...(await withLeasedSwarm(ws, (leased, swarm) => run(leased, swarm, saved))));
      }),
    );

    if (setup.controller !== null)
      tasks.push(
        ...this.#optional('start', 'restore the controller', async (ws) => {
          this.controller = await startController(ws, inputs);
        }),
      );
    if (setup.records['groups'] != null && findUpward(this.#ws.ports.cwd) === null)
      tasks.push(...this.#optional('update', 'write the cluster file', writeLostClusterFile));
    return tasks;
  }

  #end(): Promise<void> {
    const ws = this.#ws;
    const { destination, catalog, entry, wanted } = this.#inputs;
    return withSwarm(ws, ws.cluster(), async (swarm) => {
      // After a finished restore, the newer backups are the restored cluster's own.
      if ((await readRestores(swarm)).cluster?.hasEnded !== true) {
        const at = stateMoment(catalog.entries[0] ?? entry).savedAt;
        await recordMarks(swarm, [
          ...catalog.history,
          { name: STATE, node: null, at, from: stateMoment(entry).savedAt },
        ]);
      }
      await publishHistory(
        ws,
        swarm,
        wanted.map(({ name }) => name),
        destination,
      );
      await this.#attempt('record the end of the restore in the destination', () =>
        writeRestoreMarker(destination, null),
      );
      await endClusterRestore(ws, swarm);
    });
  }

  async #verify(): Promise<void> {
    const ws = this.#ws;
    const { timeoutMs } = this.#request;
    const { outcomes, started } = this.volumes;
    this.health = await awaitApplication(
      ws,
      outcomes.flatMap(({ stopped }) => stopped),
      timeoutMs,
    );

    // This also keeps `docker service rollback` from returning to the stopped service.
    const wait = { timeoutMs, signal: ws.signal, report: () => undefined };
    if (this.health.problems.length === 0 && started.length > 0)
      await this.#attempt('start the services', () =>
        withSwarm(ws, ws.cluster(), (swarm) => awaitStarted(swarm, started, wait)),
      );
    await this.#attempt('list the load balancers', async () => {
      this.balancers = await declaredAddresses(ws);
    });
  }
}

/** The next `belt apply` requires a cluster file, which may be lost with the project. */
async function writeLostClusterFile(ws: Workspace): Promise<void> {
  const file = path.join(path.dirname(ws.home.folder), CLUSTER_FILE);
  if (existsSync(file)) return;
  replaceFileSync(file, await describeCluster(ws));
  ws.tell('cluster_from_backup', `Wrote ${CLUSTER_FILE} from the backup`);
}
