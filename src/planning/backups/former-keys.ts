/** Decides which backups of former keys a destination keeps. Each key has a folder, and entries are newest first. Pure. */
import type { DataRecord } from '../volumes/copies.ts';
import { hasShrunk } from '../volumes/retention.ts';
import type { DataHistory } from './history.ts';
import { backupCondition, type CatalogEntry, dataVersions, hasClusterState } from './manifest.ts';
import { expiredBackups } from './retention.ts';
import type { KeepPolicy } from './specification.ts';

/** The lineage with which the next key's backups continue each lineage of a folder. */
export type Successors = Readonly<Record<string, string>>;

export interface FormerFolder {
  readonly entries: readonly CatalogEntry[];
  readonly successors: Successors;
  /** belt 0.9.0 did not record the keys that it replaced, and promised to keep their backups. */
  readonly isSetAside: boolean;
}

export const isComplete = (entry: CatalogEntry): boolean => backupCondition(entry) === 'complete';
const idsOf = (entries: readonly CatalogEntry[]): string[] => entries.map(({ manifest }) => manifest.id);

/**
 * A new folder gives all data a new lineage, so the last backup of the former key would look like the last one of every
 * volume. This compares the two sides of the change of keys, and is only right while neither has been pruned. Data that
 * was removed or has shrunk gets no successor, so its last backups stay.
 */
export function findSuccessors(former: readonly CatalogEntry[], later: readonly CatalogEntry[]): Successors {
  const last = dataVersions(former.slice(0, former.findIndex(isComplete) + 1 || former.length));
  const first = dataVersions(later.slice(Math.max(0, later.findLastIndex(isComplete))));

  const pairs = [...Map.groupBy(last, ({ name, node }) => `${name} ${node}`).values()].flatMap(([before]) => {
    const after = first.findLast(({ name, node }) => name === before?.name && node === before.node);
    if (before === undefined || after === undefined || before.large.length > 0) return [];
    return hasShrunk(before.kb, after.kb, { isEmpty: false }) ? [] : [[before.lineage, after.lineage] as const];
  });
  return Object.fromEntries(pairs);
}

/** The backups of all folders as one history. `former` has the newest key first. */
export function joinFolders(current: readonly CatalogEntry[], former: readonly FormerFolder[]): CatalogEntry[] {
  const continued = new Map<string, string>();
  for (const { successors } of former)
    for (const [before, after] of Object.entries(successors)) continued.set(before, continued.get(after) ?? after);

  const earlier = former.flatMap(({ entries }) =>
    entries.map((entry) => {
      const data = entry.manifest.data.map((one) => ({ ...one, lineage: continued.get(one.lineage) ?? one.lineage }));
      return { ...entry, manifest: { ...entry.manifest, data } };
    }),
  );
  return [...current, ...earlier];
}

/** Whoever was locked out may have changed everything after these backups. */
function lastBeforeLockOuts(entries: readonly CatalogEntry[], lockOuts: readonly number[]): string[] {
  return lockOuts.flatMap((at) => {
    const before = entries.filter(({ manifest }) => manifest.takenAt <= at);
    return idsOf([before[0], before.find(hasClusterState), before.find(isComplete)].filter((one) => one !== undefined));
  });
}

export interface RetentionFacts {
  readonly current: readonly CatalogEntry[];
  readonly former: readonly FormerFolder[];
  readonly record: DataRecord;
  readonly history: DataHistory;
  /** Ms since 1970. */
  readonly lockOuts: readonly number[];
}

/** The IDs to remove. The holder of a former key can forge its backups, so they never displace one of the current key. */
export function expiredInFolders(
  { current, former, record, history, lockOuts }: RetentionFacts,
  keep: KeepPolicy,
): string[] {
  const all = joinFolders(current, former);
  const prunable = new Set(former.flatMap(({ entries, isSetAside }) => (isSetAside ? [] : idsOf(entries))));
  const ofFormer = prunable.size > 0 && current.some(isComplete) ? expiredBackups(all, keep, record, history) : [];

  const kept = new Set(lastBeforeLockOuts(all, lockOuts));
  const expired = [...expiredBackups(current, keep, record, history), ...ofFormer.filter((id) => prunable.has(id))];
  return expired.filter((id) => !kept.has(id));
}
