/** Decides about each copy of data once Docker is back, because only then are the services known. Pure. */
import type { Backup } from '../../schemas/backup-state.ts';
import type { DataRestore, Restores } from '../../schemas/restores.ts';
import { currentDisk, type DiskEntry } from '../disks/record.ts';
import type { Service, Workload } from '../tasks/workload.ts';
import type { DataHost } from '../volumes/at-risk.ts';
import { copiesIn, type DataEntry, type DataRecord, homeOf, isSetAside } from '../volumes/copies.ts';
import { hasData, hasOneHome, isPinned, servicesUsing, type VolumeHost } from '../volumes/locate.ts';
import type { VolumeCopy } from '../volumes/restore.ts';
import { wantedReplicas } from '../volumes/stopped.ts';
import type { PlannedCopy } from './restore-plan.ts';
import { isRestoreOf } from './unfinished.ts';

export const copyKey = ({ node, volume }: VolumeCopy): string => `${node} ${volume}`;

export interface SavedData {
  readonly copies: readonly PlannedCopy[];
  readonly backup: { readonly agents: Pick<Backup, 'nodes'>; readonly data?: readonly DataEntry[] | undefined };
}

/** The restored swarm, before any service is stopped. */
export interface ObservedData {
  /** Every machine with its data, also those that are not nodes yet. */
  readonly hosts: readonly Omit<VolumeHost, 'nodeId' | 'machine'>[];
  readonly workload: Workload;
  /** The records of the restored managers, which only have entries in a rerun. */
  readonly record: DataRecord;
  readonly restores: Restores;
  readonly disks: readonly DiskEntry[];
  /** The copies that were empty before Docker was restored, by {@link copyKey}. A task may have written to them since. */
  readonly marked: ReadonlySet<string>;
  /** The copies in which root has found no data. An agent takes whatever it cannot read for data. */
  readonly empty: ReadonlySet<string>;
}

interface Placement extends VolumeCopy {
  /** `keep`: the node still has data. `conflict`: the data is now on the node `other`. */
  readonly action: 'restore' | 'keep' | 'conflict';
  readonly other?: string;
  /** Whether this is the copy that the volume's services must be pinned to. */
  readonly isHome: boolean;
}

export interface CopyDecision extends Placement {
  /** Undefined if the data is kept on a node that the backup does not name. */
  readonly copy: PlannedCopy | undefined;
  /** Whether the backup replaces any files on the node, because a task wrote them without its data. */
  readonly replaces: boolean;
  /** The services that use the copy. Unless it is kept, they are held until it is back. */
  readonly services: readonly Service[];
}

/**
 * The one decision about each copy. Data on any node is newer than the backup, and only the operator knows whether data
 * on another node counts. A copy that no service uses gets no decision, unless it is required.
 */
export function decideData({ copies, backup }: SavedData, observed: ObservedData): CopyDecision[] {
  const { workload, restores } = observed;
  const entries = backup.data ?? [];
  const homes = savedHomes(copies, backup.agents.nodes, entries);
  const record = new Map([...entries.map((entry) => [entry.name, entry] as const), ...observed.record]);
  const wanted = copies.filter(({ volume, isRequired }) => isRequired || servicesUsing(volume, workload).length > 0);
  const planned = new Map(copies.map((copy) => [copyKey(copy), copy]));

  // In a rerun, data that the record no longer awaits is back, or an operator has started over without it.
  const isAwaited = (copy: VolumeCopy): boolean =>
    restores.cluster?.hasListedData !== true || restores.data.some((entry) => isRestoreOf(entry, copy));

  const onNodes = wanted.filter(({ isOnDisk }) => !isOnDisk);
  const onDisks = wanted.filter(({ isOnDisk }) => isOnDisk);
  const placements = [
    ...placeOnNodes(onNodes, homes, { ...observed, record }),
    ...placeOnDisks(onDisks, homes, observed.disks, isAwaited),
  ];

  return placements.map((placement) => {
    const key = copyKey(placement);
    const copy = planned.get(key);
    const replaces = observed.marked.has(key) && isAwaited(placement);
    const isEmpty = copy?.isOnDisk === false && (replaces || observed.empty.has(key));
    return {
      ...placement,
      action: placement.action === 'keep' && isEmpty ? 'restore' : placement.action,
      isHome: placement.isHome && !copy?.mount,
      copy,
      replaces,
      services: usersOf(placement.volume, copy, workload),
    };
  });
}

/** Only a service with one replica can get its anonymous volume back. */
function usersOf(volume: string, copy: PlannedCopy | undefined, workload: Workload): Service[] {
  const mount = copy?.mount;
  if (!mount) return servicesUsing(volume, workload);
  return workload.services.filter(
    (one) => one.name === mount.user && one.mode === 'replicated' && wantedReplicas(one) === 1,
  );
}

