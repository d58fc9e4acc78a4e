/**
 * The volumes of a cluster restore. Their services are stopped as soon as Swarm is back and before any node takes
 * tasks. Each service starts again once all its volumes are in place and its dependencies run.
 */

import { whileFailing } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Service, Workload } from '../../planning/tasks/workload.ts';
import { servicesUsing } from '../../planning/volumes/locate.ts';
import { savedHomes, type CopyDecision, decideCopies, type VolumeCopy } from '../../planning/volumes/restore.ts';
import { stoppedIn, wantedReplicas } from '../../planning/volumes/stopped.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { readData } from '../../swarm/volumes/read-data.ts';
import { awaitStarted, setHome, startService, stopService, attachVolume } from '../../swarm/volumes/volume-services.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { noVolumeBackup, type DataSource } from './restore-copy.ts';
import type { VolumeAccess } from '../volumes/volume-access.ts';
import { pinLabel } from '../../planning/volumes/pin-label.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import type { SavedData } from '../../planning/backups/manifest.ts';
import { describeData, isBindPath } from '../../planning/volumes/copies.ts';
import {
  blockMounts,
  unblockMounts,
  activateData,
  holdsData,
  nameForReplaced,
  markIfEmpty,
} from '../../swarm/backups/node-data.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { noteRestored, restoreDataRecord } from '../../swarm/volumes/restored-data.ts';
import { type EarlyTransfers, NODE_CONCURRENCY } from './early-transfers.ts';
import { holdDependents, startInOrder, type StartOrder } from './start-order.ts';
import type { DataRestore } from '../../schemas/restores.ts';
import type { ReleaseFacts } from '../../planning/backups/migrations.ts';
import { type RestoreTask, taskOn } from './restore-tasks.ts';
import { updateRestores, readRestores, endDataRestores, notePlacement } from '../../swarm/records/restores.ts';
import { isRestoreOf } from '../../planning/recovery/unfinished.ts';
import { readReleaseFacts } from '../../swarm/stacks/release-facts.ts';
import { warnOfMigrations } from './after-restore.ts';
import { readDataRecord } from '../../swarm/volumes/data-record.ts';
import { isWithin } from '../../planning/volumes/storage-kinds.ts';
import { omissionWarnings } from '../../planning/volumes/omissions.ts';
import { currentDisk, type DiskEntry } from '../../planning/disks/record.ts';
import { DiskRestore } from './restore-disks.ts';
import { diskName } from '../../planning/disks/keys.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';

export interface VolumeOutcome extends VolumeCopy {
  /** `kept`: the node still had data, which is newer than the backup. */
  readonly status: 'restored' | 'kept' | 'failed';
  /** The moment of the data, for a restored volume. */
  readonly takenAt: string | null;
  /** For a failure: its cause, and the services that stay stopped. */
  readonly error: string | null;
  readonly stopped: readonly string[];
}

export interface VolumeSource extends VolumeCopy {
  /** Null if no backup was found. */
  readonly open: (() => Promise<DataSource>) | null;
  /** Whether it counts even if no service uses it. */
  readonly isRequired: boolean;
  readonly mount?: SavedData['mount'] | undefined;
  /** The moment of its data, if that is known before the backup is opened. */
  readonly savedAt?: number | undefined;
  /** Whether the operator has specified the backup, instead of `latest`. */
  readonly isChosen?: boolean;
  /** The arguments of `belt backup restore` that select its backup. */
  readonly selection?: readonly string[] | undefined;
}

/** How long Docker's API may take to come up, and how long restored services may take to start, ms. */
const ENGINE = { forMs: 60_000, everyMs: 250 } as const;
const START_MS = 120_000;
const NO_WORK: Workload = { nodes: [], services: [], tasks: [] };

/** The parts of a cluster restore that are still running. */
interface Concurrent {
  /** Resolves once the images and the node labels are back. */
  readonly prepared?: Promise<unknown>;
  /** Resolves once every node takes tasks. A service without a pin could start on the wrong node before then. */
  readonly ready?: Promise<unknown>;
  readonly early?: EarlyTransfers;
}

