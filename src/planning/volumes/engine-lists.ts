/** Turns an engine's lists of volumes and containers into data items. Pure. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { skipsBackup, type DataItem, type DataUser, isDisposable } from './model.ts';
import { boundPath, cleanPath, isSystemPath, volumeKind } from './storage-kinds.ts';
import { STACK_LABEL } from '../docker/objects.ts';
import { keyIn } from '../disks/keys.ts';

const text = v.optional(v.string(), '');
const strings = v.nullish(v.record(v.string(), v.string()));

const Volume = v.object({
  Name: v.string(),
  Driver: text,
  Mountpoint: text,
  Scope: text,
  Labels: strings,
  Options: strings,
  ClusterVolume: v.nullish(v.unknown()),
});
const Volumes = v.object({ Volumes: v.nullable(v.array(Volume)), Warnings: v.nullish(v.array(v.string())) });

const Container = v.object({
  Names: v.nullish(v.array(v.string())),
  State: text,
  Labels: strings,
  Mounts: v.nullish(v.array(v.object({ Type: text, Name: text, Source: text, RW: v.optional(v.boolean(), true) }))),
});
type Container = v.InferOutput<typeof Container>;

const VolumeUsage = v.nullish(
  v.array(v.object({ Name: v.string(), UsageData: v.nullish(v.object({ Size: v.number() })) })),
);
/** API 1.53 replaces `Volumes` with `VolumeUsage`, which has `Items` only in a verbose reply. */
const DiskUsage = v.object({ Volumes: VolumeUsage, VolumeUsage: v.nullish(v.object({ Items: VolumeUsage })) });

/** The Engine API paths that the functions below parse. */
export const ENGINE_LISTS = {
  volumes: '/volumes',
  containers: '/containers/json?all=1',
  usage: '/system/df?type=volume&verbose=1',
} as const;

/** An item whose content has not been inspected yet. */
export interface Candidate extends DataItem {
  /** Where the content is on the host; null if it is only visible while mounted. */
  readonly path: string | null;
}

const USERS_MAX = 8;
const SERVICE_LABEL = 'com.docker.swarm.service.name';

/** Lists what may hold data. Throws `engine` if a list is malformed, because that must not read as "no data". */
export function candidatesOf(volumeList: unknown, containerList: unknown): Candidate[] {
  const volumes = v.safeParse(Volumes, volumeList);
  const containers = v.safeParse(v.array(Container), containerList);
  if (!volumes.success || !containers.success)
    throw new BeltError('engine', 'Docker returned an invalid list of volumes or containers');
  const mounts = containers.output.flatMap((container) =>
    (container.Mounts ?? []).map((mount) => ({ ...mount, container })),
  );
  const byVolume = Map.groupBy(
    mounts.filter(({ Type }) => Type === 'volume'),
    ({ Name }) => Name,
  );
  const byPath = Map.groupBy(
    mounts.filter(({ Type, RW, Source }) => Type === 'bind' && RW && !isSystemPath(Source)),
    ({ Source }) => cleanPath(Source),
  );
  return [
    ...(volumes.output.Volumes ?? []).flatMap((volume) =>
      volumeCandidate(
        volume,
        (byVolume.get(volume.Name) ?? []).map(({ container }) => container),
      ),
    ),
    ...[...byPath].map(([path, uses]) => bindCandidate(path, usersOf(uses.map(({ container }) => container)))),
  ];
}

export function bindCandidate(path: string, users: readonly DataUser[] = []): Candidate {
  return { kind: 'bind', name: path, path, bytes: null, ignored: null, users };
}

function volumeCandidate(volume: v.InferOutput<typeof Volume>, containers: readonly Container[]): Candidate[] {
  const { Name, Driver, Mountpoint, Scope, Labels, Options, ClusterVolume } = volume;
  const isAnonymous = Labels?.['com.docker.volume.anonymous'] !== undefined || /^[0-9a-f]{64}$/.test(Name);
  // A stopped standalone container can be started again with its anonymous volume. An ended task cannot.
  const owners = isAnonymous ? containers.filter((one) => !isEndedTask(one)) : containers;
  if (isAnonymous && owners.length === 0) return [];
  const storage = Scope === 'global' || ClusterVolume != null ? 'network' : volumeKind(Driver, Options);
  const device = Options?.['device'];
  const path = Driver !== 'local' ? null : device === undefined ? Mountpoint : (boundPath(Options) ?? null);
  const ignored = storage !== 'local' ? storage : isDisposable(Labels) ? 'disposable' : null;
  const kind = isAnonymous ? 'anonymous' : 'volume';
  const stack = Labels?.[STACK_LABEL]?.slice(0, 128);
  return [
    {
      kind,
      name: Name,
      ...(stack === undefined ? {} : { stack }),
      path,
      bytes: null,
      ignored,
      users: usersOf(owners),
      skipsBackup: skipsBackup(Labels),
      disk: keyIn(Options),
    },
  ];
}

function isEndedTask({ Labels, State }: Container): boolean {
  return Labels?.[SERVICE_LABEL] !== undefined && ['exited', 'dead', 'removing'].includes(State);
}

function usersOf(containers: readonly Container[]): DataUser[] {
  const users = new Map<string, DataUser>();
  // Docker lists the newest container first, and the newest task has the service's current labels.
  for (const { Names, Labels } of containers) {
    const service = Labels?.[SERVICE_LABEL];
    const name = (service ?? Names?.[0]?.replace(/^\//, '') ?? 'unnamed').slice(0, 128);
    const kind = service === undefined ? 'container' : 'service';
    if (!users.has(`${kind} ${name}`))
      users.set(`${kind} ${name}`, { name, kind, disposable: isDisposable(Labels), skipsBackup: skipsBackup(Labels) });
  }
  // Users that need protection come first, so that truncating the list never makes an item look disposable.
  return [...users.values()]
    .toSorted(
      (a, b) =>
        Number(a.disposable) - Number(b.disposable) ||
        Number(a.skipsBackup ?? 0) - Number(b.skipsBackup ?? 0) ||
        (a.name < b.name ? -1 : 1),
    )
    .slice(0, USERS_MAX);
}

/** Volume sizes in bytes, by name. Docker reports -1 for a volume that it cannot measure. */
export function volumeSizes(usage: unknown): Map<string, number> {
  const parsed = v.safeParse(DiskUsage, usage);
  const volumes = parsed.success ? (parsed.output.Volumes ?? parsed.output.VolumeUsage?.Items ?? []) : [];
  return new Map(
    volumes.flatMap(({ Name, UsageData }) =>
      UsageData != null && UsageData.Size >= 0 ? [[Name, UsageData.Size]] : [],
    ),
  );
}

/**
 * The item for a candidate whose directory cannot be read. Only Docker's measurement can show that it is empty, and
 * Docker measures only volumes that it stores itself.
 */
export function unreadItem({ path, ...item }: Candidate, sizes: ReadonlyMap<string, number>): DataItem {
  const bytes = item.kind !== 'bind' && path?.endsWith('/_data') === true ? (sizes.get(item.name) ?? null) : null;
  return { ...item, bytes, ignored: item.ignored ?? (bytes === 0 ? 'empty' : null) };
}
