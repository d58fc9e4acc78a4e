/** Decides where a volume backup may be restored. A restore never overwrites data unless it is asked to. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Service, Workload } from '../tasks/workload.ts';
import {
  currentHome,
  hasData,
  hasOneHome,
  isPinned,
  servicesUsing,
  type VolumeHost,
  volumesOf,
  type VolumeView,
} from './locate.ts';
import { spotProblem } from './move.ts';
import { pinConstraint } from './pin-label.ts';
import { stoppedIn } from './stopped.ts';
import { copiesIn, type DataEntry, type DataRecord, homeOf, isBindPath, isSetAside } from './copies.ts';
import { formatCommand, type Hint } from '../../hint.ts';
import { labelCommand } from './rules.ts';
import { currentDisk, type DiskEntry } from '../disks/record.ts';
import type { DataHost } from './at-risk.ts';
import { listSome } from './messages.ts';
import { placementProblems } from './placement.ts';

/** The volume in which overwritten data is kept. If it exists, a number is appended. */
export const replacedName = (volume: string): string => `${volume}.replaced`;

export interface RestoreRequest {
  readonly volume: string;
  readonly node: string | undefined;
  /** The node that the backup was taken on. */
  readonly origin: string;
  readonly overwrite: boolean;
  /** The nodes whose files come from a task that started without its data, during a cluster restore. */
  readonly startedEmpty?: readonly string[];
}

export interface RestorePlan {
  readonly node: string;
  readonly services: readonly Service[];
  /** The services that have all their volumes on the node afterwards. */
  readonly starts: readonly Service[];
  /** Whether the volume gets pinned to the node. */
  readonly pins: boolean;
  /** Whether the node has data in the volume. */
  readonly replaces: boolean;
  /** The volume's disk. The backup goes to a new one. */
  readonly disk?: DiskEntry | undefined;
  /** Whether the node has the current copy before the restore. */
  readonly isHome: boolean;
}

/** Throws `usage` if the node has to be specified, and `refused` with every reason. */
export function planRestore(
  { volume, node: named, origin, overwrite, startedEmpty = [] }: RestoreRequest,
  view: VolumeView,
): RestorePlan {
  const node = named ?? currentHome(volume, view)?.name ?? origin;
  const host = view.hosts.find(({ name }) => name === node);
  if (host?.data.source !== 'live') {
    const state = host === undefined ? 'is not in the swarm' : 'is unreachable';
    throw new BeltError(host === undefined ? 'unknown_machine' : 'unreachable', `Node ${node} ${state}`, {
      hint: { commands: [cmd`belt swarm nodes`], text: 'Choose another node with --node.' },
    });
  }
  const services = servicesUsing(volume, view.workload);
  const pins = view.record.get(volume)?.perNode !== true && hasOneHome(volume, view.workload);
  const disk = currentDisk(volume, view);
  const replaces = disk !== undefined || hasData(host, volume);
  const isCurrent = (other: VolumeHost): boolean => other === currentHome(volume, view);
  const others = view.hosts.filter(
    (other) => pins && other !== host && other.data.source === 'live' && hasData(other, volume) && isCurrent(other),
  );
  // The replacement of a move's source can have its name, but the move cannot resume there.
  const isLost = homeOf(view.record.get(volume))?.state === 'lost';
  const moving = services.find(
    ({ labels }) =>
      !isLost && view.hosts.some(({ name, data }) => name === stoppedIn(labels)?.from && data.source === 'live'),
  );
  const isStopped = replaces && services.some(({ labels }) => stoppedIn(labels) !== null);
  const resume =
    isStopped && disk === undefined && !startedEmpty.includes(node)
      ? ` ${keepAdvice(volume, host, view, { pins })}`
      : '';
  const occupied =
    disk === undefined ? 'The volume has data there.' : 'The volume is on a disk, which may have newer data.';
  // A recovery is never blocked if only spot machines can run the services.
  const durable =
    host.isSpot && disk === undefined && pins && node !== origin && !isCurrent(host)
      ? view.hosts.find((one) => !one.isSpot && placementProblems(services, one, view).length === 0)
      : undefined;
  const problems = [
    ...(durable === undefined ? [] : [`${spotProblem(host)} Pass --node ${durable.name}.`]),
    ...(replaces && !overwrite ? [`${occupied} Pass --overwrite to replace it.${resume}`] : []),
    ...(others.length > 0
      ? [
          `The volume is in use on ${compressNames(others.map(({ name }) => name))}. Restore it there, or move it first.`,
        ]
      : []),
    ...(moving === undefined ? [] : [`Service ${moving.name} is stopped for a move. Rerun belt volume move first.`]),
    ...(pins ? placementProblems(services, host, view) : []),
  ];
  if (problems.length > 0)
    throw new BeltError('refused', `Cannot restore volume ${volume} on ${node}. ${problems.join(' ')}`, {
      hint: returnHint(volume, others[0], services) ?? cmd`belt volume ls`,
    });
  const isElsewhere = ({ constraints }: Service, other: string): boolean =>
    other !== volume && constraints.includes(pinConstraint(other)) && !isPinned(host, other);
  const starts = services.filter((service) => !volumesOf(service).some((other) => isElsewhere(service, other)));
  return { node, services, starts, pins, replaces, isHome: isCurrent(host), disk };
}

/** Warnings about the services that cannot start after the restore, because they have volumes on other nodes. */
export const stillWaiting = ({ node, services, starts }: RestorePlan, volume: string): string[] =>
  services
    .filter((service) => !starts.includes(service))
    .map((service) => {
      const others = listSome(volumesOf(service).filter((other) => other !== volume));
      return `Service ${service.name} only starts when ${others} is on ${node} too. Move or restore it there.`;
    });

