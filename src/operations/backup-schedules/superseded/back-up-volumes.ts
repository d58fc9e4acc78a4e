/** Backs up volumes: takes a snapshot on the node, and streams it through this computer, which encrypts and verifies it. */
import { BeltError, cmd, failureIn } from '../../../errors.ts';
import {
  ARCHIVE_SUFFIX,
  baseName,
  planBackup,
  type Snapshot,
  stampOf,
  surplusFiles,
  INCLUDED_SUFFIX,
  lastLargeBackups,
} from '../../../planning/volumes/backups.ts';
import { stoppedIn } from '../../../planning/volumes/stopped.ts';
import { requireVolumeName, servicesUsing, type VolumeView } from '../../../planning/volumes/locate.ts';
import { formatBytes } from '../../../planning/volumes/messages.ts';
import { signerIn } from '../../../swarm/recovery/backup-keys.ts';
import { Checksum, type Manifest, encrypt, signManifest } from '../../../swarm/volumes/backup-archive.ts';
import { recordBackups, recordDestination } from '../../../swarm/volumes/backup-record.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import {
  folderOf,
  manifestOf,
  rememberDestination,
  deleteBackupFile,
  deleteFileAct,
} from '../../backup-store/volume-storage.ts';
import { type VolumeAccess, withVolumeAccess } from '../../volumes/volume-access.ts';
import { readVolumeView } from '../../../swarm/volumes/read-view.ts';
import type { DataEntry, DataRecord } from '../../../planning/volumes/copies.ts';
import { editDataRecord, readDataRecord, saveDataRecord } from '../../../swarm/volumes/data-record.ts';
import type { LastBackup } from '../../../swarm-agent/protocol/volume-backups.ts';
import { propose, stepOn } from '../../../workspace/propose.ts';
import type { BackupSigner } from '../../../swarm-agent/protocol/encrypted-archive.ts';
import { sha256Of } from '../../../swarm/backups/keys.ts';
import { clusterFolderName, requireOwner } from '../../../swarm/backups/ownership.ts';
import { readBackupState } from '../../../swarm/backups/record.ts';
import { packedCopy, withLocalCopy } from '../../../swarm/volumes/local-copy.ts';
import { filesAt } from '../../backup-store/store-access.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import { readDataHistory } from '../../../swarm/records/restores.ts';
import { consistencyOf } from '../../../planning/volumes/consistency.ts';

export interface VolumeBackupRequest {
  /** Empty for all protected named volumes. */
  readonly volumes: readonly string[];
  /** A resolved location, or null for the cluster's own `backups` directory. */
  readonly to: string | null;
  /** All age public keys that can decrypt the backups. */
  readonly recipients: readonly string[];
  /** How many backups of each volume remain. Null deletes none. */
  readonly keep: number | null;
  /** Skip the copies that have a backup in this destination that is younger than this, ms. */
  readonly freshMs?: number;
  /** The backups belong to a cluster backup, so retention leaves them alone. */
  readonly isIncluded?: boolean;
}

export interface WrittenBackup {
  readonly volume: string;
  readonly node: string;
  readonly file: string;
  readonly bytes: number;
}

export interface VolumeBackupResult {
  /** When the run started, ms since 1970. */
  readonly at: number;
  readonly backups: readonly WrittenBackup[];
  /** Set if some volumes were not backed up. */
  readonly failure: BeltError | null;
}

interface Run extends VolumeBackupRequest {
  readonly ws: Workspace;
  /** Read at the start, because a certificate that is renewed later was not valid at `at`. */
  readonly signer: BackupSigner;
  readonly at: number;
  readonly report: (note: string) => void;
  /** Makes the destination known to restores. It is called once the destination has accepted an archive. */
  readonly noteDestination: () => Promise<void>;
}

/** A failure of one volume does not stop the others. Takes no lease, so that healing continues meanwhile. */
export async function backUpVolumes(ws: Workspace, request: VolumeBackupRequest): Promise<VolumeBackupResult> {
  for (const volume of request.volumes) requireVolumeName(volume);
  await refreshInventory(ws, 'shared');
  return withVolumeAccess(ws, (access) =>
    ws.during('backup', 'Backing up volumes', null, async (report) =>
      backUpAll(
        {
          ...request,
          ws,
          // A slow clock must not date the backup before a restore, which would abandon it.
          at: Math.max(ws.ports.now(), ((await readDataHistory(access.swarm))[0]?.at ?? 0) + 1),
          signer: signerIn(ws.cluster().files),
          report: (note) => report({ note }),
          noteDestination: destinationRecorder(ws, access, request.to),
        },
        access,
      ),
    ),
  );
}