export class VolumeRestore {
  readonly outcomes: VolumeOutcome[] = [];
  readonly started: Service[] = [];
  readonly #backup: FullBackup;
  #sources: readonly VolumeSource[];
  #disks = new DiskRestore();
  readonly #startMs: number;
  #decisions: readonly CopyDecision[] = [];
  #workload = NO_WORK;
  #releases: readonly ReleaseFacts[] | undefined;
  #order: StartOrder = new Map();
  /** The copies that are in place. */
  readonly #back: CopyDecision[] = [];
  /** The copies that this run has restored. */
  readonly #filled = new Set<VolumeSource>();
  /** The copies that had no data before Swarm's state was restored. */
  readonly #empty = new Set<VolumeSource | undefined>();
  /** The empty copies on surviving workers that no task can mount yet. */
  readonly #blocked: VolumeCopy[] = [];

  /** `startMs`: how long to wait for the services. Zero if the caller waits, or their images are missing. */
  constructor(backup: FullBackup, sources: readonly VolumeSource[], startMs = START_MS) {
    [this.#backup, this.#sources, this.#startMs] = [backup, sources, startMs];
  }

  /** Asks the clouds which disks have survived. Call it first. `saved` is the backup's record of disks. */
  async findDisks(ws: Workspace, saved: readonly DiskEntry[] = []): Promise<void> {
    if (this.#sources.length + saved.length === 0) return;

    this.#disks = await DiskRestore.find(ws, this.#backup, saved);
    const unsaved = this.#disks.copies.filter(({ volume }) => !this.#sources.some((one) => one.volume === volume));
    this.#sources = [...this.#sources, ...unsaved.map((copy) => ({ ...copy, open: null, isRequired: false }))];
  }

  get #local(): VolumeSource[] {
    return this.#sources.filter(({ volume }) => !this.#disks.has(volume));
  }

  /** The copies that have a backup. */
  get copies(): readonly VolumeCopy[] {
    return this.#sources.filter(({ open }) => open !== null);
  }

  /** The copies on `nodes` that are restored whichever services the swarm has. */
  requiredOn(nodes: readonly string[]): VolumeSource[] {
    return this.#local.filter((one) => one.isRequired && nodes.includes(one.node) && this.#outerOf(one).length === 0);
  }

  /** The bind mounts that contain `copy`. They are restored first, because its files would count as their data. */
  #outerOf({ volume, node }: VolumeCopy): VolumeSource[] {
    if (!isBindPath(volume)) return [];
    return this.#sources.filter((one) => one.node === node && one.volume !== volume && isWithin(volume, one.volume));
  }

  /** Whether any service may have to wait for its data. */
  get isNeeded(): boolean {
    return this.#sources.length > 0;
  }

