/** Chooses the backup of a cluster that an ID, a name or `latest` stands for, among all formats. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import { timeOfStamp } from '../volumes/backups.ts';
import { listSome } from '../volumes/messages.ts';
import type { BackupCondition } from './manifest.ts';

/** `backup` is a full backup. The others are the state files and volume archives of belt 0.8 and earlier. */
export type BackupFormat = 'backup' | 'swarm backup' | 'volume backup';

/** What a reader knows about a backup without opening it. */
export interface ListEntry {
  readonly id: string;
  readonly name: string | null;
  readonly format: BackupFormat;
  /** The cluster's folder in a destination, or the file. */
  readonly location: string;
  /** Ms since 1970. */
  readonly takenAt: number;
  /** How much of the cluster's state it has. `nodes` lacks Docker's Swarm state. */
  readonly state: 'all' | 'nodes' | 'none';
  readonly condition: BackupCondition;
  /** What is missing or damaged. */
  readonly problems: readonly string[];
  /** False if a restore has abandoned it. */
  readonly isCurrent: boolean;
  /** Why it cannot be read. */
  readonly error: BeltError | null;
}

/** The full backups in one destination. */
export interface Catalog<E> {
  readonly location: string;
  /** Highest ID first. */
  readonly entries: readonly E[];
  /** Why it is unknown which backups a restore has abandoned. */
  readonly historyError: BeltError | null;
  /** Where the schedule has moved to, or why that destination cannot be read. */
  readonly movedTo: Catalog<E> | BeltError | null;
}

export interface BackupList<E> {
  /** At most one. */
  readonly catalogs: readonly Catalog<E>[];
  /** The separate files, newest first. */
  readonly files: readonly E[];
  /** The error for an empty list. */
  readonly notFound: BeltError;
}

/**
 * What the command does with the backup. All prefer a full backup to a newer file, because a file lacks
 * bind mounts, settings and usually the images.
 *
 * - `inspect` reports on it, so it accepts a damaged one.
 * - `open` requires an intact state, as for a drill.
 * - `restore` is like `open`, but does not pass over a newer file unless the operator has named the destination.
 * - `data` requires no state, and reads only the given destination. choose-data.ts then selects each copy.
 */
export type Purpose = 'inspect' | 'open' | 'restore' | 'data';

export interface BackupRequest {
  /** An ID, a name or `latest`. */
  readonly id: string;
  readonly purpose: Purpose;
  /** The value of `--from`. */
  readonly location?: string | undefined;
  readonly identity?: string | undefined;
  /** Accept a backup that is damaged, or lacks the required state. */
  readonly force?: boolean | undefined;
  /** Docker's Swarm state is not required. */
  readonly withoutServices?: boolean | undefined;
  /** The arguments that select the machines of a restore, for the commands in hints. Default: `--create`. */
  readonly machines?: readonly string[] | undefined;
}

export interface ChoiceWarning {
  readonly code: 'old_backup' | 'backup_damaged';
  readonly message: string;
}

export interface Choice<E> {
  /** The backup, or the refusal. */
  readonly result: E | BeltError;
  /** A file that is newer than the chosen full backup. */
  readonly rival?: E | undefined;
  readonly warnings: readonly ChoiceWarning[];
}

/** A separate file has its timestamp as its ID. */
export const isFileId = (id: string): boolean =>
  /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-\d{3}Z$/.test(id) && !Number.isNaN(timeOfStamp(id));

export function chooseBackup<E extends ListEntry>(list: BackupList<E>, request: BackupRequest): Choice<E> {
  if (isFileId(request.id)) return chooseFileById(list, request);

  const [catalog] = list.catalogs;
  const full = catalog === undefined ? null : chooseFull(catalog, request);
  if (request.id !== 'latest' || request.purpose === 'data') return full ?? { result: list.notFound, warnings: [] };

  const file = list.files.find(({ state }) => state !== 'none');
  if (catalog === undefined || full === null) return withoutFullBackup(file ?? list.files[0], list, request);
  if (file === undefined) return full;
  return preferFull(full, file, request);
}

/** `list` has only the file that the operator has named. */
export function chooseNamedFile<E extends ListEntry>(list: BackupList<E>, request: BackupRequest): Choice<E> {
  const [file] = list.files;
  if (request.id === 'latest' || request.id === file?.id) return withoutFullBackup(file, list, request);

  const message = `${request.location} is backup ${file?.id}, not ${request.id}`;
  return { result: new BeltError('usage', message, { hint: 'Specify latest instead.' }), warnings: [] };
}

const isUsable = ({ state }: ListEntry, { purpose, withoutServices }: BackupRequest): boolean =>
  purpose === 'data' || state === 'all' || (state === 'nodes' && withoutServices === true);

