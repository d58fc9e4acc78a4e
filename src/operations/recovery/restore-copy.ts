/** Puts one backup into a volume on one node. The volume changes only after the whole backup has been verified. */

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { timeOfStamp, parseName, stampOf } from '../../planning/volumes/backups.ts';
import { formatBytes } from '../../planning/volumes/messages.ts';
import { damagedVolumeBackup, decrypt, readManifest } from '../../swarm/volumes/backup-archive.ts';
import type { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { identitiesFor, type OpenOptions } from '../backup-store/backup-files.ts';
import { listBackups, manifestOf, type StoredBackup, fileAt } from '../backup-store/volume-storage.ts';
import { readWhole } from '../../files/file-store.ts';
import type { SavedData } from '../../planning/backups/manifest.ts';
import { readChecked } from '../../swarm/backups/stored-files.ts';
import { unpackInto } from '../../swarm/volumes/local-copy.ts';
import { readRetired, signatureTrust } from '../backup-store/backup-trust.ts';
import type { DataHistory } from '../../planning/backups/history.ts';
import type { OpenDestination } from '../backup-store/destination.ts';
import type { RestoredFrom } from '../../swarm/volumes/restored-data.ts';
import { mergeHistories, isOnLine } from '../../planning/backups/history.ts';

/** One backup of a volume or bind mount, in any format. */
export interface DataSource extends RestoredFrom, Pick<SavedData, 'source' | 'isFile' | 'releases'> {
  readonly file: string;
  /** The arguments after `belt` that restore exactly this backup. */
  readonly command: readonly string[];
  /** For a backup of `belt backup`: where it is. */
  readonly destination?: OpenDestination;
  /** Puts the verified data next to the current data, ready to be activated. Leaves nothing behind if that fails. */
  stage(node: NodeVolumes, report: (note: string) => void): Promise<void>;
}

const MANIFEST_BYTES_MAX = 1024 * 1024;

export interface FoundArchive extends StoredBackup {
  readonly to: string | null;
  /** False if a restore has abandoned it. */
  readonly isCurrent: boolean;
}

interface SearchOptions {
  readonly unreadable?: Set<string | null>;
  /** Restores that the destinations may not know. */
  readonly history?: DataHistory | undefined;
}

/** The backups of a volume in all `destinations`. Warns about each one that is not in `unreadable` yet, and adds it. */
export async function findBackups(
  ws: WorkspaceView,
  volume: string,
  destinations: readonly (string | null)[],
  { unreadable = new Set(), history = [] }: SearchOptions = {},
): Promise<FoundArchive[]> {
  const found = [];
  let marks = history;
  for (const to of new Set(destinations.filter((one) => !unreadable.has(one))))
    try {
      const listed = await listBackups(ws, to, volume);
      found.push(...listed.backups.map((backup) => ({ ...backup, to })));
      marks = mergeHistories(marks, listed.history);
    } catch (error) {
      ws.tell(
        'volume_backup',
        `Failed to list ${to}, which may have newer volume backups: ${failureIn(error).message}`,
      );
      unreadable.add(to);
    }
  return found.map((one) => ({
    ...one,
    isCurrent: isOnLine({ name: volume, node: one.node, savedAt: timeOfStamp(one.stamp) }, marks),
  }));
}

/** Checks an archive's manifest. With `isListed`, the backup must be the one of `volume` that its location claims. */
export async function archiveSource(
  ws: WorkspaceView,
  { file, to }: Pick<DataSource, 'file' | 'to'>,
  { force, identity }: OpenOptions,
  volume: string,
  isListed: boolean,
): Promise<DataSource> {
  const { files, tag } = ws.cluster();
  const [store, archive] = await fileAt(ws, file);
  const text = String(await readWhole(store, manifestOf(archive), MANIFEST_BYTES_MAX));
  const listed = readRetired(files).length === 0 ? [] : await store.list('');
  const trust = signatureTrust(files, listed.find((one) => one.name === manifestOf(archive))?.storedAt);
  const manifest = readManifest(text, file, tag.clusterId, force ? null : trust);
  const { node: origin, bytes, sha256 } = manifest;
  const [name, takenAt] = [parseName(archive), Date.parse(manifest.takenAt)];
  if (isListed && !(name?.node === origin && name.stamp === stampOf(takenAt) && manifest.volume === volume))
    throw damagedVolumeBackup(file, 'it was renamed');
  const stage = async (node: NodeVolumes, report: (note: string) => void): Promise<void> => {
    const identities = identitiesFor(ws, identity);
    await node.prepare(volume, manifest.kb, manifest.labels);
    const progress = (read: number): void =>
      report(`${volume} on ${node.name}: ${formatBytes(read)} of ${formatBytes(bytes)}`);
    await unpackInto(
      node,
      volume,
      decrypt(readChecked(store, { file: archive, bytes, sha256 }, progress), identities, file),
    );
  };
  const command = ['volume', 'restore', volume, file];
  const isForeign = manifest.volume !== volume;
  return {
    file,
    to,
    command,
    isForeign,
    node: origin,
    takenAt,
    savedAt: takenAt,
    bytes,
    source: volume,
    isFile: false,
    stage,
  };
}

export const noVolumeBackup = (volume: string, where = ''): BeltError =>
  new BeltError('failed', `No backup of volume ${volume} found${where}`, {
    hint: {
      commands: [cmd`belt volume restore --help`],
      text: 'Specify the backup file, or the directory or s3:// URL that it was written to.',
    },
  });
