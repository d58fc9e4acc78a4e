/** Decides which backups a destination keeps. Entries are newest first. Pure. */
import { type DataRecord, describeData } from '../volumes/copies.ts';
import { hasShrunk, keptBy } from '../volumes/retention.ts';
import { protectedBackups } from '../volumes/rules.ts';
import {
  backupCondition,
  type CatalogEntry,
  type DataVersion,
  dataVersions,
  hasClusterState,
  type MissingPart,
  type SavedData,
} from './manifest.ts';
import type { KeepPolicy } from './specification.ts';
import { currentEntries, currentLine, type DataHistory, marksOf, stateMoment } from './history.ts';
import { migrationBetween } from './migrations.ts';

const describe = ({ name, node }: DataVersion): string => `${describeData(name)} on ${node}`;

/** The backups that only an explicit command removes, with the reason, by ID. */
export function irreplaceableBackups(
  entries: readonly CatalogEntry[],
  record: DataRecord,
  history: DataHistory = [],
): Map<string, string> {
  const reasons = new Map<string, string>();
  const protect = (id: string | undefined, why: string): void => {
    if (id !== undefined && !reasons.has(id)) reasons.set(id, why);
  };
  protect(entries.find((one) => backupCondition(one) === 'complete')?.manifest.id, 'the last complete backup');
  protect(entries.find(hasClusterState)?.manifest.id, "the last backup of the cluster's state");
  protect(
    currentEntries(entries, history).find(hasClusterState)?.manifest.id,
    "the last backup of the restored cluster's state",
  );

  const versions = dataVersions(entries);
  // Most of a damaged backup can often still be extracted.
  for (const series of Map.groupBy(versions, ({ lineage }) => lineage).values())
    for (const one of [
      series.find(({ isIntact }) => isIntact),
      series[0],
      currentLine(series, history).find(({ isIntact }) => isIntact),
    ]) {
      if (one === undefined) continue;
      protect(one.id, `the last backup of ${describe(one)}`);
      for (const { id } of one.large) protect(id, `the last backup of ${describe(one)} before it shrank`);
    }
  for (const [name, own] of Map.groupBy(versions, (one) => one.name))
    for (const { at, node } of protectedBackups(record.get(name))) {
      const last = own.find((one) => one.node === node && one.takenAt <= at);
      if (last !== undefined) protect(last.id, `the last backup of ${describe(last)}`);
    }
  return reasons;
}

/** How long a backup is kept after a migration that followed it, or after a restore from it. */
const HOLD_MS = 14 * 86_400_000;

/** The backups that no policy removes for now, with the reason, by ID. The newest backup stands for the present. */
export function heldBackups(entries: readonly CatalogEntry[], history: DataHistory): Map<string, string> {
  const since = (entries[0]?.manifest.takenAt ?? 0) - HOLD_MS;
  const versions = dataVersions(entries).filter(({ isIntact }) => isIntact);
  const held = new Map<string, string>();

  for (const series of Map.groupBy(versions, ({ lineage }) => lineage).values())
    for (const [at, older] of series.entries()) {
      const newer = series[at - 1];
      const migratedAt = newer === undefined ? null : migrationBetween(older, newer);
      if (migratedAt !== null && migratedAt > since) held.set(older.id, 'before a migration');
      // A removed stack has no releases, so a migration before its removal would go unnoticed.
      else if (newer !== undefined && newer.takenAt > since && older.releases?.length && !newer.releases?.length)
        held.set(older.id, 'before a removal');
    }

  const recent = history.filter(({ at }) => at > since);
  // The operator may have restored the wrong backup, and only this one has the data that the restore replaced.
  for (const series of Map.groupBy(versions, ({ lineage }) => lineage).values())
    for (const { at, from } of series[0] === undefined ? [] : marksOf(series[0], recent)) {
      const last = series.find(({ savedAt }) => savedAt <= at);
      if (last !== undefined && last.savedAt > from && !held.has(last.id)) held.set(last.id, 'before a restore');
    }

  for (const one of [...versions, ...entries.map((entry) => ({ ...stateMoment(entry), id: entry.manifest.id }))])
    if (marksOf(one, recent).some(({ from }) => from === one.savedAt)) held.set(one.id, 'restored');

  for (const { manifest } of entries) if (manifest.name !== undefined) held.set(manifest.id, 'named');
  return held;
}

/**
 * The IDs to remove. The policy applies separately to the complete backups, to the cluster's state and to each volume
 * that is still in use, so the failures of one volume shorten no history.
 */
export function expiredBackups(
  entries: readonly CatalogEntry[],
  keep: KeepPolicy,
  record: DataRecord,
  history: DataHistory = [],
): string[] {
  const newest = entries[0]?.manifest;
  if (newest === undefined) return [];
  const current = new Set(newest.data.map(({ lineage }) => lineage));
  const inUse = dataVersions(entries).filter(
    (one) => current.has(one.lineage) || newest.missing.some((part) => concerns(part, one)),
  );
  const series: { readonly id: string; readonly takenAt: number }[][] = [
    entries.filter((one) => backupCondition(one) === 'complete').map(({ manifest }) => manifest),
    entries.filter(hasClusterState).map(({ manifest }) => manifest),
    ...Map.groupBy(
      inUse.filter(({ isIntact }) => isIntact),
      ({ lineage }) => lineage,
    ).values(),
  ];
  const kept = new Set([
    newest.id,
    ...irreplaceableBackups(entries, record, history).keys(),
    ...heldBackups(entries, history).keys(),
    ...series.flatMap((one) => keptBy(one, keep)).map(({ id }) => id),
  ]);
  return entries.map(({ manifest }) => manifest.id).filter((id) => !kept.has(id));
}

/** Whether the missing part may be this data. */
export const concerns = ({ part, name, node }: MissingPart, data: SavedData): boolean =>
  part === 'data' ? name === data.name : part === 'node' && (node ?? data.node) === data.node;

const LARGE_MAX = 10;

/** The large backups to keep for data that now has `kb`. A queue shrinks every day, so only the largest ones stay. */
export function largeBackups(
  previous: DataVersion | undefined,
  kb: number,
  existing: ReadonlySet<string>,
  { isEmpty = false } = {},
): SavedData['large'] {
  const known = previous?.large.filter(({ id }) => existing.has(id)) ?? [];
  if (previous === undefined || !hasShrunk(previous.kb, kb, { isEmpty })) return known;
  const largest = known.toSorted((a, b) => b.kb - a.kb).slice(0, LARGE_MAX - 1);
  return [...known.filter((one) => largest.includes(one)), { id: previous.id, kb: previous.kb }];
}