const requiresState = ({ purpose }: BackupRequest): boolean => purpose !== 'inspect' && purpose !== 'data';

/** An unreadable backup counts too, so that a restore reports it instead of skipping it. */
function newestUsable<E extends ListEntry>({ entries }: Catalog<E>, request: BackupRequest): E | undefined {
  return entries
    .filter((one) => one.error !== null || (one.isCurrent && isUsable(one, request)))
    .toSorted((a, b) => b.takenAt - a.takenAt)[0];
}

/** The newest full backup in any of the destinations, even if it is damaged. */
export function newestFull<E extends ListEntry>(catalogs: readonly Catalog<E>[]): E | null {
  const request = { id: 'latest', purpose: 'open', force: true } as const;
  const timeOf = (catalog: Catalog<E>): number => newestUsable(catalog, request)?.takenAt ?? 0;
  const [catalog] = catalogs.toSorted((a, b) => timeOf(b) - timeOf(a));

  const result = catalog && chooseFull(catalog, request)?.result;
  return result === undefined || result instanceof BeltError ? null : result;
}

/** Advice for a backup that cannot be used. */
export function otherBackup(entries: readonly Pick<ListEntry, 'id' | 'condition'>[]): string {
  const complete = entries.find(({ condition }) => condition === 'complete');
  return complete === undefined
    ? 'The destination has no complete backup.'
    : `The newest complete backup is ${complete.id}.`;
}

/** Null if `latest` finds nothing in the destination, or in those that its schedule has moved to. */
function chooseFull<E extends ListEntry>(first: Catalog<E>, request: BackupRequest): Choice<E> | null {
  const own = request.id === 'latest' ? latestIn(first, request) : namedIn(first, request.id);
  if (own instanceof BeltError) return { result: own, warnings: [] };

  const followsMoves = request.id === 'latest' && request.purpose !== 'data';
  const { catalog, entry, failure } = followsMoves
    ? followMoves(first, own, request)
    : { catalog: first, entry: own, failure: null };
  const moved = `The backup schedule has moved away from ${first.location}.`;
  if (failure !== null && (request.purpose !== 'inspect' || entry === undefined)) {
    const last = own === undefined ? '' : ` To restore the last backup in ${first.location}, pass its ID ${own.id}.`;
    const hint = `Specify the new destination with --from.${last}`;
    return {
      result: new BeltError(failure.code, `${moved} ${failure.message}`, { cause: failure, hint }),
      warnings: [],
    };
  }
  if (entry === undefined) return null;

  const messages: string[] = [];
  if (failure !== null) messages.push(`${moved} ${failure.message}`);
  if (catalog !== first) messages.push(`${moved} Using the newer backup in ${catalog.location}.`);

  const newest = catalog.entries.find(({ isCurrent }) => isCurrent);
  if (request.id === 'latest' && request.purpose === 'inspect' && newest !== undefined && newest !== entry)
    messages.push(`Backup ${newest.id} is newer than ${entry.id}, but lacks part of the cluster's state.`);

  return {
    result: whyUnusable(entry, catalog, request) ?? entry,
    warnings: messages.map((message) => ({ code: 'old_backup', message })),
  };
}

const unreadable = ({ id }: ListEntry, error: BeltError, { entries }: Catalog<ListEntry>): BeltError =>
  new BeltError(error.code, `Backup ${id} is unreadable: ${error.message}`, { hint: otherBackup(entries) });

function namedIn<E extends ListEntry>(catalog: Catalog<E>, id: string): E | BeltError {
  const entry = catalog.entries.find((one) => one.id === id || one.name === id);
  if (entry === undefined)
    return new BeltError('usage', `Backup ${id} not found in ${catalog.location}`, {
      hint: otherBackup(catalog.entries),
    });
  return entry.error === null ? entry : unreadable(entry, entry.error, catalog);
}

/** The newest usable backup that no restore has abandoned. An unreadable newer one is an error. */
function latestIn<E extends ListEntry>(catalog: Catalog<E>, request: BackupRequest): E | BeltError | undefined {
  const { entries, historyError } = catalog;
  if (historyError !== null)
    return new BeltError(historyError.code, `Cannot tell which backup is the latest: ${historyError.message}`, {
      hint: `Specify an ID. ${otherBackup(entries)}`,
    });

  const line = entries.filter(({ isCurrent, error }) => isCurrent && error === null);
  const entry = line.find((one) => isUsable(one, request)) ?? line[0];
  const broken = entries.find(({ id, error }) => error !== null && id > (entry?.id ?? ''));
  return broken?.error ? unreadable(broken, broken.error, catalog) : entry;
}

