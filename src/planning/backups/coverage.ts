/** Decides which data a backup covers, and which version of it a restore uses. Versions are newest first. Pure. */
import { itemsOf, withRecordedCopies } from '../volumes/at-risk.ts';
import { hasDump, requiredSources, type Snapshot, snapshotRules } from '../volumes/backups.ts';
import {
  isReplacedPath,
  isBindPath,
  isSetAside,
  type DataEntry,
  type DataCopy,
  type DataRecord,
  describeData,
  homeOf,
} from '../volumes/copies.ts';
import {
  itemOn,
  currentHome,
  servicesUsing,
  unmanagedNodes,
  type VolumeHost,
  type VolumeView,
  hostsRunning,
} from '../volumes/locate.ts';
import { type DataItem, isLeftOut } from '../volumes/model.ts';
import { EMPTY_DIRECTORY_KB, hasShrunk } from '../volumes/retention.ts';
import { isOutdated, outdatedInUse, whyNoHome, whyUnmanaged } from '../volumes/rules.ts';
import { stoppedIn } from '../volumes/stopped.ts';
import {
  timeOfId,
  type CatalogEntry,
  type DataVersion,
  dataVersions,
  type MissingPart,
  type SavedData,
} from './manifest.ts';
import { concerns } from './retention.ts';
import { changesLine, currentLine, type DataHistory, marksOf } from './history.ts';
import type { DataRestore } from '../../schemas/restores.ts';
import { redact } from '../../input/secrets.ts';
import { isWithin } from '../volumes/storage-kinds.ts';
import { TEMPLATE } from '../volumes/mount-templates.ts';
import { cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { currentDisks, type DiskEntry } from '../disks/record.ts';
import { holderOf, hostsForDisk } from '../volumes/locate-disks.ts';
import { formatBytes } from '../../range/bytes.ts';

/** Data of one node that is saved as it is at one moment. */
export interface DataSet extends Snapshot {
  readonly host: VolumeHost;
}

export interface DataCoverage {
  readonly sets: readonly DataSet[];
  readonly missing: readonly MissingPart[];
  /** The data that is labeled `belt.backup=false`. */
  readonly skipped: readonly { readonly name: string; readonly node: string }[];
}

export const missingData = (name: string, node: string | null, why: string): MissingPart => ({
  part: 'data',
  name,
  node,
  why: `Failed to back up ${describeData(name)}${node === null ? '' : ` on ${node}`}: ${redact(why)}`.slice(0, 1000),
});

/**
 * All current data, and the volumes that were set aside under their own names. An empty bind mount counts, because its
 * service cannot start without the directory. So does an empty volume in use: its dump has yet to run, and the agent
 * cannot see every file that a container sees. Every current copy and disk in the records is saved, skipped or missing,
 * whether or not a service mounts it. `paths` are the host paths that a deployment is about to mount.
 */
export function coverData(
  view: VolumeView,
  restores: readonly DataRestore[] = [],
  paths: readonly string[] = [],
): DataCoverage {
  const { hosts, workload } = view;
  const sets: DataSet[] = [];
  const missing: MissingPart[] = [];
  const skipped: DataCoverage['skipped'][number][] = [];
  const byId = new Map(workload.services.map((service) => [service.id, service]));
  const tasksOn = Map.groupBy(
    workload.tasks.filter(({ wanted, state }) => wanted && state === 'running'),
    ({ node }) => node,
  );
  const copiesOn = Map.groupBy(recordedCopies(view.record), ({ nodeId }) => nodeId);

  for (const scanned of hosts) {
    const running = (tasksOn.get(scanned.dockerId) ?? [])
      .flatMap(({ service }) => byId.get(service) ?? [])
      .filter(({ disposable }) => !disposable);
    const copies = copiesOn.get(scanned.nodeId) ?? [];
    const mounted = running.flatMap(({ mounts }) => mounts.map(({ source }) => source));
    const expected = new Set([...copies.map(({ name }) => name), ...paths]);
    const host = withUnreportedCopies(withUnseenPaths(scanned, [...mounted, ...expected]), copies);
    const { name: node, data } = host;
    // What such a copy holds was written by a task that started without its data.
    const awaited = restores.flatMap((one) => (one.from === null && one.node === node ? one.volume : []));
    missing.push(...awaited.map((name) => missingData(name, node, 'its restore has not finished')));

    const countsIfEmpty = ({ kind, name: item, users }: DataItem): boolean => {
      if (kind === 'bind') return users.length > 0 || (expected.has(item) && itemOn(scanned, item) === undefined);
      return kind === 'volume' && users.some(({ name }) => running.some((service) => service.name === name));
    };
    const current = itemsOf(host, workload)
      .filter(
        (item) => item.ignored === null || (item.ignored === 'empty' && data.source === 'live' && countsIfEmpty(item)),
      )
      .filter(({ name, users }) => !isReplacedPath(name) || users.length > 0)
      .filter(({ name }) => (isSetAside(name) || !isOutdated(host, name, view)) && !awaited.includes(name));
    const items = current.filter((item) => !isLeftOut(item));
    skipped.push(
      ...current.filter((item) => isLeftOut(item) && item.ignored === null).map(({ name }) => ({ name, node })),
    );

    if (data.source === 'unknown')
      missing.push({ part: 'node', name: null, node, why: `${node} is unreachable and may have data` });
    else if ('omitted' in data && data.omitted > 0)
      missing.push({
        part: 'node',
        name: null,
        node,
        why: `${node} has ${data.omitted} more volumes than it can list`,
      });
    if (data.source === 'live') sets.push(...setsOn(host, items, view));
    else missing.push(...items.map(({ name }) => missingData(name, node, 'the node is unreachable')));
  }

  const used = requiredSources(view);
  const named = new Set(missing.map(({ name }) => name));
  for (const name of new Set(used.filter((one) => !named.has(one)))) {
    const why = whyIncomplete(name, view);
    if (why !== null) missing.push(missingData(name, null, why));
  }

  const accounted = new Set([...missing, ...skipped].map(({ name }) => name));
  for (const disk of currentDisks(view)) {
    const { volume: name } = disk;
    if (accounted.has(name) || holderOf(disk, view)?.data.source === 'live') continue;

    const isLabeled = servicesUsing(name, workload).length > 0 && !used.includes(name);
    if (isLabeled) skipped.push({ name, node: homeOf(view.record.get(name))?.node ?? disk.node ?? '' });
    else missing.push(missingData(name, null, whyDiskIsMissing(disk, view)));
  }

  return { sets, skipped, missing: [...missing, ...unmanagedParts(view), ...missingDumps(sets, missing, view)] };
}

type NamedCopy = DataCopy & { readonly name: string };

/** The copies that are current, or may be. */
const recordedCopies = (record: DataRecord): NamedCopy[] =>
  [...record.values()].flatMap(({ name, copies }) =>
    copies.filter(({ state }) => state === 'current' || state === 'undecided').map((copy) => ({ ...copy, name })),
  );

function whyDiskIsMissing(disk: DiskEntry, view: VolumeView): string {
  const holder = holderOf(disk, view);
  if (holder !== undefined) return `its disk is attached to ${holder.name}, which is unreachable`;

  const [target] = hostsForDisk(disk, view);
  const attach = target
    ? `Run ${formatCommand(cmd`belt volume move ${disk.volume} ${target.name}`)}`
    : `Add a node in ${disk.datacenter} and move the volume there`;
  return `its disk is not attached to a node. ${attach}, or delete the disk.`;
}

/**
 * Adds the recorded copies that the last report of an unreachable node lacks. A report only has the paths in use, and
 * shows a volume as empty until a move or restore has filled it.
 */
function withUnreportedCopies(host: VolumeHost, copies: readonly NamedCopy[]): VolumeHost {
  if (host.data.source !== 'report') return host;

  const existing = copies.filter(({ created }) => created);
  const items = existing
    .filter(({ name }) => itemOn(host, name) === undefined)
    .map(
      ({ name }): DataItem => ({
        kind: isBindPath(name) ? 'bind' : 'volume',
        name,
        bytes: null,
        ignored: null,
        users: [],
      }),
    );
  return { ...host, data: withRecordedCopies({ ...host.data, items: [...host.data.items, ...items] }, existing) };
}

/**
 * Adds the paths among `names` that the scan lacks: no service mounts them, or the agent does not find them from its
 * sandbox. The backup looks again as root.
 */
function withUnseenPaths(host: VolumeHost, names: readonly string[]): VolumeHost {
  if (host.data.source !== 'live') return host;
  const paths = new Set(names.filter(isBindPath));
  const unseen = [...paths]
    .filter((path) => !path.includes(TEMPLATE) && itemOn(host, path) === undefined)
    .map((name): DataItem => ({ kind: 'bind', name, bytes: null, ignored: 'empty', users: [] }));
  return unseen.length === 0 ? host : { ...host, data: { ...host.data, items: [...host.data.items, ...unseen] } };
}

/** The dumps of running services that have no data in the backup, such as those that only mount NFS. */
function missingDumps(
  sets: readonly DataSet[],
  missing: readonly MissingPart[],
  { workload }: VolumeView,
): MissingPart[] {
  const planned = new Set(sets.flatMap(({ dumps }) => dumps.map(({ service }) => service)));
  const reported = new Set(missing.map(({ name }) => name));
  const running = new Set(workload.tasks.filter(({ state }) => state === 'running').map(({ service }) => service));
  return workload.services
    .filter((service) => hasDump(service) && running.has(service.id) && !service.disposable && !service.skipsBackup)
    .filter(({ name, mounts }) => !planned.has(name) && !mounts.some(({ source }) => reported.has(source)))
    .map(({ name }) => ({
      part: 'data',
      name: `dump of ${name}`,
      node: null,
      why: `The dump of service ${name} did not run, because the backup has no volume or bind mount of that service`,
    }));
}

/** A task on a node that never had an agent may have anonymous volumes, which no service specification shows. */
function unmanagedParts(view: VolumeView): MissingPart[] {
  const { services, tasks } = view.workload;
  const kept = new Set(
    services.filter(({ disposable, skipsBackup }) => !disposable && !skipsBackup).map(({ id }) => id),
  );
  const busy = new Set(
    tasks.filter(({ service, state }) => state === 'running' && kept.has(service)).map(({ node }) => node),
  );
  return unmanagedNodes(view)
    .filter(({ id, ready, labels }) => ready && busy.has(id) && !('belt.driver' in labels))
    .map(({ hostname: node }) => ({
      part: 'node',
      name: null,
      node,
      why: `${node} may have data, but belt does not manage it`,
    }));
}

function whyIncomplete(name: string, view: VolumeView): string | null {
  const entry = view.record.get(name);
  const user = outdatedInUse(name, view);
  if (user !== undefined) return `the copy in use on ${user.name} is superseded`;
  if (servicesUsing(name, view.workload).some(({ labels }) => stoppedIn(labels) !== null))
    return 'its service is stopped for a move or restore, so any saved copy may be outdated';
  if (entry?.perNode === true) return whyUnmanaged(name, view)?.message ?? null;
  const home = currentHome(name, view);
  return (
    whyNoHome(name, view)?.message ??
    (home === undefined || home.data.source === 'live' ? null : `${home.name} is unreachable`)
  );
}

/** Data belongs together if a service or container mounts both, or if one path contains the other. */
function setsOn(host: VolumeHost, items: readonly DataItem[], view: VolumeView): DataSet[] {
  const { workload } = view;
  const left = new Set(items);
  const sets: DataSet[] = [];
  for (const first of left) {
    const members = new Set([first]);
    for (const member of members) {
      left.delete(member);
      for (const other of left)
        if (
          isWithin(other.name, member.name) ||
          isWithin(member.name, other.name) ||
          other.users.some((a) => member.users.some((b) => a.name === b.name))
        )
          members.add(other);
    }
    const uses = workload.services.flatMap((service) => {
      const item = [...members].find(({ users }) =>
        users.some(({ kind, name }) => kind === 'service' && name === service.name),
      );
      return item === undefined ? [] : { service, volume: item.name };
    });
    // A bind mount's directory may also exist on nodes that its service has never used.
    const isUnused = [...members].every(({ kind, ignored }) => kind === 'bind' && ignored === 'empty');
    const active = uses.filter(
      ({ service }) => !isUnused || hostsRunning([service], { ...view, hosts: [host] }).length > 0,
    );
    sets.push({ host, node: host.name, volumes: [...members].map(({ name }) => name), ...snapshotRules(active) });
  }
  return sets;
}

/** The last backup of the data that `data` continues. Only the data record knows whether it does. */
export function previousVersion(
  { name, nodeId, mount }: Pick<SavedData, 'name' | 'nodeId' | 'mount'>,
  versions: readonly DataVersion[],
  record: DataRecord,
): DataVersion | undefined {
  const copy = record.get(name)?.copies.find((one) => one.nodeId === nodeId);
  if (copy !== undefined) return versionOfCopy(name, copy, versions);
  const own = versions.filter((one) => one.nodeId === nodeId);
  // Each task gets a new anonymous volume, and retention would keep the last backup of every one.
  const isSameMount = (one: DataVersion): boolean =>
    mount !== null && one.mount?.user === mount.user && one.mount.target === mount.target;
  return own.find((one) => one.name === name) ?? own.find(isSameMount);
}

/** The newest version of a recorded copy, which may be from before a move. */
export function versionOfCopy(
  name: string,
  { backup, nodeId }: DataCopy,
  versions: readonly DataVersion[],
): DataVersion | undefined {
  if (backup === null) return undefined;
  return versions.find(
    (one) => one.name === name && one.node === backup.node && (one.takenAt <= backup.at || one.nodeId === nodeId),
  );
}

export const isEmptyDirectory = ({ name, kb, isFile }: SavedData): boolean =>
  isBindPath(name) && !isFile && kb <= EMPTY_DIRECTORY_KB;

/**
 * The empty directory of a bind mount that is pinned elsewhere, or whose lost node had the same name. Files that are
 * found there later are newer data.
 */
function isUnusedDirectory(data: SavedData, record: DataRecord): boolean {
  const entry = record.get(data.name);
  const home = entry?.perNode === false ? homeOf(entry) : undefined;
  return isEmptyDirectory(data) && home?.pinned === true && (home.node !== data.node || home.state === 'lost');
}

/** Data that a cluster restore must bring to a node. Without a version, its services stay stopped. */
export interface WantedData {
  readonly name: string;
  readonly node: string;
  readonly version: DataVersion | undefined;
}

/** Whether a volume was saved on the target of an unfinished move. The record still names the source until the move ends. */
function wasSavedOnTarget({ name, perNode, copies }: DataEntry, { manifest }: CatalogEntry): boolean {
  const nodes = manifest.data.filter((one) => one.name === name).map(({ node }) => node);
  return !perNode && !isBindPath(name) && nodes.length === 1 && !copies.some(({ node }) => node === nodes[0]);
}

/** The data of `entry`. What it lacks comes from the `older` backups. `record` is the data record in the backup. */
export function dataToRestore(
  entry: CatalogEntry,
  older: readonly CatalogEntry[],
  record: DataRecord,
  history: DataHistory = [],
): WantedData[] {
  const known = history.filter(({ at }) => at < timeOfId(entry.manifest.id) + 1000);
  const earlier = currentLine(dataVersions(older), known).filter(({ isIntact }) => isIntact);
  const wanted = new Map<string, WantedData>();
  const want = (name: string, node: string, version: DataVersion | undefined): void => {
    if (!wanted.has(`${node} ${name}`)) wanted.set(`${node} ${name}`, { name, node, version });
  };
  for (const one of dataVersions([entry]).filter((data) => !isUnusedDirectory(data, record)))
    want(one.name, one.node, one);
  for (const part of entry.manifest.missing) {
    const names =
      part.name === null ? earlier.filter((one) => concerns(part, one)).map(({ name }) => name) : [part.name];
    for (const name of new Set(names)) {
      const known = record.get(name);
      if (known !== undefined && wasSavedOnTarget(known, entry)) continue;

      const home = known?.perNode === false ? homeOf(known) : undefined;
      const copies = home
        ? [home]
        : (known?.copies ?? []).filter(({ node, state }) => state !== 'superseded' && node === (part.node ?? node));
      for (const copy of copies) want(name, copy.node, versionOfCopy(name, copy, earlier));
      if (known === undefined && part.part === 'data' && part.node !== null)
        want(
          name,
          part.node,
          earlier.find((one) => one.name === name && one.node === part.node),
        );
    }
  }
  return [...wanted.values()];
}

/** The current copy in the newest of these backups. Only a backup without stamps requires the data record to find it. */
export const stampedIn = (versions: readonly DataVersion[]): DataVersion | undefined =>
  versions.find(({ id, stamp }) => id === versions[0]?.id && stamp !== undefined);

/**
 * The newest version of wanted data on its current line. A backup that failed to save the state may have newer data, and
 * a restore may have abandoned the version that `wanted` has.
 */
export function latestVersion(
  { name, node, version }: WantedData,
  versions: readonly DataVersion[],
  history: DataHistory,
): DataVersion | undefined {
  const mark = marksOf({ name, node }, history).find(changesLine);
  const line = currentLine(
    versions.filter((one) => one.name === name && one.node === (mark?.node ?? one.node)),
    history,
  );
  const intact = line.filter(({ isIntact }) => isIntact);
  const stamped = stampedIn(intact);
  if (stamped !== undefined && (version?.stamp !== undefined || version === undefined)) return stamped;

  if (mark === undefined || (version !== undefined && version.savedAt > mark.at))
    return intact.find((one) => one.lineage === version?.lineage && one.id > version.id) ?? version;

  // A backup that lacks a bind mount's files still has the empty directories of the other nodes.
  const isOwn = (one: DataVersion): boolean =>
    mark.node !== null || !isEmptyDirectory(one) || one.lineage === version?.lineage || one.savedAt === mark.from;
  const own = intact.filter(isOwn);
  const newest = own.filter(({ id }) => id === own[0]?.id);
  return newest.find(({ lineage }) => lineage === version?.lineage) ?? newest[0];
}

/** A backup stores the data record before that record names the backup. This completes the record. */
export function withBackupsOf(wanted: readonly WantedData[], entries: readonly DataEntry[], to: string): DataEntry[] {
  const versions = new Map(wanted.map(({ name, node, version }) => [`${node} ${name}`, version]));
  return entries.map((entry) => ({
    ...entry,
    copies: entry.copies.map((copy) => {
      const version = copy.state === 'superseded' ? undefined : versions.get(`${copy.node} ${entry.name}`);
      return version === undefined ? copy : { ...copy, backup: { at: version.takenAt, node: version.node, to } };
    }),
  }));
}

/** Warnings about data that is now almost empty, although an earlier backup has much more. */
export function shrinkWarnings(
  saved: readonly SavedData[],
  versions: readonly DataVersion[],
  { hosts, record }: VolumeView,
): string[] {
  const emptied = hosts.flatMap(({ name: node, nodeId, data }) =>
    (data.source === 'live' ? data.items : [])
      .filter(
        ({ name, ignored }) => ignored === 'empty' && !saved.some((one) => one.name === name && one.node === node),
      )
      // A node keeps the definition of a volume whose disk has moved away.
      .filter(({ kind, disk }) => kind === 'volume' && disk === undefined)
      .map(({ name }) => ({
        name,
        node,
        kb: 0,
        isFile: false,
        before: previousVersion({ name, nodeId, mount: null }, versions, record),
      })),
  );
  return [...saved.map((one) => ({ ...one, before: one.large.at(-1) })), ...emptied].flatMap(
    ({ name, node, kb, isFile, before }) => {
      const isEmpty = !isFile && kb <= EMPTY_DIRECTORY_KB;
      if (before === undefined || !hasShrunk(before.kb, kb, { isEmpty })) return [];

      const advice = isEmpty ? ' If it has a disk of its own, check that the disk is mounted.' : '';
      return `The ${describeData(name)} on ${node} shrank from ${formatBytes(before.kb * 1024)} to ${formatBytes(kb * 1024)}.${advice} Backup ${before.id} has the earlier data, and is kept until you run belt backup rm ${before.id} --allow-data-loss.`;
    },
  );
}
