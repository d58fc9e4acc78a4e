/** Lists the backups of `belt backup`. */
import { type BeltError, failureIn } from '../../../errors.ts';
import type { Catalog, ListEntry } from '../../../planning/backups/choose.ts';
import { isOnLine, stateMoment } from '../../../planning/backups/history.ts';
import { backupCondition, type CatalogEntry, timeOfId } from '../../../planning/backups/manifest.ts';
import { type BackupCatalog, readBackupCatalog } from '../../../swarm/backups/catalog.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import type { DestinationChoice, OpenDestination } from '../destination.ts';
import { nextDestination } from '../moved-schedule.ts';

export interface OpenCatalog {
  readonly destination: OpenDestination;
  readonly catalog: BackupCatalog;
}

export interface FullEntry extends ListEntry, OpenCatalog {
  readonly format: 'backup';
  /** Null if the manifest is unreadable. */
  readonly entry: CatalogEntry | null;
}

/** Pointers to the next destination can form a loop. */
const MOVES_MAX = 16;

export const problemsOf = ({ manifest, damage }: CatalogEntry): string[] => [
  ...new Set([...manifest.missing.map(({ why }) => why), ...damage.values()]),
];

function stateOf({ manifest: { state, missing } }: CatalogEntry): ListEntry['state'] {
  if (state === null) return 'none';
  return missing.some(({ part }) => part === 'state') ? 'nodes' : 'all';
}

function entriesOf(open: OpenCatalog): FullEntry[] {
  const { entries, unreadable, history } = open.catalog;
  const common = { ...open, format: 'backup', location: open.destination.store.location } as const;
  const readable = entries.map(
    (entry): FullEntry => ({
      ...common,
      entry,
      id: entry.manifest.id,
      name: entry.manifest.name ?? null,
      takenAt: entry.manifest.takenAt,
      state: stateOf(entry),
      condition: backupCondition(entry),
      problems: problemsOf(entry),
      isCurrent: isOnLine(stateMoment(entry), history),
      error: null,
    }),
  );
  const broken = unreadable.map(
    ({ id, error }): FullEntry => ({
      ...common,
      entry: null,
      id,
      name: null,
      takenAt: timeOfId(id),
      state: 'none',
      condition: 'damaged',
      problems: [error.message],
      isCurrent: false,
      error,
    }),
  );
  return [...readable, ...broken].toSorted((a, b) => (a.id < b.id ? 1 : -1));
}

/** Reads one destination. */
export async function listFullBackups(destination: OpenDestination): Promise<Catalog<FullEntry>> {
  const catalog = await readBackupCatalog(destination);
  return {
    location: destination.to,
    entries: entriesOf({ destination, catalog }),
    historyError: catalog.historyError,
    movedTo: null,
  };
}

/** Reads a destination, and those that its schedule has moved to. */
export async function listAcrossMoves(
  ws: WorkspaceView,
  destination: OpenDestination,
  choice: DestinationChoice,
  movesLeft = MOVES_MAX,
): Promise<Catalog<FullEntry>> {
  const listNext = async (): Promise<Catalog<FullEntry> | null> => {
    const next = movesLeft === 0 ? null : await nextDestination(ws, destination, choice);
    return next === null ? null : listAcrossMoves(ws, next, choice, movesLeft - 1);
  };

  const own = await listFullBackups(destination);
  const movedTo: Catalog<FullEntry> | BeltError | null = await listNext().catch(failureIn);
  return { ...own, movedTo };
}
