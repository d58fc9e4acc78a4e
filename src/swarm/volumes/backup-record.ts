/** The age of each volume's last backup and the backup schedule, shared by all operators. */
import { whileFailing } from '../../concurrency/poll.ts';
import { NOTE_MAX } from '../../swarm-agent/protocol/journal-calls.ts';
import { type LastBackup, VOLUME_BACKUP_RECORD, VolumeBackups } from '../../swarm-agent/protocol/volume-backups.ts';
import { ClusterRecord, CONFLICTS, managersTooOld, type RecordClient } from '../records/cluster-record.ts';

const EMPTY: VolumeBackups = { version: 1, schedule: null, last: [] };
const RECORD = new ClusterRecord<VolumeBackups>(VOLUME_BACKUP_RECORD, VolumeBackups, { empty: EMPTY });

export async function readVolumeBackups(swarm: RecordClient): Promise<VolumeBackups> {
  return (await RECORD.read(swarm))?.value ?? EMPTY;
}

/** `change` gets the leader's time in ms since 1970. Throws `refused` if the managers are too old. */
export async function updateVolumeBackups(
  swarm: RecordClient,
  change: (record: VolumeBackups, now: number) => VolumeBackups,
): Promise<void> {
  const update = () => RECORD.update(swarm, (record, now) => fitted(change(record, now)));
  const written = await whileFailing('refused', update, CONFLICTS, new AbortController().signal);
  if (written === null) managersTooOld('volume backups');
}

function fitted(record: VolumeBackups): VolumeBackups {
  const last = record.last.toSorted((a, b) => b.at - a.at);
  while (last.length > 0 && JSON.stringify({ ...record, last }).length > NOTE_MAX) last.pop();
  return { ...record, last };
}

/** Replaces the entries that `isOutdated` accepts with `entries`. */
export function recordBackups(
  swarm: RecordClient,
  entries: readonly LastBackup[],
  isOutdated: (entry: LastBackup) => boolean = () => false,
): Promise<void> {
  const stays = (old: LastBackup): boolean =>
    !isOutdated(old) && !entries.some(({ volume, node }) => volume === old.volume && node === old.node);
  return updateVolumeBackups(swarm, (record) => ({ ...record, last: [...entries, ...record.last.filter(stays)] }));
}

/** Lets the entries of `volumes` follow them from one node to another, or drops them if `to` is null. */
export async function followVolumes(
  swarm: RecordClient,
  volumes: readonly string[],
  from: string,
  to: string | null,
): Promise<void> {
  const isGone = ({ volume, node }: LastBackup): boolean => node === from && volumes.includes(volume);
  const gone = (await readVolumeBackups(swarm)).last.filter(isGone);
  if (gone.length > 0) await recordBackups(swarm, to === null ? [] : gone.map((one) => ({ ...one, node: to })), isGone);
}
