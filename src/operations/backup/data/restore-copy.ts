/** Puts one backup into a volume on one node. The volume changes only after the whole backup has been verified. */
import path from 'node:path';

import { BeltError, cmd } from '../../../errors.ts';
import { clusterExists } from '../../../state/cluster.ts';
import { parseName, stampOf } from '../../../planning/volumes/backups.ts';
import {
  damagedVolumeBackup,
  decrypt,
  MANIFEST_BYTES_MAX,
  type Manifest,
  readManifest,
} from '../../../swarm/volumes/backup-archive.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { identitiesFor } from '../../backup-store/backup-files.ts';
import { manifestOf, fileAt } from '../../backup-store/volume-storage.ts';
import { type FileStore, readWhole } from '../../../files/file-store.ts';
import type { SavedData } from '../../../planning/backups/manifest.ts';
import { readChecked } from '../../../swarm/backups/stored-files.ts';
import { unpackInto } from '../../../swarm/volumes/local-copy.ts';
import { readRetired, signatureTrust } from '../../backup-store/backup-trust.ts';
import type { Archive } from '../../../planning/backups/choose-data.ts';
import type { BackupChoice } from '../../backup-store/list-backups.ts';
import type { OpenDestination } from '../../backup-store/destination.ts';
import type { RestoredFrom } from '../../../swarm/volumes/restored-data.ts';
import { prepareData } from '../../../swarm/backups/node-data.ts';
import { formatBytes } from '../../../range/bytes.ts';

/** One backup of a volume or bind mount, in any format. */
export interface DataSource
  extends RestoredFrom,
    Pick<SavedData, 'source' | 'isFile' | 'releases' | 'sockets' | 'flagged' | 'labels' | 'consistency' | 'mount'> {
  readonly file: string;
  /** Set if the data is read from this machine, and not from a backup. */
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

/** The command that restores exactly this archive. */
function commandFor(archive: Archive, target: string): string[] {
  const { stamp, to, file, volume } = archive;
  const hasId = archive.isOnlyCopy && archive.manifest === undefined;

  const words = ['backup', 'restore', hasId ? stamp : 'latest'];
  const from = hasId ? to : file;
  if (from !== null) words.push('--from', from);
  words.push('--volume', volume);
  if (target !== volume) words.push('--as', target);
  return words;
}

/** An archive does not contain the CA, so only the cluster's folder can verify its signature. */
async function verifiedManifest(ws: WorkspaceView, store: FileStore, ref: Archive, force: boolean): Promise<Manifest> {
  const name = path.posix.basename(ref.manifest ?? manifestOf(ref.file));
  const text = String(await readWhole(store, name, MANIFEST_BYTES_MAX));
  if (force) return readManifest(text, ref.file, '', null);
  if (!clusterExists(ws.home, ws.clusterName))
    throw new BeltError('refused', `No cluster found here, so the signature of ${ref.file} cannot be verified`, {
      hint: "Run the command in the cluster's project, or pass --force to accept the archive.",
    });

  const { files, tag } = ws.cluster();
  const listed = readRetired(files).length === 0 ? [] : await store.list('');
  const trust = signatureTrust(files, listed.find((one) => one.name === name)?.storedAt);
  return readManifest(text, ref.file, tag.clusterId, trust);
}

/** Checks an archive's manifest. A listed archive must be the one that its location claims. */
export async function archiveSource(
  ws: WorkspaceView,
  ref: Archive,
  { force = false, identity, ...choice }: Omit<BackupChoice, 'id'>,
  target = ref.volume,
): Promise<DataSource & { readonly kb: number; readonly read: () => AsyncIterable<Uint8Array> }> {
  const { file, volume } = ref;
  const isListed = ref.manifest === undefined;
  // The options for the store belong to --from, and a listed archive may be elsewhere.
  const [store, archive] = await fileAt(ws, file, isListed ? undefined : choice);
  const manifest = await verifiedManifest(ws, store, ref, force);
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
    to: ref.to,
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

export const noVolumeBackup = (volume: string): BeltError =>
  new BeltError('failed', `No backup of volume ${volume} found`, {
    hint: {
      commands: [cmd`belt backup ls`],
      text: 'If it was backed up to another directory or s3:// URL, specify that with belt backup restore --from.',
    },
  });