interface SavedHome extends VolumeCopy {
  /** Whether the backup was taken during a move, when both ends had a copy and neither had the pin label. */
  readonly wasMoving: boolean;
}

/**
 * Where each volume was pinned when the cluster was backed up. The data record comes first, because an interrupted move
 * or restore can leave the pin label on a superseded copy.
 */
function savedHomes(
  copies: readonly VolumeCopy[],
  nodes: readonly Pick<VolumeHost, 'name' | 'labels'>[],
  entries: readonly DataEntry[],
): Map<string, SavedHome> {
  const recordedHomes = new Map(entries.filter(({ perNode }) => !perNode).map((entry) => [entry.name, homeOf(entry)]));
  const homes = new Map<string, SavedHome>();
  for (const [volume, own] of Map.groupBy(copies, (copy) => copy.volume)) {
    const labeled = nodes.find((node) => isPinned(node, volume))?.name;
    const home = recordedHomes.get(volume);
    const recorded = own.find(({ node }) => node === home?.node)?.node;

    if (labeled !== undefined) homes.set(volume, { volume, node: recorded ?? labeled, wasMoving: false });
    else if (recorded !== undefined && own.length > 1 && home?.pinned)
      homes.set(volume, { volume, node: recorded, wasMoving: true });
  }
  return homes;
}

/** Stopping a task that has survived would delete its anonymous volume, which is newer than the backup. */
const hasAnonymousData = ({ data }: DataHost, volume: string): boolean =>
  'items' in data && data.items.some(({ kind, name, ignored }) => kind === 'anonymous' && name === volume && !ignored);

function placeOnNodes(
  copies: readonly VolumeCopy[],
  homes: ReadonlyMap<string, SavedHome>,
  { hosts, workload, record }: Pick<ObservedData, 'hosts' | 'workload' | 'record'>,
): Placement[] {
  const copiesOf = Map.groupBy(copies, ({ volume }) => volume);
  const place = ({ volume, node }: VolumeCopy): Placement => {
    const nodes = (copiesOf.get(volume) ?? []).map((copy) => copy.node);
    const saved = homes.get(volume);
    const home = saved?.node ?? (nodes.length === 1 ? node : null);
    const isIdle = isSetAside(volume) && servicesUsing(volume, workload).length === 0;
    const isHome = home === node && !isIdle && hasOneHome(volume, workload);
    const holders = hosts.filter(
      (host) => host.data.source === 'live' && (hasData(host, volume) || hasAnonymousData(host, volume)),
    );

    // That move may have finished since, so its target's copy does not count as outdated.
    const expected = saved?.wasMoving ? [node] : nodes;
    const other = isHome ? holders.find(({ name }) => !expected.includes(name)) : undefined;
    if (other === undefined)
      return { volume, node, isHome, action: holders.some(({ name }) => name === node) ? 'keep' : 'restore' };

    // An operator has already chosen that node, and the restore is being rerun.
    const isStale = copiesIn(record.get(volume), 'superseded').some((copy) => copy.node === other.name && copy.pinned);
    if (isPinned(other, volume) && !isStale) return { volume, node: other.name, isHome, action: 'keep' };
    return { volume, node, isHome, action: 'conflict', other: other.name };
  };

  // A pinned volume has one current copy. The backup may also list outdated ones.
  const isOutdated = ({ volume, node }: VolumeCopy): boolean =>
    hasOneHome(volume, workload) && (homes.get(volume)?.node ?? node) !== node;
  return copies.filter((copy) => !isOutdated(copy)).map(place);
}

/** A volume on a disk has one copy. Its surviving disk, or a new one, is attached unless an earlier run has done that. */
function placeOnDisks(
  copies: readonly VolumeCopy[],
  homes: ReadonlyMap<string, SavedHome>,
  disks: readonly DiskEntry[],
  isAwaited: (copy: VolumeCopy) => boolean,
): Placement[] {
  return [...Map.groupBy(copies, ({ volume }) => volume)].map(([volume, own]) => {
    const { node } = own.find((copy) => copy.node === homes.get(volume)?.node) ?? (own[0] as VolumeCopy);
    if (isAwaited({ volume, node })) return { volume, node, isHome: true, action: 'restore' };
    return { volume, node: currentDisk(volume, { disks })?.node ?? node, isHome: false, action: 'keep' };
  });
}

/** The entry that keeps a held service stopped, with the command that brings back this copy alone. */
export function awaitedEntry({ volume, node, isHome, copy, replaces }: CopyDecision): DataRestore {
  const entry = { volume, node, isHome, from: null };
  if (copy?.survivor) return { ...entry, chosen: undefined, resume: ['disk', 'use', copy.survivor, node] };

  const resume = ['backup', 'restore', ...(copy?.selection ?? []), '--volume', volume, '--node', node];
  if (replaces || copy?.isOnDisk) resume.push('--overwrite');
  return { ...entry, chosen: copy?.isChosen ? copy.backup?.savedAt : undefined, resume };
}
