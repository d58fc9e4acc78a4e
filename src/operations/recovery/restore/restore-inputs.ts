/** Opens what a restore or a drill reads from a full backup. */
import { withBackupsOf, latestVersion, dataToRestore, type WantedData } from '../../../planning/backups/coverage.ts';
import { type CatalogEntry, dataVersions, type DataVersion } from '../../../planning/backups/manifest.ts';
import { describeData, isSetAside } from '../../../planning/volumes/copies.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { type OpenState, openState } from '../../backup/inspect-backups.ts';
import type { BackupChoice, ChosenBackup } from '../../backup-store/list-backups.ts';
import { spanOf } from '../../../range/counted.ts';
import { readFactsCache } from '../../../workspace/facts/cache.ts';
import { cmd } from '../../../errors.ts';
import { formatCommand } from '../../../hint.ts';
import { changesLine, currentLine, isOnLine, marksOf } from '../../../planning/backups/history.ts';
import type { Facts } from '../../../planning/facts/fact.ts';
import { retiredIn } from '../../../planning/facts/withdrawals.ts';
import { keyIdOf } from '../../../swarm/backups/keys.ts';
import { BACKUP_KEY } from '../../backup-store/backup-facts.ts';
import { type Later, readLater, withLaterAccess } from './later-access.ts';

/** Everything that is read and checked before the first change. */
export interface RestoreInputs extends ChosenBackup, OpenState {
  readonly wanted: readonly WantedData[];
  readonly later: Later;
}

/** Throws `state_damaged`, and `refused` for a backup without the cluster's state. */
export async function readRestoreInputs(
  ws: WorkspaceView,
  { destination, catalog, entry }: ChosenBackup,
  choice: BackupChoice & { readonly withoutServices?: boolean },
): Promise<RestoreInputs> {
  const chosen = { destination, catalog, entry };
  const state = await openState(ws, chosen, choice.force);
  if (choice.id === 'latest') warnIfOld(ws, entry, state);
  // Only a schedule leaves a pointer to its next destination.
  if (choice.id === 'latest' && choice.location === undefined && readFactsCache(ws).facts['backup']?.value == null)
    ws.tell(
      'old_backup',
      `Only ${chosen.destination.to} was searched. If a colleague has backed up elsewhere since, pass --from.`,
    );
  const skipped = entry.manifest.skipped?.map(({ name, node }) => `${name} on ${node}`) ?? [];
  if (skipped.length > 0)
    ws.tell(
      'volume_backup',
      `The backup lacks ${listSome(skipped)} (belt.backup=false). If that data is lost, its services stay stopped after a restore.`,
    );

  const at = catalog.entries.indexOf(entry);
  const record = new Map(state.backup.data?.map((one) => [one.name, one]));
  const own = dataToRestore(entry, catalog.entries.slice(at + 1), record, catalog.history);
  const versions = dataVersions(catalog.entries);
  const wanted =
    choice.id === 'latest'
      ? own.map((one) => ({ ...one, version: latestVersion(one, versions, catalog.history) }))
      : own;

  const data = withBackupsOf(wanted, [...record.values()], chosen.destination.to);
  const docker = choice.withoutServices ? null : state.backup.docker;
  const later = await readLater(ws, chosen, state.backup, choice);
  const backup = await withLaterAccess(ws, later, { ...state.backup, data, docker });
  if (choice.id === 'latest') warnIfKeyReplaced(ws, later, backup.folder?.facts ?? {});
  return { ...chosen, ...state, backup, wanted, later };
}

function warnIfKeyReplaced(ws: WorkspaceView, { folders }: Later, facts: Facts): void {
  const retired = retiredIn(facts, BACKUP_KEY);
  if (folders.length > 0 && folders.every(({ destination }) => retired.includes(keyIdOf(destination.keys))))
    ws.tell(
      'old_backup',
      'This backup key was replaced, so the destination may have newer backups. To restore those, pass the current backup.key with --identity.',
    );
}

/** A backup that is older than this many intervals of its schedule may not be the cluster's last one. */
const INTERVALS_MAX = 3;

function warnIfOld(ws: WorkspaceView, { manifest }: CatalogEntry, { setup: { schedule } }: OpenState): void {
  const ageMs = ws.ports.now() - manifest.takenAt;
  if (schedule !== null && ageMs > INTERVALS_MAX * schedule.everyMs)
    ws.tell(
      'old_backup',
      `Backup ${manifest.id} is ${spanOf(ageMs)} old, but its schedule ran every ${schedule.entry.every}. Another destination may have a newer one.`,
    );
}

/** What a partial backup lacks, and what replaces it. */
export function gapsOf({ entry, wanted, catalog }: RestoreInputs): string[] {
  const { id, missing } = entry.manifest;
  const others = wanted.flatMap(({ name, node, version }) => {
    const mark = marksOf({ name, node }, catalog.history).find(changesLine);
    const isElsewhere =
      mark !== undefined &&
      (mark.stamp?.how ?? 'restored') === 'restored' &&
      version?.id !== id &&
      (version?.savedAt ?? -1) < mark.from;
    const origin = mark?.from === 0 ? 'other data, and has no backup since' : 'a backup that this destination lacks';
    if (isElsewhere)
      return `The ${describeData(name)} was last restored from ${origin}, so ${version === undefined ? 'its services stay stopped' : `it comes from the older backup ${version.id}`}.`;
    if (version === undefined && isSetAside(name)) return [];
    if (version === undefined)
      return `No backup has ${describeData(name)} on ${node}. Unless it has survived, its services stay stopped.`;
    if (version.id === id) return [];
    return `Unless it has survived, the ${describeData(name)} on ${node} comes from backup ${version.id}.`;
  });
  return [
    ...(missing.length === 0
      ? []
      : [
          `Backup ${id} is partial. ${listSome(
            missing.map(({ why }) => why.replace(/\.?$/, '.')),
            0,
            ' ',
          )}`,
        ]),
    ...others,
  ];
}

/** The versions of the data that only later backups have, by name. */
export function laterVersions({ entry, wanted, catalog, backup }: RestoreInputs): Map<string, DataVersion[]> {
  const known = new Set([...wanted, ...(backup.data ?? [])].map(({ name }) => name));
  const later = currentLine(dataVersions(catalog.entries.slice(0, catalog.entries.indexOf(entry))), catalog.history);
  const unknown = later.filter(({ name, mount }) => mount === null && !known.has(name) && !isSetAside(name));
  return Map.groupBy(unknown, ({ name }) => name);
}

export const laterData = (inputs: RestoreInputs): string[] =>
  [...laterVersions(inputs).keys()].map(
    (name) =>
      `Only later backups have ${describeData(name)}. Before a deployment uses it, run ${formatCommand(cmd`belt backup restore --volume ${name}`)}.`,
  );

/** Warns of the data in a named backup that a restore or another switch has replaced since. */
export const undoneData = ({ wanted, catalog }: RestoreInputs): string[] =>
  wanted.flatMap(({ name, node, version }) =>
    version === undefined || isOnLine(version, catalog.history)
      ? []
      : `Backup ${version.id} has ${describeData(name)} on ${node} as it was before an operator replaced that data.`,
  );
