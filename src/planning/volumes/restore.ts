/** Decides where a volume backup may be restored. A restore never overwrites data unless it is asked to. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Service } from '../tasks/workload.ts';
import {
  currentHome,
  dockerNodeOf,
  hasData,
  hasOneHome,
  isPinned,
  servicesUsing,
  type VolumeHost,
  volumesOf,
  type VolumeView,
} from './locate.ts';
import { isStranded } from './move.ts';
import { pinConstraint } from './pin-label.ts';
import { stoppedIn } from './stopped.ts';
import { isBindPath } from './copies.ts';
import { formatCommand, type Hint } from '../../hint.ts';
import { labelCommand } from './rules.ts';
import { currentDisk, type DiskEntry } from '../disks/record.ts';
import { listSome, spotProblem } from './messages.ts';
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
  const moving = services.find((service) => {
    const source = stoppedIn(service.labels)?.from;
    const isReachable = view.hosts.some(({ name, data }) => name === source && data.source === 'live');
    return source != null && isReachable && !isStranded(source, volumesOf(service), view);
  });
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
      ? durableHost(services, view)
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

/** A node that is no spot machine and can run `services`. A removed service may exclude the managers, as most do. */
function durableHost(services: readonly Service[], view: VolumeView): VolumeHost | undefined {
  return view.hosts
    .filter((host) => services.length > 0 || dockerNodeOf(host, view)?.role === 'worker')
    .find((host) => !host.isSpot && placementProblems(services, host, view).length === 0);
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
    text: `If an earlier restore is unfinished, keep the data on ${home.name} with belt backup restore --abandon --volume ${volume}${start}.`,
  };
}

/** A copy of a volume that a cluster backup lists. */
export interface VolumeCopy {
  readonly volume: string;
  readonly node: string;
}