function destinationRecorder(ws: Workspace, { swarm }: VolumeAccess, to: string | null): () => Promise<void> {
  let isRecorded = false;
  return async () => {
    if (isRecorded || to === null) return;

    rememberDestination(ws, to);
    // The backup is worth completing even if the managers have just failed. The end of the run reports that.
    await recordDestination(swarm, to).catch(failureIn);
    isRecorded = true;
  };
}

async function backUpAll(run: Run, access: VolumeAccess): Promise<VolumeBackupResult> {
  const { ws, at, to, freshMs = 0 } = run;
  const view = await readVolumeView(access, { names: run.volumes, now: at });
  const plan = planBackup(run.volumes, view, (last) => last.to === to && Math.abs(at - last.at) < freshMs);
  if (ws.choice.dryRun && plan.errors[0] !== undefined) throw plan.errors[0];
  const retention = run.keep === null ? '' : `, keeping ${run.keep}`;
  propose(
    ws,
    plan.snapshots.flatMap(({ node, volumes }) => stepOn('copy', [node], `back up ${volumes.join(', ')}${retention}`)),
  );
  const { generation } = await readBackupState(access.swarm);
  if (generation > 0 && to !== null)
    await requireOwner((await filesAt(ws, to)).within(clusterFolderName(ws.cluster().tag.clusterId)), generation);
  await saveDataRecord(access.swarm, view);
  const backups: WrittenBackup[] = [];
  const errors = view.hosts.flatMap(({ name, data }) =>
    data.source === 'unknown' && run.volumes.length === 0
      ? [new BeltError('unreachable', `${name} is unreachable and may have volumes`, { machine: name })]
      : [],
  );
  errors.push(...plan.errors);
  const incomplete = new Set<string>();
  for (const snapshot of plan.snapshots)
    try {
      await using node = await access.open(snapshot.node);
      backups.push(...(await backUpSnapshot(run, node, snapshot)));
    } catch (error) {
      const { code, message, hint } = failureIn(error);
      for (const volume of snapshot.volumes) incomplete.add(volume);
      const what = `${snapshot.volumes.join(', ')} on ${snapshot.node}`;
      errors.push(new BeltError(code, `Volume ${what} was not backed up: ${message}`, { cause: error, hint }));
    }
  if (backups.length > 0) {
    const complete = new Set(backups.map(({ volume }) => volume).filter((volume) => !incomplete.has(volume)));
    const entries = backups.map(({ volume, node, bytes }) => ({ volume, node, at, bytes, to }));
    // After a complete run of all volumes, any other entry is about a volume that no longer exists.
    const isWhole = run.volumes.length === 0 && errors.length === 0 && freshMs === 0;
    await recordBackups(access.swarm, entries, ({ volume }) => isWhole || (freshMs === 0 && complete.has(volume)));
    const record = await recordCopyBackups(access, view, entries);
    for (const volume of complete) await prune(run, volume, record.get(volume));
  }
  return { at, backups, failure: failureOf(errors, backups.length) };
}

/** Notes each backup on the copy that it was taken from, and returns the record. */
async function recordCopyBackups(
  { swarm }: VolumeAccess,
  { hosts, workload }: VolumeView,
  backups: readonly LastBackup[],
): Promise<DataRecord> {
  const nodeIds = new Map(hosts.map(({ name, nodeId }) => [name, nodeId]));
  await editDataRecord(swarm, (record) => {
    for (const { volume, node, at, to } of backups) {
      const { copies = [] } = record.get(volume) ?? {};
      // The target of an unfinished move is not recorded yet, and has the data of the source.
      const sources = servicesUsing(volume, workload).map(({ labels }) => stoppedIn(labels)?.from);
      const copy =
        copies.find(({ nodeId }) => nodeId === nodeIds.get(node)) ??
        copies.find((one) => one.state === 'current' && sources.includes(one.node));
      if (copy !== undefined) copy.backup = { at, node, to };
    }
  });
  return readDataRecord(swarm);
}