/** How to start stopped services with the data that `host` has. Choosing between copies takes a label. */
function keepAdvice(volume: string, host: VolumeHost, view: VolumeView, { pins }: { readonly pins: boolean }): string {
  const start = 'To start its services with that data';
  if (!pins || isBindPath(volume))
    return `${start}, run belt backup restore --abandon --volume ${volume}, and deploy with --allow-data-loss.`;

  const rivals = view.hosts.filter((other) => other !== host && hasData(other, volume)).map(({ name }) => name);
  if (rivals.length === 0) return `${start}, run belt volume move ${volume} ${host.name}.`;
  return `${start}, and not the copy on ${compressNames(rivals)} that may be newer, run ${formatCommand(labelCommand(host.name, volume))}.`;
}

/** The node with the current copy can come back while a restore on another node is interrupted. */
function returnHint(volume: string, home: VolumeHost | undefined, services: readonly Service[]): Hint | undefined {
  if (home === undefined) return undefined;
  const isStopped = services.some(({ labels }) => stoppedIn(labels) !== null);
  const start = isStopped ? `, and then ${formatCommand(labelCommand(home.name, volume))}` : '';
  return {
    commands: [cmd`belt volume ls`],
    text: `To end an unfinished restore and keep the data on ${home.name}, run belt backup restore --abandon --volume ${volume}${start}.`,
  };
}

/** A copy of a volume that a cluster backup lists. */
export interface VolumeCopy {
  readonly volume: string;
  readonly node: string;
}

export interface CopyDecision extends VolumeCopy {
  /** `keep`: the node still has data. `conflict`: the data is now on the node `other`. */
  readonly action: 'restore' | 'keep' | 'conflict';
  readonly other?: string;
  /** Whether this is the copy that the volume's services must be pinned to. */
  readonly isHome: boolean;
}

interface SavedHome extends VolumeCopy {
  /** Whether the backup was taken during a move, when both ends had a copy and neither had the pin label. */
  readonly wasMoving?: boolean;
}

/**
 * Where each volume was pinned when the cluster was backed up. The data record comes first, because an interrupted move
 * or restore can leave the pin label on a superseded copy.
 */
export function savedHomes(
  copies: readonly VolumeCopy[],
  nodes: readonly Pick<VolumeHost, 'name' | 'labels'>[],
  entries: readonly DataEntry[],
): SavedHome[] {
  const homes = new Map(entries.filter(({ perNode }) => !perNode).map((entry) => [entry.name, homeOf(entry)]));
  return [...Map.groupBy(copies, ({ volume }) => volume)].flatMap(([volume, own]): SavedHome | SavedHome[] => {
    const labelled = nodes.filter((node) => isPinned(node, volume)).map(({ name: node }) => ({ volume, node }));
    const recorded = own.find(({ node }) => node === homes.get(volume)?.node);
    if (recorded === undefined) return labelled;
    if (labelled.length > 0) return { volume, node: recorded.node };
    return own.length > 1 && homes.get(volume)?.pinned ? { volume, node: recorded.node, wasMoving: true } : [];
  });
}

/** Stopping a task that has survived would delete its anonymous volume, which is newer than the backup. */
const hasAnonymousData = ({ data }: DataHost, volume: string): boolean =>
  'items' in data && data.items.some(({ kind, name, ignored }) => kind === 'anonymous' && name === volume && !ignored);

/**
 * Decides about each copy after a cluster restore. `pinned` is the result of {@link savedHomes}.
 * Data on any node is newer than the backup, and only the operator knows whether data on another node counts.
 */
export function decideCopies(
  copies: readonly VolumeCopy[],
  pinned: readonly SavedHome[],
  view: {
    readonly hosts: readonly Omit<VolumeHost, 'nodeId' | 'machine'>[];
    readonly workload: Workload;
    readonly record?: DataRecord;
  },
): CopyDecision[] {
  // A pinned volume has one current copy. The backup may also list outdated ones.
  const isOutdated = ({ volume, node }: VolumeCopy): boolean =>
    hasOneHome(volume, view.workload) && (pinned.find((copy) => copy.volume === volume)?.node ?? node) !== node;
  return copies
    .filter((copy) => !isOutdated(copy))
    .map(({ volume, node }) => {
      const nodes = copies.filter((copy) => copy.volume === volume).map((copy) => copy.node);
      const home = pinned.find((copy) => copy.volume === volume)?.node ?? (nodes.length === 1 ? node : null);
      const isIdle = isSetAside(volume) && servicesUsing(volume, view.workload).length === 0;
      const isHome = home === node && !isIdle && hasOneHome(volume, view.workload);
      const holders = view.hosts.filter(
        (host) => host.data.source === 'live' && (hasData(host, volume) || hasAnonymousData(host, volume)),
      );
      // That move may have finished since, so its target's copy does not count as outdated.
      const expected = pinned.some((copy) => copy.volume === volume && copy.wasMoving) ? [node] : nodes;
      const other = isHome ? holders.find(({ name }) => !expected.includes(name)) : undefined;
      if (other === undefined)
        return { volume, node, isHome, action: holders.some(({ name }) => name === node) ? 'keep' : 'restore' };

      const isStale = copiesIn(view.record?.get(volume), 'superseded').some(
        (copy) => copy.node === other.name && copy.pinned,
      );
      // An operator has already chosen that node, and the restore is being rerun.
      if (isPinned(other, volume) && !isStale) return { volume, node: other.name, isHome, action: 'keep' };
      return { volume, node, isHome, action: 'conflict', other: other.name };
    });
}