  /**
   * Call it before Swarm's state is restored. Docker starts tasks on the first manager and on surviving workers before
   * belt can stop them, and the files of such a task must not count as data that is newer than the backup. A
   * survivor still receives requests, so its empty copies are also blocked until their services are stopped.
   */
  async markEmpty(access: VolumeAccess, manager: string, survivors: readonly string[]): Promise<void> {
    await this.#markOn(access, manager, 'manager');
    // A survivor that rejects the SSH key is reported at the end of the restore.
    await eachOf(survivors, (name) => this.#markOn(access, name, 'survivor').catch(failureIn), NODE_CONCURRENCY);
  }

  async #markOn({ open }: VolumeAccess, name: string, role: 'manager' | 'survivor'): Promise<void> {
    const own = (role === 'survivor' ? this.#sources : this.#local).filter(({ node }) => node === name);
    if (own.length === 0) return;

    const takenAt = Date.parse(this.#backup.agents.takenAt);
    await using node = await open(name);
    for (const copy of own) {
      // The transfer reports a backup that does not open.
      const backup = await copy.open?.().catch(() => undefined);
      const source = backup?.source ?? copy.volume;
      if (!(await markIfEmpty(node, source, takenAt, role))) continue;

      this.#empty.add(copy);
      if (role === 'manager') continue;
      this.#blocked.push({ volume: source, node: name });
      await blockMounts(node, source);
    }
  }

  /** A failure is left to the transfer, which needs the same node and also works on a blocked copy. */
  async #unblock(open: VolumeAccess['open']): Promise<void> {
    const unblock = async ({ volume, node: name }: VolumeCopy): Promise<void> => {
      await using node = await open(name);
      await unblockMounts(node, volume);
    };
    await eachOf(this.#blocked, (copy) => unblock(copy).catch(failureIn), NODE_CONCURRENCY);
  }

  /** Stops the services whose data is missing, and their dependents. Call it right after Swarm's state is restored. */
  async stopServices(
    { swarm, signal, open }: VolumeAccess,
    machines: readonly string[],
    early: EarlyTransfers,
  ): Promise<void> {
    await this.#disks.writeRecord(swarm);
    if (this.#sources.length === 0) return;
    const read = () => whileFailing('unreachable', () => readWorkload(swarm), ENGINE, signal);
    if (this.#backup.docker !== null) this.#workload = await whileFailing('engine', read, ENGINE, signal);
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const restores = await readRestores(swarm);
    // In a rerun, data that the record no longer awaits is back, or an operator has started over without it.
    const isAwaited = (copy: VolumeCopy): boolean =>
      restores.cluster?.hasListedData !== true || restores.data.some((entry) => isRestoreOf(entry, copy));
    for (const copy of this.#sources) if (!isAwaited(copy)) this.#empty.delete(copy);

    const targets = machines.map((name) => ({ name, isNode: false }));
    const hosts = [
      ...(await readData(swarm, targets, null, signal, this.#sources.map(({ volume }) => volume).filter(isBindPath))),
    ].map(([name, data]) => {
      const { labels = {}, dockerId = null } = nodes.find((node) => node.name === name) ?? {};
      return { name, data, labels, dockerId };
    });
    const saved = this.#backup.data ?? [];
    const pinned = savedHomes(this.#sources, this.#backup.agents.nodes, saved);
    const record = new Map([...saved.map((entry) => [entry.name, entry] as const), ...(await readDataRecord(swarm))]);
    const wanted = this.#sources.filter(
      ({ volume, isRequired }) => isRequired || servicesUsing(volume, this.#workload).length > 0,
    );
    this.#decisions = decideCopies(
      wanted.filter(({ volume }) => !this.#disks.has(volume)),
      pinned,
      { hosts, record, workload: this.#workload },
    ).map((one) => ({
      ...one,
      // The agent takes the volume that a transfer has just created for data if it cannot read it.
      action:
        one.action === 'keep' && (early.foundEmpty(one) || this.#empty.has(this.#sourceOf(one)))
          ? 'restore'
          : one.action,
      isHome: one.isHome && !this.#sourceOf(one)?.mount,
    }));
    for (const [at, one] of this.#decisions.entries()) {
      if (one.action !== 'keep' || !isBindPath(one.volume)) continue;
      // The agent takes `lost+found` and unreadable directories for data, so root looks again.
      const isEmpty = async (): Promise<boolean> => {
        await using node = await open(one.node);
        return !(await holdsData(node, one.volume));
      };
      if (await isEmpty().catch((error: unknown) => failureIn(error) && false))
        this.#decisions = this.#decisions.with(at, { ...one, action: 'restore' });
    }

    const disks = await readDisks(swarm);
    const onDisks = Map.groupBy(
      wanted.filter(({ volume }) => this.#disks.has(volume)),
      ({ volume }) => volume,
    );
    for (const [volume, copies] of onDisks) {
      const home = pinned.find((copy) => copy.volume === volume)?.node;
      const { node } = copies.find((copy) => copy.node === home) ?? (copies[0] as VolumeSource);
      const decision: CopyDecision = isAwaited({ volume, node })
        ? { volume, node, isHome: true, action: 'restore' }
        : { volume, node: currentDisk(volume, { disks })?.node ?? node, isHome: false, action: 'keep' };
      this.#decisions = [...this.#decisions, decision];
    }

    await this.#recordAwaited(swarm);
    for (const decision of this.#decisions) {
      const { volume, node, action, isHome } = decision;
      for (const service of action === 'keep' ? [] : this.#usersOf(decision))
        await stopService(swarm, service, { awaits: [{ volume, node }], pins: isHome ? [volume] : [] });
    }
    const stopped = this.#decisions.flatMap((one) => (one.action === 'keep' ? [] : this.#usersOf(one)));
    this.#order = await whileFailing('engine', () => holdDependents(swarm, this.#workload, stopped), ENGINE, signal);
    await this.#unblock(open);
  }

  #recordAwaited(swarm: Swarm): Promise<void> {
    const entryOf = ({ volume, node, isHome }: CopyDecision): DataRestore => {
      const source = this.#sourceOf({ volume, node });
      const overwrite = this.#empty.has(source) || this.#disks.has(volume) ? ['--overwrite'] : [];
      const [survivor] = this.#disks.survivors(volume);
      const restore = [
        'backup',
        'restore',
        ...(source?.selection ?? []),
        '--volume',
        volume,
        '--node',
        node,
        ...overwrite,
      ];
      return {
        volume,
        node,
        isHome,
        from: null,
        chosen: source?.isChosen && survivor === undefined ? source.savedAt : undefined,
        resume: survivor === undefined ? restore : ['disk', 'use', diskName(survivor), node],
      };
    };
    const awaited = this.#decisions.filter(({ action }) => action !== 'keep').map(entryOf);
    return updateRestores(swarm, ({ cluster, data }) => ({
      cluster: cluster && { ...cluster, hasListedData: true },
      data: [...data, ...awaited.filter((copy) => !data.some((entry) => isRestoreOf(entry, copy)))],
    }));
  }

  /** One step for each volume or bind mount. The transfers overlap, so each step ends when `done` does. */
  tasks(done: RestoreTask['run']): RestoreTask[] {
    const saved = this.#sources.filter(({ open, volume }) => open !== null || this.#disks.has(volume));
    return [...Map.groupBy(saved, ({ volume }) => volume)].flatMap(([volume, copies]) => {
      const savedAt = copies[0]?.savedAt;
      const moment = savedAt === undefined ? '' : ` as of ${new Date(savedAt).toISOString()}`;
      const why =
        this.#disks.survivors(volume).length > 0
          ? `attach the surviving disk of volume ${volume}, which is newer than the backup, and start its services`
          : `restore ${describeData(volume)}${moment} unless the node has data, and start its services`;
      return taskOn(
        'copy',
        copies.map(({ node }) => node),
        why,
        done,
      );
    });
  }

  #sourceOf({ volume, node }: VolumeCopy): VolumeSource | undefined {
    return this.#sources.find((one) => one.volume === volume && one.node === node);
  }

  /** Only a service with one replica can get its anonymous volume back. */
  #usersOf(copy: VolumeCopy): Service[] {
    const mount = this.#sourceOf(copy)?.mount;
    if (!mount) return servicesUsing(copy.volume, this.#workload);
    return this.#workload.services.filter(
      (one) => one.name === mount.user && one.mode === 'replicated' && wantedReplicas(one) === 1,
    );
  }

  /**
   * Restores the data of several nodes at once, and starts each service when its data and dependencies are there. The
   * transfers do not wait for the rest of the restore. A failure affects only its own volume.
   */
  async restore(
    ws: Workspace,
    access: VolumeAccess,
    report: (note: string) => void,
    { prepared = Promise.resolve(), ready = prepared, early }: Concurrent = {},
  ): Promise<void> {
    const { swarm, signal } = access;
    const { started } = this;
    // Records and services change one at a time.
    let changes = prepared.then(() => restoreDataRecord(swarm, this.#backup.data ?? [], this.#sources));
    changes.catch(() => undefined);
    const queued: Promise<unknown>[] = [];
    const ends = new Map(this.#decisions.map((one) => [one, Promise.withResolvers<void>()]));
    const dataOf = async (service: Service): Promise<void> => {
      await ready;
      for (const [copy, { promise }] of ends) if (this.#usersOf(copy).includes(service)) await promise;
    };
    const ordered = startInOrder(ws, swarm, this.#order, { dataOf, start: (one) => this.#release(swarm, one), report });
    const settled = ordered.catch(() => undefined);
    const fill = async (
      decision: CopyDecision,
    ): Promise<{ readonly node: string; readonly backup: DataSource | null }> => {
      const source = this.#sourceOf(decision);
      if (source === undefined || decision.action === 'keep' || !this.#disks.has(source.volume))
        return { node: decision.node, backup: await this.#fill(ws, access, decision, report, early) };

      // Any node of its zone may get the disk.
      await ready;
      return this.#disks.restore(ws, access, source, report);
    };
    const restoreOn = async (decisions: readonly CopyDecision[]): Promise<void> => {
      for (const decision of decisions.toSorted((a, b) => this.#outerOf(a).length - this.#outerOf(b).length)) {
        const { volume, node } = decision;
        const fail = (error: unknown): void => {
          const stopped = this.#usersOf(decision).flatMap(({ mode, name }) => (mode === 'job' ? [] : name));
          this.outcomes.push({
            volume,
            node,
            status: 'failed',
            takenAt: null,
            error: failureIn(error).message,
            stopped,
          });
        };
        const filled = await fill(decision).catch(fail);
        const end = ends.get(decision)?.resolve;
        if (filled === undefined) {
          end?.();
          continue;
        }
        const start = (): void => {
          changes = changes
            .then(() => this.#start(ws, swarm, { ...decision, node: filled.node }, filled.backup).catch(fail))
            .then(end);
          changes.catch(() => undefined);
        };
        // The caller reports a failure of `ready`.
        if (decision.isHome) start();
        else queued.push(ready.then(start, () => undefined));
      }
    };
    try {
      await eachOf([...Map.groupBy(this.#decisions, ({ node }) => node).values()], restoreOn, NODE_CONCURRENCY);
    } finally {
      for (const one of queued) await one;
      await changes.catch(() => undefined);
      for (const { resolve } of ends.values()) resolve();
      await settled;
    }
    await changes;
    await ordered;
    const rank = (copy: VolumeCopy): number =>
      this.#decisions.findIndex(({ volume, node }) => volume === copy.volume && node === copy.node);
    this.outcomes.sort((a, b) => rank(a) - rank(b));

    if (started.length > 0 && this.#startMs > 0)
      await awaitStarted(swarm, started, { timeoutMs: this.#startMs, signal, report }).catch((error: unknown) =>
        ws.tell('volume_backup', failureIn(error).message),
      );
  }

  /** Returns the restored backup, or null if the node has data. */
  async #fill(
    ws: Workspace,
    access: VolumeAccess,
    decision: CopyDecision,
    report: (note: string) => void,
    early: EarlyTransfers | undefined,
  ): Promise<DataSource | null> {
    const { volume, node: name, action, other } = decision;
    const wanted = this.#sourceOf(decision);
    if (action === 'keep' || wanted === undefined) return null;
    if (other !== undefined)
      throw new BeltError(
        'refused',
        `${other} has data in this volume that may be newer. To use it, run belt swarm label ${other} ${pinLabel(volume)}=true, and then belt volume move ${volume} ${other}`,
      );
    await using node = await access.open(name);
    const backup = await wanted.open?.();
    const isIncluded = backup !== undefined && this.#outerOf(wanted).some((outer) => this.#filled.has(outer));
    if (isIncluded && (await holdsData(node, volume))) return backup;

    const wasEmpty = this.#empty.has(wanted);
    if (!wasEmpty && (await holdsData(node, backup?.source ?? volume))) return null;
    if (backup === undefined) throw noVolumeBackup(volume);
    if (!(await early?.take(decision))) await backup.stage(node, report);
    const keepAs = wasEmpty ? await nameForReplaced(node, backup.source, ws.ports.now()) : '';
    await notePlacement(access.swarm, decision, backup.savedAt);
    await activateData(node, backup, keepAs);
    this.#filled.add(wanted);
    if (wasEmpty && (await holdsData(node, keepAs)))
      ws.tell(
        'volume_backup',
        `A task wrote to ${volume} on ${name} before it was restored. Its files are in ${keepAs}.`,
      );
    return backup;
  }

  /** The backup that an interrupted run has put in place. Null if the node's data has another origin. */
  async #placedEarlier(swarm: Swarm, copy: VolumeCopy): Promise<DataSource | null> {
    const entries = (await readRestores(swarm)).data.filter((entry) => isRestoreOf(entry, copy));
    // A later restore of this volume alone has an entry of its own, and may have replaced the data.
    if (entries.length !== 1 || entries[0]?.placed === undefined) return null;

    const backup = await this.#sourceOf(copy)?.open?.();
    return backup?.savedAt === entries[0].placed ? backup : null;
  }

  async #start(ws: Workspace, swarm: Swarm, decision: CopyDecision, filled: DataSource | null): Promise<void> {
    const { volume, node, action, isHome } = decision;
    const backup = filled ?? (await this.#placedEarlier(swarm, decision));
    const services = this.#usersOf(decision);
    const mount = this.#sourceOf(decision)?.mount;
    const isWaiting = action !== 'keep' || services.some(({ labels }) => stoppedIn(labels) !== null);
    if (isHome && isWaiting) await setHome(swarm, [volume], node, 'restored');
    if (backup !== null) {
      await noteRestored(swarm, decision, backup);
      this.#releases ??= await readReleaseFacts(swarm);
      warnOfMigrations(ws, volume, backup, { workload: this.#workload, releases: this.#releases });
      for (const warning of omissionWarnings('backup', { ...backup, name: volume })) ws.tell('data_omitted', warning);
    }
    if (mount && backup !== null && services.length === 0)
      ws.tell(
        'volume_backup',
        `${mount.user} does not get its anonymous volume back. The data is in volume ${volume} on ${node}.`,
      );
    if (mount && isWaiting) for (const service of services) await attachVolume(swarm, service, decision, mount.target);
    this.#back.push(decision);
    for (const service of services) if (!this.#order.has(service)) await this.#release(swarm, service);
    await endDataRestores(swarm, (entry) => isRestoreOf(entry, decision));

    const takenAt = backup && new Date(backup.savedAt).toISOString();
    this.outcomes.push({
      volume,
      node,
      status: backup === null ? 'kept' : 'restored',
      takenAt,
      error: null,
      stopped: [],
    });
  }

  /** Starts a stopped service, unless it still lacks data. */
  async #release(swarm: Swarm, service: Service): Promise<void> {
    const own = this.#back.filter((copy) => this.#usersOf(copy).includes(service));
    // An interrupted move or volume restore may have stopped it, and those list no awaited copy.
    if (own.length === 0 && service.mounts.length > 0) return;
    const isBack = (copy: VolumeCopy): boolean =>
      own.some(({ volume, node, isHome }) => copy.volume === volume && (isHome || copy.node === node));
    if (await startService(swarm, service, isBack)) this.started.push(service);
  }
}

/** The error for the volumes that were not restored; null if there are none. */
export function volumeFailure(outcomes: readonly VolumeOutcome[]): BeltError | null {
  const failed = outcomes.filter(({ status }) => status === 'failed');
  if (failed.length === 0) return null;
  const lines = failed.map(({ volume, node, error, stopped }) => {
    const effect = stopped.length === 0 ? '' : `, so service ${stopped.join(', ')} stays stopped`;
    return `Volume ${volume} on ${node} was not restored${effect}: ${error}`;
  });
  return new BeltError('partly', lines.join('\n'), {
    hint: {
      commands: [cmd`belt backup restore --help`],
      text: 'Restore the volume from another backup, or on another node. To start without it, run belt deploy --allow-data-loss.',
    },
  });
}
