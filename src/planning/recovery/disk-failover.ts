/** Decides when a disk leaves its node without an operator, and whether that node may be powered off. Pure. */
import { currentDisk, currentDisks, type DiskEntry, type DiskRecord } from '../disks/record.ts';
import { EVICTED_LABEL } from '../nodes/spot.ts';
import type { Group } from '../groups/group.ts';
import type { History } from '../groups/observed-state.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import {
  dockerNodeOf,
  isPinned,
  type VolumeHost,
  type VolumeSet,
  volumeSets,
  type VolumeView,
} from '../volumes/locate.ts';
import { isInPlace, hostsForDisk, holderOf } from '../volumes/locate-disks.ts';
import { stoppedIn } from '../volumes/stopped.ts';
import type { Service } from '../tasks/workload.ts';
import { isAgentReady } from '../nodes/liveness.ts';

export const FAILOVER_DEFAULT = '90s';

/** How long a node may stay away after belt has stopped, drained or restarted it, ms. */
const PLANNED_MS = 15 * 60_000;

export interface Failover {
  readonly disk: DiskEntry;
  /** The unreachable node that has the disk. Null if the disk is on no node, or only has to be pinned again. */
  readonly failed: NodeRow | null;
  /** The nodes that can take it, best first. */
  readonly targets: readonly string[];
  /** Why it cannot move. */
  readonly obstacle: string | null;
}

export interface FailoverInput {
  readonly view: VolumeView;
  readonly rows: readonly NodeRow[];
  /** Infinite if only disks without a node may move. */
  readonly delayMs: number;
  /** The leader's time. */
  readonly now: number;
}

/** One entry for each set of volumes whose services are waiting for a disk. */
export function planFailovers(input: FailoverInput): Failover[] {
  const { view } = input;
  const volumes = currentDisks(view).map(({ volume }) => volume);

  return volumeSets(volumes, view.workload).flatMap((set) => {
    // A move or restore that has stopped the services decides where they continue.
    if (set.services.length === 0 || set.services.some(({ labels }) => stoppedIn(labels) !== null)) return [];
    const due = set.volumes
      .flatMap((volume) => currentDisk(volume, view) ?? [])
      .flatMap((disk) => failoverOf(disk, set, input) ?? []);
    return due.find(({ failed }) => failed !== null) ?? due.slice(0, 1);
  });
}

function failoverOf(disk: DiskEntry, { services }: VolumeSet, input: FailoverInput): Failover | null {
  const { view, rows } = input;
  const holder = holderOf(disk, view);
  const row = rows.find(({ id }) => id === holder?.nodeId);

  // While Docker reaches the node, its services run even if the agent has failed.
  if (holder !== undefined && dockerNodeOf(holder, view)?.ready)
    return isInPlace(disk, holder, view) ? null : { disk, failed: null, targets: [holder.name], obstacle: null };
  if (row !== undefined && !hasFailed(row, disk, services, input)) return null;

  const mounted = [...new Set(services.flatMap(({ mounts }) => mounts.map(({ source }) => source)))];
  const local = mounted.filter((name) => currentDisk(name, view) === undefined);
  const pins = (host: VolumeHost): number => mounted.filter((name) => isPinned(host, name)).length;
  const hosts = hostsForDisk(disk, view).filter(({ nodeId }) => isAgentReady(rows.find(({ id }) => id === nodeId)));
  const targets = hosts
    .filter((host) => local.every((name) => isPinned(host, name) || !view.record.has(name)))
    .toSorted((a, b) => pins(b) - pins(a))
    .map(({ name }) => name);

  const cause =
    hosts.length === 0
      ? `no running node in ${disk.datacenter} fits its services`
      : `its services also have data in ${local.join(', ')}, which is not on a disk`;
  return { disk, failed: row ?? null, targets, obstacle: targets.length === 0 ? cause : null };
}

function hasFailed(row: NodeRow, disk: DiskEntry, services: readonly Service[], input: FailoverInput): boolean {
  const silentMs = row.silentMs ?? 0;
  if (isAgentReady(row) || silentMs < input.delayMs) return false;
  if (disk.stoppedAt !== undefined && input.now - disk.stoppedAt < PLANNED_MS) return false;

  const isDrained = row.availability === 'drain' && !(EVICTED_LABEL in row.labels);
  return silentMs >= PLANNED_MS || !(isDrained || services.some(({ held }) => held));
}

export interface PowerOffInput {
  readonly rows: readonly NodeRow[];
  readonly groups: readonly Group[];
  readonly history: Pick<History, 'heals' | 'paused' | 'resumed'>;
  readonly powerOffs: DiskRecord['powerOffs'];
  readonly now: number;
}

/** Why the limits of healing do not allow powering off `node`. Null if they do. */
export function whyNoPowerOff(node: NodeRow, { rows, groups, history, powerOffs, now }: PowerOffInput): string | null {
  const group = groups.find(({ names }) => names.includes(node.name));
  if (group === undefined) return `${node.name} belongs to no group, so it has no healing budget`;

  const { name, heal } = group;
  if (history.paused[name] !== undefined) return `group ${name} is paused`;

  const resumedAt = history.resumed[name] ?? 0;
  const members = rows.filter((row) => group.names.includes(row.name));
  const unreachable = members.filter((row) => !isAgentReady(row) && now - (row.silentMs ?? 0) >= resumedAt);
  if (unreachable.length > Math.max(1, heal.maxUnhealthy))
    return `${unreachable.length} nodes of group ${name} are unreachable at the same time (heal.breaker)`;

  // A machine that healing has since replaced is counted among the replacements.
  const unreplaced = powerOffs.filter(({ nodeId }) => nodeId !== node.id && members.some(({ id }) => id === nodeId));
  const times = [...(history.heals[name] ?? []), ...unreplaced.map(({ at }) => at)];
  const spent = times.filter((at) => at >= resumedAt && now - at < heal.windowMs).length;
  return spent < heal.maxReplacements ? null : `the budget of group ${name} is exhausted (heal.budget)`;
}
