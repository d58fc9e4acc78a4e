/** Sorts the data of machines that are all destroyed by whether a backup has it. Pure. */
import type { Presence } from './backup-presence.ts';
import type { Workload } from '../tasks/workload.ts';
import { type DataHost, protectedItems } from './at-risk.ts';
import { type BackupRef, describeData } from './copies.ts';
import { whyNotDestroy } from './rules.ts';

export interface DataAtRisk {
  /** A sentence for each machine whose data has no backup, or is unknown. */
  readonly unsaved: readonly string[];
  /** The data that has a backup, with the time of that backup. */
  readonly saved: readonly string[];
}

function whyNotCounted(backup: BackupRef, presence: Presence | undefined): string[] {
  if (presence?.state === 'unknown') return [`its backup could not be checked: ${presence.why}`];
  if (presence?.state === 'damaged') return [`its backup is damaged: ${presence.why}`];
  return presence?.state === 'missing' ? [`its backup is no longer in ${backup.to ?? "the cluster's folder"}`] : [];
}

/** A backup counts only if `presences` says that it was found. */
export function clusterDataAtRisk(
  hosts: readonly DataHost[],
  workload: Workload | null,
  presences: ReadonlyMap<BackupRef, Presence>,
): DataAtRisk {
  const unsaved: string[] = [];
  const saved: string[] = [];

  for (const host of hosts) {
    const backups = [...(host.backups ?? [])];
    const found = backups.filter(([, backup]) => presences.get(backup)?.state === 'found');
    const times = new Map(found.map(([name, { at }]) => [name, at]));
    const risk = whyNotDestroy(host, workload, [...times.keys()]);
    const doubts = new Set(backups.flatMap(([, backup]) => whyNotCounted(backup, presences.get(backup))));
    if (risk !== null) unsaved.push([risk, ...doubts].join(', and '));

    for (const { name, disk } of protectedItems(host, workload)) {
      const at = disk === undefined ? times.get(name) : undefined;
      if (at !== undefined) saved.push(`${describeData(name)} on ${host.name} (${new Date(at).toISOString()})`);
    }
  }
  return { unsaved, saved };
}
