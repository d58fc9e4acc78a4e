/**
 * The volumes of a cluster restore. Their services are stopped as soon as Swarm is back and before any node takes
 * tasks. Each service starts again once all its volumes are in place.
 */
import path from 'node:path';

import { whileFailing } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Service, Workload } from '../../planning/tasks/workload.ts';
import { newestBackup } from '../../planning/volumes/backups.ts';
import { isPinned, isVolumeName, servicesUsing } from '../../planning/volumes/locate.ts';
import { type CopyDecision, decideCopies, type VolumeCopy } from '../../planning/volumes/restore.ts';
import { stoppedIn } from '../../planning/volumes/stopped.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { recordBackups } from '../../swarm/volumes/backup-record.ts';
import { readData } from '../../swarm/volumes/read-data.ts';
import { awaitStarted, setHome, startService, stopService } from '../../swarm/volumes/volume-services.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { knownDestinations } from '../volumes/backup-storage.ts';
import { findBackups, noVolumeBackup, openVolumeBackup, stageBackup } from '../volumes/restore-copy.ts';
import type { VolumeAccess } from '../volumes/volume-access.ts';
import type { OpenOptions } from './backup-files.ts';
import { pinLabel } from '../../planning/volumes/pin-label.ts';

export interface VolumeOutcome extends VolumeCopy {
  /** `kept`: the node still had data, which is newer than the backup. */
  readonly status: 'restored' | 'kept' | 'failed';
  /** The backup, for a restored volume. */
  readonly takenAt: string | null;
  /** For a failure: its cause, and the services that stay stopped. */
  readonly error: string | null;
  readonly stopped: readonly string[];
}

interface Source extends VolumeCopy {
  /** Null if the backup was not found. */
  readonly file: string | null;
  readonly to: string | null;
}

export interface VolumeSourceOptions extends OpenOptions {
  /** The cluster backup as the operator named it, and the one that was found. */
  readonly file: string;
  readonly found: string;
}

/** How long Docker's API may take to come up, and how long restored services may take to start, ms. */
const ENGINE = { forMs: 60_000, everyMs: 250 } as const;
const START_MS = 120_000;
const ANONYMOUS = /^[0-9a-f]{64}$/;
const NO_WORK: Workload = { nodes: [], services: [], tasks: [] };

export class VolumeRestore {
  readonly #backup: FullBackup;
  readonly #sources: readonly Source[];
  readonly #options: OpenOptions;
  #decisions: readonly CopyDecision[] = [];
  #work = NO_WORK;

  private constructor(backup: FullBackup, sources: readonly Source[], options: OpenOptions) {
    this.#backup = backup;
    this.#sources = sources;
    this.#options = options;
  }

  /**
   * Finds a backup for each volume of the cluster backup: the newest one, or the one taken with it if the operator
   * named a file. Volumes without a backup are left out, unless they are pinned: their services must not start empty.
   */
  static async find(ws: Workspace, backup: FullBackup, options: VolumeSourceOptions): Promise<VolumeRestore> {
    const included = backup.volumes;
    const others = (backup.excluded?.volumes ?? []).map(({ name: volume, node }) => ({ volume, node }));
    const copies = [
      ...(included?.volumes ?? []),
      ...others.filter(({ volume }) => isVolumeName(volume) && !ANONYMOUS.test(volume)),
    ];
    const destinations = copies.length === 0 ? [] : destinationsFor(ws, backup, options.found);
    const sources: Source[] = [];
    const unreadable = new Set<string | null>();
    for (const [volume, own] of Map.groupBy(copies, (copy) => copy.volume)) {
      const found = await findBackups(ws, volume, destinations, unreadable);
      const isPinnedVolume = backup.agents.nodes.some((one) => isPinned(one, volume));
      for (const copy of own) {
        const { node } = copy;
        const stamp = included?.volumes.includes(copy) === true ? included.stamp : null;
        const isExact = stamp !== null && options.file.endsWith('.age');
        const usable = found.filter((one) => stamp === null || (isExact ? one.stamp === stamp : one.stamp >= stamp));
        const newest = newestOrOwn(usable, node, own.length === 1);
        // A backup that should exist, or may exist, is not mistaken for one that was never taken.
        if (newest !== undefined || isPinnedVolume || stamp !== null || unreadable.size > 0)
          sources.push({ volume, node, file: newest?.file ?? null, to: newest?.to ?? null });
      }
    }
    return new VolumeRestore(backup, sources, options);
  }

  /** The copies that have a backup. */
  get copies(): readonly VolumeCopy[] {
    return this.#sources.filter(({ file }) => file !== null);
  }

  /** Whether any service may have to wait for its data. */
  get isNeeded(): boolean {
    return this.#sources.length > 0;
  }

