/** Relates backups to the releases and migrations of the stacks that use their data. Releases are oldest first. Pure. */
import { currentLine, type DataHistory } from './history.ts';
import { type CatalogEntry, type DataVersion, dataVersions, type SavedData, type SavedRelease } from './manifest.ts';
import { STACK_LABEL } from '../docker/objects.ts';
import type { Workload } from '../tasks/workload.ts';
import { servicesUsing } from '../volumes/locate.ts';

/** The part of a release that matters to its data. */
export interface ReleaseFacts {
  readonly stack: string;
  readonly number: number;
  readonly status: string;
  /** ms since 1970. */
  readonly startedAt: number;
  readonly endedAt?: number | undefined;
  /** The migrations that the release started. A failed one may have changed data too. */
  readonly migrations: readonly string[];
  /** For a rollback: the release that it returned to. */
  readonly rollbackTo?: number | undefined;
}

/** The stacks whose services mount the data. */
export function stacksUsing(name: string, workload: Workload): string[] {
  return [...new Set(servicesUsing(name, workload).flatMap(({ labels }) => labels[STACK_LABEL] ?? []))];
}

/** `before` and `after` are the releases of all stacks when the backup began, and when it had saved the data. */
export function savedReleases(before: readonly ReleaseFacts[], after: readonly ReleaseFacts[]): SavedRelease[] {
  return [...Map.groupBy(after, ({ stack }) => stack)].map(([stack, own]) => {
    const ended = before.filter((one) => one.stack === stack && one.status !== 'deploying');
    const settled = ended.at(-1)?.number ?? 0;
    return {
      stack,
      release: ended.findLast(({ status }) => status === 'deployed')?.number ?? null,
      settled,
      deploying: own.findLast(({ number }) => number > settled)?.number ?? null,
      migratedAt: own.findLast(({ migrations }) => migrations.length > 0)?.startedAt ?? null,
    };
  });
}

export interface LaterMigrations {
  readonly stack: string;
  readonly migrations: readonly { readonly service: string; readonly release: number }[];
  /** The release that fits the data. Null if the history no longer has it. */
  readonly release: number | null;
  /** Whether the history is too short to list every release since the backup. */
  readonly isIncomplete: boolean;
}

/** The migrations of one stack that restored data may lack. Null if there are none. */
export function laterMigrations(
  data: Pick<DataVersion, 'savedAt' | 'releases'>,
  releases: readonly ReleaseFacts[],
): LaterMigrations | null {
  const [oldest] = releases;
  if (oldest === undefined) return null;

  const { stack } = oldest;
  const settled = data.releases?.find((one) => one.stack === stack)?.settled ?? Number.POSITIVE_INFINITY;
  const isLater = ({ number, startedAt, endedAt = startedAt }: ReleaseFacts): boolean => {
    // An archive names no release, and neither does a backup that began before the stack mounted the data.
    if (!Number.isFinite(settled)) return endedAt > data.savedAt;
    // The numbers start again after `stack rm`, so the time counts too.
    return number > settled || startedAt > data.savedAt;
  };

  const migrations = releases
    .filter(isLater)
    .flatMap(({ number, migrations: services }) => services.map((service) => ({ service, release: number })));
  const isIncomplete = isLater(oldest) && oldest.number > 1 && oldest.number !== settled + 1;
  if (migrations.length === 0 && !isIncomplete) return null;

  const release = releases.findLast((one) => !isLater(one) && one.status === 'deployed')?.number ?? null;
  return { stack, migrations, release, isIncomplete };
}

/** When a migration began that `newer` may include and `older` does not. Null if there was none. */
export function migrationBetween(older: SavedData, newer: SavedData): number | null {
  const times = (newer.releases ?? []).flatMap(({ stack, migratedAt }) =>
    older.releases?.some((one) => one.stack === stack && one.migratedAt === migratedAt) ? [] : (migratedAt ?? []),
  );
  return times.length === 0 ? null : Math.max(...times);
}

/** Whether a later backup shows that the volume's current data has a migration which the releases of `entry` lack. */
export function isAheadOf(
  { manifest }: CatalogEntry,
  volume: string,
  { entries, history }: { readonly entries: readonly CatalogEntry[]; readonly history: DataHistory },
): boolean {
  const later = dataVersions(entries.filter((one) => one.manifest.id > manifest.id));
  const line = currentLine(
    later.filter(({ name }) => name === volume),
    history,
  );
  // A backup during an interrupted restore has the earlier releases again, so the newest one does not decide.
  return line.some((one) => migrationBetween({ ...one, releases: manifest.releases }, one) !== null);
}

/** The migrations of one stack that data has, although a rollback has returned to a release from before them. */
export function undoneMigrations(
  { savedAt }: Pick<DataVersion, 'savedAt'>,
  releases: readonly ReleaseFacts[],
): LaterMigrations['migrations'] {
  let running = releases.findLast(({ status }) => status === 'deployed');
  while (running?.rollbackTo !== undefined && running.rollbackTo < running.number) {
    const { rollbackTo: number } = running;
    running = releases.find((one) => one.number === number) ?? { ...running, number, rollbackTo: undefined };
  }

  const since = running?.number ?? Number.POSITIVE_INFINITY;
  return releases
    .filter(({ number, startedAt, status }) => number > since && startedAt <= savedAt && status === 'deployed')
    .flatMap(({ number, migrations }) => migrations.map((service) => ({ service, release: number })));
}