/** The newest backup in `first` and its successors. `failure` is set if a successor may have a newer one. */
function followMoves<E extends ListEntry>(
  first: Catalog<E>,
  own: E | undefined,
  request: BackupRequest,
): { readonly catalog: Catalog<E>; readonly entry: E | undefined; readonly failure: BeltError | null } {
  let best = { catalog: first, entry: own };
  for (let catalog = first.movedTo; catalog !== null; catalog = catalog.movedTo) {
    if (catalog instanceof BeltError) return { ...best, failure: catalog };

    const entry = latestIn(catalog, request) ?? noBackups(catalog.location);
    if (entry instanceof BeltError) return { ...best, failure: entry };
    if (best.entry === undefined || (isUsable(entry, request) && entry.takenAt > best.entry.takenAt))
      best = { catalog, entry };
  }
  return { ...best, failure: null };
}

export const noBackups = (location: string): BeltError =>
  new BeltError('failed', `No backup found in ${location}`, {
    reason: 'not_found',
    hint: 'If the backups are stored elsewhere, as by a colleague, specify their destination with --from.',
  });

/** Lists the backups that the request has searched, with their condition. */
export function listCommand({ location, identity }: Pick<BackupRequest, 'location' | 'identity'>): Command {
  const from = location === undefined ? [] : ['--from', location];
  const key = identity === undefined ? [] : ['--identity', identity];
  return [...cmd`belt backup ls`, ...from, ...key];
}

function whyUnusable(entry: ListEntry, { entries }: Catalog<ListEntry>, request: BackupRequest): BeltError | null {
  const isDamaged = entry.condition === 'damaged';
  if (!requiresState(request) || request.force === true || (!isDamaged && isUsable(entry, request))) return null;

  return new BeltError(
    isDamaged ? 'state_damaged' : 'refused',
    `Backup ${entry.id} is ${entry.condition}.\n${listSome([...entry.problems], 0, '\n')}`,
    {
      hint: {
        commands: isDamaged ? [listCommand(request)] : undefined,
        text: `${otherBackup(entries)} Pass --force to restore the intact parts of this one.`,
      },
    },
  );
}

function chooseFileById<E extends ListEntry>(list: BackupList<E>, request: BackupRequest): Choice<E> {
  const file = list.files.find(({ id }) => id === request.id);
  if (file !== undefined) return withoutFullBackup(file, list, request);

  const result = new BeltError('usage', `Backup ${request.id} not found`, { hint: cmd`belt backup ls` });
  return { result, warnings: [] };
}

function withoutFullBackup<E extends ListEntry>(
  file: E | undefined,
  { notFound }: BackupList<E>,
  { purpose }: BackupRequest,
): Choice<E> {
  if (file === undefined) return { result: notFound, warnings: [] };
  if (file.state !== 'none' || purpose !== 'restore') return { result: file.error ?? file, warnings: [] };

  const hint = 'Specify one of them with --volume.';
  return { result: new BeltError('refused', `Backup ${file.id} only has volumes`, { hint }), warnings: [] };
}

/** The dry run that restores `id`. */
function restoreCommand(id: string, from: string | undefined, { identity, machines }: BackupRequest): Command {
  const location = from === undefined ? [] : ['--from', from];
  const key = identity === undefined ? [] : ['--identity', identity];
  return cmd`belt backup restore ${[id, ...location, ...key, ...(machines ?? ['--create'])]} --dry-run`;
}

const withWarning = <E>(choice: Choice<E>, code: ChoiceWarning['code'], message: string): Choice<E> => ({
  ...choice,
  warnings: [...choice.warnings, { code, message }],
});

/** With `--from`, a newer file only causes a warning, because unattended scripts use that form. */
function preferFull<E extends ListEntry>(full: Choice<E>, file: E, request: BackupRequest): Choice<E> {
  const { result } = full;
  if (result instanceof BeltError || file.takenAt <= result.takenAt) return full;
  if (file.error?.code === 'state_damaged') return withWarning(full, 'backup_damaged', file.error.message);
  if (file.error !== null)
    return withWarning(
      full,
      'old_backup',
      `Failed to open a file that is newer than ${result.id}: ${file.error.message}`,
    );

  const message = `${file.location} has newer cluster state than backup ${result.id}`;
  if (request.purpose !== 'restore' || request.location !== undefined)
    return withWarning({ ...full, rival: file }, 'old_backup', `${message}. To use it, specify its ID ${file.id}.`);

  // Only a full backup can be restored onto new servers.
  const ids = request.machines?.includes('--onto') ? [result.id] : [file.id, result.id];
  const hint = {
    commands: ids.map((id) => restoreCommand(id, id === result.id ? result.location : undefined, request)),
    text: 'The older backup also restores images, bind mounts and settings.',
  };
  return { result: new BeltError('refused', message, { hint }), rival: file, warnings: full.warnings };
}
