/** Sorts the data of machines that are all destroyed by whether a backup has it. Pure. */
import type { Workload } from '../tasks/workload.ts';
import { type DataHost, protectedItems } from './at-risk.ts';
import { describeData } from './copies.ts';
import { whyNotDestroy } from './rules.ts';

export interface DataAtRisk {
  /** A sentence for each machine whose data has no backup, or is unknown. */
  readonly unsaved: readonly string[];
  /** The data that has a backup, with the time of that backup. */
  readonly saved: readonly string[];
}

export function clusterDataAtRisk(
  hosts: readonly DataHost[],
  workload: Workload | null,
  { keepsBackups }: { readonly keepsBackups: boolean },
): DataAtRisk {
  const unsaved: string[] = [];
  const saved: string[] = [];

  for (const host of hosts) {
    const times = new Map(keepsBackups ? host.backedUpAt : []);
    const risk = whyNotDestroy(host, workload, [...times.keys()]);
    if (risk !== null) unsaved.push(risk);

    for (const { name, disk } of protectedItems(host, workload)) {
      const at = disk === undefined ? times.get(name) : undefined;
      if (at !== undefined) saved.push(`${describeData(name)} on ${host.name} (${new Date(at).toISOString()})`);
    }
  }
  return { unsaved, saved };
}
