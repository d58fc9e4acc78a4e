/** Puts one backup into a volume on one node. The volume changes only after the whole backup has been verified. */

import { BeltError, cmd } from '../../../errors.ts';
import { parseName, stampOf } from '../../../planning/volumes/backups.ts';
import { formatBytes } from '../../../planning/volumes/messages.ts';
import { damagedVolumeBackup, decrypt, readManifest } from '../../../swarm/volumes/backup-archive.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { identitiesFor } from '../../backup-store/backup-files.ts';
import { manifestOf, fileAt } from '../../backup-store/volume-storage.ts';
import { readWhole } from '../../../files/file-store.ts';
import type { SavedData } from '../../../planning/backups/manifest.ts';
import { readChecked } from '../../../swarm/backups/stored-files.ts';
import { unpackInto } from '../../../swarm/volumes/local-copy.ts';
import { readRetired, signatureTrust } from '../../backup-store/backup-trust.ts';
import type { Archive } from '../../../planning/backups/choose-data.ts';
import type { BackupChoice } from '../../backup-store/list-backups.ts';
import type { OpenDestination } from '../../backup-store/destination.ts';
import type { RestoredFrom } from '../../../swarm/volumes/restored-data.ts';
import { prepareData } from '../../../swarm/backups/node-data.ts';

/** One backup of a volume or bind mount, in any format. */
export interface DataSource
  extends RestoredFrom,
    Pick<SavedData, 'source' | 'isFile' | 'releases' | 'sockets' | 'flagged' | 'labels' | 'consistency' | 'mount'> {
  readonly file: string;
  /** Set if the data is read from this lost machine, and not from a backup. */
  readonly machine?: string;
  /** The arguments after `belt` that restore exactly this backup. */
  readonly command: readonly string[];
  /** For a backup of `belt backup`: where it is. */
  readonly destination?: OpenDestination;
  /** Other data of the same node in the same backup. */
  readonly sibling?: (name: string) => DataSource | undefined;
  /**
   * Puts the verified data next to the current data, or next to the path `into`, ready to be activated. Leaves nothing
   * behind if that fails.
   */
  stage(node: NodeVolumes, report: (note: string) => void, into?: string, labels?: SavedData['labels']): Promise<void>;
}

const MANIFEST_BYTES_MAX = 1024 * 1024;

/** A listed archive, or a file that the operator has named. */
type ArchiveRef = Archive | { readonly file: string; readonly volume: string };

/** The command that restores exactly this archive. Only the superseded command accepts a file. */
function commandFor(archive: ArchiveRef, target: string): string[] {
  if (!('stamp' in archive) || !archive.isOnlyCopy) return ['volume', 'restore', target, archive.file];

  const words = ['backup', 'restore', archive.stamp];
  if (archive.to !== null) words.push('--from', archive.to);
  words.push('--volume', archive.volume);
  if (target !== archive.volume) words.push('--as', target);
  return words;
}

/** Checks an archive's manifest. A listed archive must be the one that its location claims. */
export async function archiveSource(
  ws: WorkspaceView,
  ref: ArchiveRef,
  { force, identity }: Pick<BackupChoice, 'force' | 'identity'>,
  target = ref.volume,
): Promise<DataSource & { readonly kb: number; readonly read: () => AsyncIterable<Uint8Array> }> {
  const { file, volume } = ref;
  const isListed = 'stamp' in ref;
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

  const isForeign = manifest.volume !== target;
  const { kb, consistency } = manifest;
  const own = isForeign ? {} : manifest.labels;
  const read = (progress?: (bytes: number) => void): AsyncIterable<Uint8Array> =>
    decrypt(readChecked(store, { file: archive, bytes, sha256 }, progress), identitiesFor(ws, identity), file);
  const stage: DataSource['stage'] = async (node, report, into = target, labels = own) => {
    const content = read((done) => report(`${target} on ${node.name}: ${formatBytes(done)} of ${formatBytes(bytes)}`));
    await prepareData(node, { source: into, kb, isFile: false, labels });
    await unpackInto(node, into, content);
  };
  return {
    file,
    to: isListed ? ref.to : null,
    command: commandFor(ref, target),
    isForeign,
    node: origin,
    takenAt,
    savedAt: takenAt,
    bytes,
    kb,
    source: target,
    isFile: false,
    labels: own,
    consistency,
    mount: null,
    read,
    stage,
  };
}

export const noVolumeBackup = (volume: string, where = ''): BeltError =>
  new BeltError('failed', `No backup of volume ${volume} found${where}`, {
    hint: {
      commands: [cmd`belt backup ls`],
      text: 'If it was backed up to another directory or s3:// URL, specify that with belt backup restore --from.',
    },
  });
