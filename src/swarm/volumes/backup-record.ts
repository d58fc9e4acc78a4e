/** The index of the volume archives of belt 0.8 and earlier. It follows moves and restores, so that they stay findable. */
import { whileFailing } from '../../concurrency/poll.ts';
import { NOTE_MAX } from '../../swarm-agent/protocol/journal-calls.ts';
import {
  LastBackup,
  VOLUME_BACKUP_RECORD,
  VolumeBackups,
  OLDER_VOLUME_BACKUPS,
} from '../../swarm-agent/protocol/volume-backups.ts';
import { ClusterRecord, CONFLICTS, type RecordClient } from '../records/cluster-record.ts';
import { PagedRecord } from '../records/paged-record.ts';

const EMPTY: VolumeBackups = { version: 1, schedule: null, last: [] };
export const volumeBackupsRecord = new ClusterRecord<VolumeBackups>(VOLUME_BACKUP_RECORD, VolumeBackups, {
  empty: EMPTY,
});

const keyOf = ({ volume, node }: LastBackup): string => `${volume} ${node}`;
const OLDER = new PagedRecord<LastBackup>(OLDER_VOLUME_BACKUPS, LastBackup, keyOf);

/** Only a record that is nearly full has pages. */
async function withOlder(swarm: RecordClient, record: VolumeBackups): Promise<VolumeBackups> {
  if (JSON.stringify(record).length < NOTE_MAX / 2) return record;
  const known = new Set(record.last.map(keyOf));
  return { ...record, last: [...record.last, ...(await OLDER.read(swarm)).filter((one) => !known.has(keyOf(one)))] };
}

export async function readVolumeBackups(swarm: RecordClient): Promise<VolumeBackups> {
  return withOlder(swarm, await volumeBackupsRecord.value(swarm));
}

/** `change` gets the leader's time in ms since 1970. */
export async function updateVolumeBackups(
  swarm: RecordClient,
  change: (record: VolumeBackups, now: number) => VolumeBackups,
): Promise<void> {
  const update = async (): Promise<void> => {
    const stored = await volumeBackupsRecord.read(swarm);
    const before = await withOlder(swarm, stored.value);
    const [record, older] = fitted(change(before, stored.now ?? 0));
    if (older.length > 0 || before !== stored.value) await OLDER.update(swarm, () => older);
    if (JSON.stringify(record) !== JSON.stringify(stored.value)) await volumeBackupsRecord.write(swarm, record, stored);
  };
  await whileFailing('refused', update, CONFLICTS, new AbortController().signal);
}

/** The record with the newest entries that fit into one note, and the other entries. */
function fitted(record: VolumeBackups): [VolumeBackups, LastBackup[]] {
  const all = record.last.toSorted((a, b) => b.at - a.at);
  let size = JSON.stringify({ ...record, last: [] }).length;
  const last = all.filter((one) => {
    size += JSON.stringify(one).length + 1;
    return size <= NOTE_MAX;
  });
  return [{ ...record, last }, all.slice(last.length)];
}

/** Every destination that may have a volume's newest backup. */
export function destinationsIn({ schedule, last, unfinished = [] }: VolumeBackups): string[] {
  const all = [schedule?.to ?? null, ...last.map(({ to }) => to), ...unfinished];
  return [...new Set(all.filter((to) => to !== null))];
}

/** Replaces the entries that `isOutdated` accepts with `entries`. */
export function recordBackups(
  swarm: RecordClient,
  entries: readonly LastBackup[],
  isOutdated: (entry: LastBackup) => boolean = () => false,
): Promise<void> {
  const stays = (old: LastBackup): boolean =>
    !isOutdated(old) && !entries.some(({ volume, node }) => volume === old.volume && node === old.node);

  return updateVolumeBackups(swarm, ({ unfinished: before = [], ...record }) => {
    const last = [...entries, ...record.last.filter(stays)];
    const unfinished = before.filter((to) => !entries.some((entry) => entry.to === to));
    return unfinished.length === 0 ? { ...record, last } : { ...record, last, unfinished };
  });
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