function failureOf(errors: readonly BeltError[], written: number): BeltError | null {
  const [first] = errors;
  if (first === undefined) return null;
  return new BeltError(written > 0 ? 'partly' : first.code, errors.map(({ message }) => message).join('\n'), {
    hint: first.hint ?? cmd`belt volume ls`,
  });
}

async function backUpSnapshot(run: Run, node: NodeVolumes, snapshot: Snapshot): Promise<WrittenBackup[]> {
  const labels = new Map<string, Readonly<Record<string, string>>>();
  for (const volume of snapshot.volumes) labels.set(volume, (await node.describe(volume)).labels);
  return withLocalCopy(node, snapshot, run.report, async ({ hasDump }) => {
    const consistency = snapshot.pauses ? undefined : consistencyOf({ pauses: false, hasDump });
    const written: WrittenBackup[] = [];
    for (const [volume, own] of labels) written.push(await upload(run, node, volume, { labels: own, consistency }));
    return written;
  });
}

/** The store checks the checksum of every part, so only the end is read back. The manifest comes last. */
async function upload(
  { ws, at, to, recipients, report, signer, isIncluded, noteDestination }: Run,
  node: NodeVolumes,
  volume: string,
  content: Pick<Manifest, 'labels' | 'consistency'>,
): Promise<WrittenBackup> {
  const store = await filesAt(ws, folderOf(ws, to, volume));
  const base = baseName({ stamp: stampOf(at), node: node.name });
  const name = base + ARCHIVE_SUFFIX;
  const kb = await node.size(volume, 'belt-snapshot');
  const sent = new Checksum();
  let end: Uint8Array = new Uint8Array();
  async function* archive(): AsyncGenerator<Uint8Array> {
    for await (const chunk of sent.of(encrypt(packedCopy(node, volume), recipients))) {
      report(`writing ${volume}: ${formatBytes(sent.bytes)}`);
      end = chunk;
      yield chunk;
    }
  }
  await store.write(name, archive(), kb * 1024);
  const { bytes, sha256 } = sent;
  const stored = new Checksum();
  for await (const _chunk of stored.of(store.read(name, { start: bytes - end.length }))) report(`verifying ${volume}`);
  if (stored.sha256 !== sha256Of(end))
    throw new BeltError('failed', `${store.location}/${name} differs from what was written`);

  await noteDestination();
  if (isIncluded)
    await store.put(
      base + INCLUDED_SUFFIX,
      Buffer.from('This backup belongs to a cluster backup. Delete this file to let --keep remove it.\n'),
    );
  const origin = {
    clusterId: ws.cluster().tag.clusterId,
    volume,
    node: node.name,
    takenAt: new Date(at).toISOString(),
  };
  await store.put(manifestOf(name), Buffer.from(signManifest({ ...origin, ...content, kb, bytes, sha256 }, signer)));
  return { volume, node: node.name, file: `${store.location}/${name}`, bytes };
}

/** An unfinished upload of this age belongs to a process that was killed, ms. */
const ABANDONED_MS = 2 * 86_400_000;

async function prune({ ws, at, to, keep }: Run, volume: string, entry: DataEntry | undefined): Promise<void> {
  if (keep === null) return;
  try {
    const store = await filesAt(ws, folderOf(ws, to, volume));
    const listed = await store.list('');
    const large = lastLargeBackups(listed);
    for (const name of large)
      ws.tell(
        'volume_backup',
        `Volume ${volume} is much smaller than in ${store.location}/${name}${ARCHIVE_SUFFIX}, so that backup is kept`,
      );
    const names = listed.map(({ name }) => name);
    const surplus = surplusFiles(names, keep, stampOf(at), entry, large);
    ws.grants.add(
      surplus.map((file) => deleteFileAct(store, file)),
      'requested',
    );
    for (const file of surplus) await deleteBackupFile(ws, store, file);
    // The permissions that earlier releases asked for do not include this.
    await store.abortUploads(at - ABANDONED_MS).catch(failureIn);
  } catch (error) {
    ws.tell('volume_backup', `Failed to delete older backups of volume ${volume}: ${failureIn(error).message}`);
  }
}
