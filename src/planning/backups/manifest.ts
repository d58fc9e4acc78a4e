/** The manifest of a backup: what it contains, where that is stored, and what is missing. Pure. */
import * as v from 'valibot';

import { isVolumeName } from '../volumes/locate.ts';
import { Consistency } from '../volumes/consistency.ts';

const Amount = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(8.64e15));
const Text = v.pipe(v.string(), v.maxLength(4096));
const Sha256 = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));
const Place = v.pipe(v.string(), v.regex(/^[a-z]+\/\w[\w.-]*$/));
const DataName = v.pipe(
  Text,
  v.check((name) => isVolumeName(name) || /^\/[^\n]+$/.test(name)),
);

/** The time in UTC, such as `20300102-030405`. */
export const BACKUP_ID = /^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)$/;
const Id = v.pipe(v.string(), v.regex(BACKUP_ID));

/** Identifies one switch of a volume's current data (history.ts). */
export const StampId = v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/));

/** A file that is encrypted with age, with the size and checksum that it has in the destination. */
const StoredFile = v.object({ file: Place, bytes: Amount, sha256: Sha256 });
export type StoredFile = v.InferOutput<typeof StoredFile>;

const DataContent = v.variant('format', [
  v.object({ format: v.literal('restic'), repository: Place, snapshot: Sha256 }),
  v.object({ format: v.literal('archive'), ...StoredFile.entries }),
]);
export type DataContent = v.InferOutput<typeof DataContent>;

/** A name can be mistaken neither for an ID nor for a file. */
export const isBackupName = (name: string): boolean =>
  /^[a-zA-Z][\w.-]{0,62}$/.test(name) && !/^latest$|\.age$/.test(name);

/** What a stack ran when its data was saved. */
const SavedRelease = v.object({
  stack: Text,
  /** The last successful release. */
  release: v.nullable(Amount),
  /** The last release that had ended, successful or not, before the backup began. */
  settled: Amount,
  /** A release that was being deployed during the backup, whose migrations the data may include. */
  deploying: v.nullable(Amount),
  /** When the last release with a migration began, ms since 1970. */
  migratedAt: v.nullable(Amount),
});
export type SavedRelease = v.InferOutput<typeof SavedRelease>;

const SavedData = v.object({
  /** A volume's name, or the host path of a bind mount. */
  name: DataName,
  /** The same, or the host path that a volume is bound to. */
  source: DataName,
  node: Text,
  nodeId: Text,
  /** Stays the same when the data is moved or restored, and changes when a service starts over with other data. */
  lineage: Text,
  /** The stamp of the saved copy, if that was the one current copy throughout the backup. */
  stamp: v.optional(StampId),
  /** belt 0.6 does not record this, so the labels of the services decide. */
  consistency: v.optional(Consistency),
  isFile: v.boolean(),
  kb: Amount,
  /** The holes of its sparse files, which `kb` does not count. */
  holesKb: v.optional(Amount),
  /** How many sockets were left out, and how many entries were saved without their chattr flags. */
  sockets: v.optional(Amount),
  flagged: v.optional(Amount),
  labels: v.record(v.string(), v.string()),
  /** For an anonymous volume: the service or container that mounts it, and where. */
  mount: v.nullable(v.object({ user: Text, target: Text })),
  /** The last backups from before the data shrank to almost nothing, oldest first. */
  large: v.array(v.object({ id: Id, kb: Amount })),
  content: DataContent,
  /** The data includes no write after this time, ms since 1970. belt 0.4 records neither this nor the releases. */
  savedAt: v.optional(Amount),
  /** The stacks that mount the data. */
  releases: v.optional(v.array(SavedRelease)),
});
export type SavedData = v.InferOutput<typeof SavedData>;

export const MissingPart = v.object({
  /** `node`: it is unknown which data that node has. */
  part: v.picklist(['state', 'images', 'data', 'node']),
  name: v.nullable(Text),
  node: v.nullable(Text),
  why: Text,
});
export type MissingPart = v.InferOutput<typeof MissingPart>;

export const BackupManifest = v.object({
  id: Id,
  /** A named backup is kept until it is removed. */
  name: v.optional(v.pipe(v.string(), v.check(isBackupName))),
  clusterId: Text,
  cluster: Text,
  /** Every write that was acknowledged before this time (ms since 1970) is included. A retry keeps the time. */
  takenAt: Amount,
  nodes: Amount,
  services: v.nullable(Amount),
  /** belt's and Docker's state, in the format of a state file. */
  state: v.nullable(StoredFile),
  images: v.array(Text),
  layers: v.array(v.object({ digest: Text, size: Amount, ...StoredFile.entries })),
  data: v.array(SavedData),
  releases: v.optional(v.array(SavedRelease)),
  missing: v.array(MissingPart),
  /** The data that is labeled `belt.backup=false`. */
  skipped: v.optional(v.array(v.object({ name: Text, node: Text }))),
  warnings: v.array(Text),
  /** What the run added to the destination. */
  addedBytes: Amount,
});
export type BackupManifest = v.InferOutput<typeof BackupManifest>;

export const timeOfId = (id: string): number => Date.parse(id.replace(BACKUP_ID, '$1-$2-$3T$4:$5:$6Z'));

/** An ID that sorts after `last`, even if a clock was wrong. */
export function nextBackupId(last: string | undefined, now: number): string {
  const before = timeOfId(last ?? '') || 0;
  return new Date(Math.max(now, before + 1000)).toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-');
}

export const storedFilesOf = ({ state, layers, data }: BackupManifest): StoredFile[] => [
  ...(state === null ? [] : [state]),
  ...layers,
  ...data.flatMap(({ content }) => (content.format === 'archive' ? content : [])),
];

export const resticSnapshotsOf = ({ data }: BackupManifest): Extract<DataContent, { format: 'restic' }>[] =>
  data.flatMap(({ content }) => (content.format === 'restic' ? content : []));

/** The file that stands for the content. */
export const contentFile = (content: DataContent): string =>
  content.format === 'archive' ? content.file : `${content.repository}/snapshots/${content.snapshot}`;

export interface CatalogEntry {
  readonly manifest: BackupManifest;
  /** When the destination received the manifest, ms since 1970. */
  readonly storedAt: number;
  /** What is wrong with its files, by file. */
  readonly damage: ReadonlyMap<string, string>;
}

export type BackupCondition = 'complete' | 'partial' | 'damaged';

export const backupCondition = ({ manifest, damage }: CatalogEntry): BackupCondition =>
  damage.size > 0 ? 'damaged' : manifest.missing.length > 0 ? 'partial' : 'complete';

/** Whether a cluster can be restored from the entry, apart from its data. */
export const hasClusterState = ({ manifest: { state, missing }, damage }: CatalogEntry): boolean =>
  state !== null && !damage.has(state.file) && !missing.some(({ part }) => part === 'state');

/** One volume or bind mount in one backup. */
export interface DataVersion extends SavedData {
  readonly id: string;
  readonly takenAt: number;
  readonly savedAt: number;
  readonly isIntact: boolean;
}

export const dataVersions = (entries: readonly CatalogEntry[]): DataVersion[] =>
  entries.flatMap(({ manifest: { id, takenAt, data, missing }, damage }) =>
    data.map((one) => ({
      // Data is both saved and missing if its dump did not run. The dump among its files is then an older one.
      ...(missing.some(({ name, node }) => name === one.name && node === one.node) && {
        consistency: 'unpaused' as const,
      }),
      ...one,
      id,
      takenAt,
      savedAt: one.savedAt ?? takenAt,
      isIntact: !damage.has(contentFile(one.content)),
    })),
  );
