/** Decides which data a backup requires and how it is copied, and which volume archive to restore. Pure. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import type { Service } from '../tasks/workload.ts';
import { isVolumeName, namesOfSource, type VolumeView } from './locate.ts';
import { copiesIn, type DataEntry, homeOf } from './copies.ts';
import { consistencyOf, type Consistency } from './consistency.ts';
import { wantedReplicas } from './stopped.ts';

/** Service labels: a shell command that runs in the container first, its time limit, and `false` to skip the pause. */
const LABEL = { dump: 'belt.backup.dump', timeout: 'belt.backup.timeout', pause: 'belt.backup.pause' } as const;

export const hasDump = ({ labels }: Service): boolean => LABEL.dump in labels;

export const ARCHIVE_SUFFIX = '.tar.gz.age';
export const MANIFEST_SUFFIX = '.json';

/** Volumes of one node that are copied at the same moment. */
export interface Snapshot {
  readonly node: string;
  readonly volumes: readonly string[];
  readonly dumps: readonly {
    readonly volume: string;
    readonly service: string;
    readonly command: string;
    readonly timeout?: string | undefined;
  }[];
  readonly pauses: boolean;
}

/** The volumes and paths that services mount, and that no label leaves out of backups. */
export function requiredSources(view: VolumeView): string[] {
  const { workload, hosts } = view;
  const names = workload.services
    .filter(({ disposable, skipsBackup }) => !disposable && !skipsBackup)
    .flatMap((service) =>
      service.mounts.flatMap(({ source, skipsBackup }) => (skipsBackup ? [] : namesOfSource(source, service, view))),
    );
  const labeled = new Set(
    hosts
      .flatMap(({ data }) => ('items' in data ? data.items.filter((item) => item.skipsBackup) : []))
      .map(({ name }) => name),
  );
  return names.filter((name) => !labeled.has(name));
}

/** What the labels of a snapshot's services ask for. Each service comes with a volume of the snapshot that it mounts. */
export function snapshotRules(
  uses: readonly { readonly service: Service; readonly volume: string | undefined }[],
): Pick<Snapshot, 'dumps' | 'pauses'> {
  const dumps = uses.flatMap(({ service, volume }) => {
    const command = service.labels[LABEL.dump];
    return volume === undefined || command === undefined
      ? []
      : [{ volume, service: service.name, command, timeout: service.labels[LABEL.timeout] }];
  });
  return { dumps, pauses: uses.length === 0 || !uses.every(({ service }) => service.labels[LABEL.pause] === 'false') };
}

/** The consistency of a backup that does not record it, from the `services` that mounted the data then. */
export function consistencyByLabels(services: readonly Service[]): Consistency {
  const running = services.filter((service) => service.mode === 'global' || wantedReplicas(service) > 0);
  const { pauses } = snapshotRules(services.map((service) => ({ service, volume: undefined })));
  return consistencyOf({ pauses: pauses || running.length === 0, hasDump: running.some(hasDump) });
}

/** One backup of one copy of a volume. */
export interface BackupName {
  /** The time of the run, which sorts as text. All copies of one run share it. */
  readonly stamp: string;
  readonly node: string;
}

export const stampOf = (ms: number): string => new Date(ms).toISOString().replaceAll(/[:.]/g, '-');

export const timeOfStamp = (stamp: string): number => Date.parse(stamp.replace(/-(..)-(..)-(...Z)$/, ':$1:$2.$3'));

export const baseName = ({ stamp, node }: BackupName): string => `${stamp}_${node}`;

/** Parses the name of a backup's file. Null for any other file. */
export function parseName(file: string): (BackupName & { readonly suffix: string }) | null {
  const [, stamp, node, suffix] =
    /^(\d{4}-\d\d-\d\dT[\d-]{12}Z)_([\w.-]+?)(\.json|\.tar\.gz\.age(?:\.part)?)$/.exec(file) ?? [];
  return stamp === undefined || node === undefined || suffix === undefined ? null : { stamp, node, suffix };
}

/** Those of `backups` that hold the data of the entry's home, and not that of an outdated or undecided copy. */
export function backupsOfHome<T extends BackupName>(backups: readonly T[], entry: DataEntry | undefined): T[] {
  const home = homeOf(entry);
  const isRival = ({ node, stamp }: T): boolean =>
    home !== undefined &&
    copiesIn(entry, 'undecided').some((copy) => copy.node === node && stamp >= stampOf(copy.since));
  const isOwn = ({ node, stamp }: T): boolean => {
    if (home?.backup == null || node === home.node) return true;
    return stamp < stampOf(home.backup.at) || (stamp === stampOf(home.backup.at) && node === home.backup.node);
  };
  return backups.filter((one) => isOwn(one) && !isRival(one));
}

/**
 * The newest of `backups` for a copy on `node`. With `anyNode`, the volume may have been on another node at the time.
 * Throws `usage` if the newest run has copies of several other nodes.
 */
export function newestBackup<T extends BackupName & { readonly file: string }>(
  backups: readonly T[],
  node: string | null,
  anyNode: boolean,
): T | undefined {
  const sorted = backups.filter((one) => anyNode || one.node === node).toSorted((a, b) => (a.stamp < b.stamp ? 1 : -1));
  const run = sorted.filter(({ stamp }) => stamp === sorted[0]?.stamp);
  const own = run.find((one) => one.node === node);
  if (own !== undefined || new Set(run.map((one) => one.node)).size <= 1) return own ?? run[0];
  throw new BeltError(
    'usage',
    `The newest backup has copies from several nodes: ${run.map(({ file }) => file).join(', ')}`,
    {
      hint: 'Specify one of these files with --from.',
    },
  );
}

const Text = v.pipe(v.string(), v.maxLength(1024));

/** The volume backups that belong to a cluster backup. `to` is null for the cluster's own `backups` directory. */
export const IncludedVolumes = v.object({
  version: v.literal(1),
  to: v.nullable(Text),
  stamp: Text,
  volumes: v.array(v.object({ volume: v.pipe(v.string(), v.check(isVolumeName)), node: Text })),
});
export type IncludedVolumes = v.InferOutput<typeof IncludedVolumes>;
