/** Stores the record of cloud disks (planning/disks/record.ts) in the cluster. */
import * as v from 'valibot';
import {
  DISK_REQUEST_RECORD,
  type DiskEntry,
  DiskRecord,
  DiskRequest,
  DISKS_RECORD,
  withDisk,
} from '../../planning/disks/record.ts';
import { ClusterRecord, type RecordClient } from '../records/cluster-record.ts';

export const diskRecord = new ClusterRecord<DiskRecord>(DISKS_RECORD, DiskRecord, {
  empty: { version: 1, disks: [], powerOffs: [] },
});

export const diskRequestRecord = new ClusterRecord<DiskRequest | null>(DISK_REQUEST_RECORD, v.nullable(DiskRequest), {
  empty: null,
});

export async function readDisks(swarm: RecordClient): Promise<DiskEntry[]> {
  return (await diskRecord.value(swarm)).disks;
}

/** Requires the lease. `now` is the leader's time. */
export async function editDisks(
  swarm: RecordClient,
  edit: (disks: readonly DiskEntry[], now: number) => DiskEntry[],
): Promise<void> {
  await diskRecord.update(swarm, (record, now) => ({ ...record, disks: edit(record.disks, now) }));
}

export async function saveDisk(swarm: RecordClient, disk: DiskEntry): Promise<DiskEntry> {
  await editDisks(swarm, (disks) => withDisk(disks, disk));
  return disk;
}