  /** Stops the services whose data is missing. Call it right after Swarm's state is restored. */
  async stopServices({ swarm, signal }: VolumeAccess, machines: readonly string[]): Promise<void> {
    if (this.#sources.length === 0) return;
    const read = () => whileFailing('unreachable', () => readWorkload(swarm), ENGINE, signal);
    if (this.#backup.docker !== null) this.#work = await whileFailing('engine', read, ENGINE, signal);
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const targets = machines.map((name) => ({ name, isNode: false }));
    const hosts = [...(await readData(swarm, targets, null, signal))].map(([name, data]) => {
      const { labels = {}, dockerId = null } = nodes.find((node) => node.name === name) ?? {};
      return { name, data, labels, dockerId };
    });
    const pinned = this.#sources.flatMap(({ volume }) =>
      this.#backup.agents.nodes.filter((node) => isPinned(node, volume)).map(({ name: node }) => ({ volume, node })),
    );
    this.#decisions = decideCopies(this.#sources, pinned, { hosts, work: this.#work });
    for (const { volume, node, action, isHome } of this.#decisions)
      for (const service of action === 'keep' ? [] : servicesUsing(volume, this.#work))
        await stopService(swarm, service, { awaits: [{ volume, node }], pins: isHome ? [volume] : [] });
  }

  /** Restores the volumes and starts their services. A failure affects only its own volume. */
  async restore(ws: Workspace, access: VolumeAccess, report: (note: string) => void): Promise<VolumeOutcome[]> {
    const outcomes: VolumeOutcome[] = [];
    const started: Service[] = [];
    for (const decision of this.#decisions) {
      const { volume, node, action, isHome } = decision;
      const services = servicesUsing(volume, this.#work);
      const hasBackup = this.#sources.some((one) => one.volume === volume && one.file !== null);
      const isIncluded = this.#backup.volumes?.volumes.some((one) => one.volume === volume) === true;
      if (!hasBackup && !isIncluded && services.length === 0) continue;
      try {
        const takenAt = await this.#fill(ws, access, decision, report);
        const isWaiting = action !== 'keep' || services.some(({ labels }) => stoppedIn(labels) !== null);
        if (isHome && isWaiting) await setHome(access.swarm, [volume], node, 'copied');
        for (const service of services)
          if (
            await startService(
              access.swarm,
              service,
              (copy) => copy.volume === volume && (isHome || copy.node === node),
            )
          )
            started.push(service);
        outcomes.push({
          volume,
          node,
          status: takenAt === null ? 'kept' : 'restored',
          takenAt,
          error: null,
          stopped: [],
        });
      } catch (error) {
        const stopped = services.filter(({ mode }) => mode !== 'job').map(({ name }) => name);
        outcomes.push({ volume, node, status: 'failed', takenAt: null, error: failureIn(error).message, stopped });
      }
    }
    if (started.length > 0)
      await awaitStarted(access.swarm, started, { timeoutMs: START_MS, signal: access.signal, report }).catch(
        (error: unknown) => ws.tell('volume_backup', failureIn(error).message),
      );
    return outcomes;
  }

  /** Returns when the restored backup was taken, or null if the node has data. */
  async #fill(ws: Workspace, access: VolumeAccess, decision: CopyDecision, report: (note: string) => void) {
    const { volume, node: name, action, other } = decision;
    const source = this.#sources.find((one) => one.volume === volume && one.node === name);
    if (action === 'keep' || source === undefined) return null;
    if (other !== undefined)
      throw new BeltError(
        'refused',
        `${other} has data in this volume that may be newer. To use it, run belt swarm label ${other} ${pinLabel(volume)}=true, and then belt volume move ${volume} ${other}`,
      );
    await using node = await access.open(name);
    if ((await node.describe(volume)).hasData) return null;
    if (source.file === null) throw noVolumeBackup(volume);
    const backup = await openVolumeBackup(ws, source.file, this.#options, volume);
    await stageBackup(ws, node, volume, backup, { ...this.#options, report });
    await node.activate(volume);
    const { takenAt, bytes } = backup.manifest;
    await recordBackups(access.swarm, [{ volume, node: name, at: Date.parse(takenAt), bytes, to: source.to }]);
    return takenAt;
  }
}

/** Where volume backups may be: where this folder has written any, and next to the cluster backup. */
function destinationsFor(ws: Workspace, { volumes, agents }: FullBackup, found: string): (string | null)[] {
  const beside = found.startsWith('s3://')
    ? path.posix.dirname(found).replace(`/${agents.clusterId}`, '')
    : path.dirname(path.resolve(ws.ports.cwd, found));
  return [null, volumes?.to ?? null, beside, ...knownDestinations(ws)];
}

/** A volume that was on one node may have been backed up before it moved there. */
function newestOrOwn<T extends Parameters<typeof newestBackup>[0][number]>(
  backups: T[],
  node: string,
  isOnly: boolean,
) {
  try {
    return newestBackup(backups, node, isOnly);
  } catch {
    return newestBackup(backups, node, false);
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
      commands: [cmd`belt volume restore --help`],
      text: 'Restore the volume from another backup, or on another node. To start without it, run belt deploy --allow-data-loss.',
    },
  });
}
