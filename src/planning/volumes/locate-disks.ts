/** Where the disks are, and which nodes can take them. Pure. */
import type { DataItem, NodeData } from './model.ts';
import { currentDisks, type DiskEntry, type WithDisks } from '../disks/record.ts';
import {
  currentHome,
  dockerNodeOf,
  eligibleHosts,
  preferredHosts,
  isPinned,
  itemOn,
  type VolumeHost,
  volumeSet,
  type VolumeView,
  startCommand,
} from './locate.ts';
import { cmd } from '../../errors.ts';
import { namesNode, isPin } from './pin-label.ts';
import { placementProblems } from './placement.ts';
import type { Command } from '../../hint.ts';

/**
 * A node's data as the record of disks explains it. A node keeps the definition of a volume when it loses the disk, and
 * its last report may be older than the attachment.
 */
export function withDiskItems(node: string, data: NodeData, record: WithDisks): NodeData {
  if (!('items' in data)) return data;

  const own = currentDisks(record).filter((disk) => disk.node === node);
  if (own.length === 0 && data.items.every(({ disk }) => disk === undefined)) return data;

  const isStale = ({ disk }: DataItem): boolean => disk !== undefined && !own.some(({ key }) => key === disk);
  const items = new Map(
    data.items.map((item): [string, DataItem] => [item.name, isStale(item) ? { ...item, ignored: 'empty' } : item]),
  );
  if (data.source === 'report')
    for (const { volume: name, key } of own)
      items.set(name, { kind: 'volume', name, users: [], ...items.get(name), bytes: null, ignored: null, disk: key });
  return { ...data, items: [...items.values()] };
}

/** The node of the swarm that has the disk, whether or not it runs. */
export function holderOf({ node, volume, key }: DiskEntry, { hosts }: VolumeView): VolumeHost | undefined {
  const host = hosts.find(({ name }) => name === node);
  // The replacement of a machine has its name, but not its volumes.
  return host?.data.source === 'live' && itemOn(host, volume)?.disk !== key ? undefined : host;
}

/** Whether the disk, the data record and the pin label agree on `host`. */
export const isInPlace = (disk: DiskEntry, host: VolumeHost, view: VolumeView): boolean =>
  holderOf(disk, view) === host && currentHome(disk.volume, view) === host && isPinned(host, disk.volume);

/** The available nodes that can attach the disk and run its services, best first. */
export function hostsForDisk({ volume, datacenter, node }: DiskEntry, view: VolumeView): VolumeHost[] {
  const { services } = volumeSet(volume, view.workload);
  const constraints = services.flatMap(({ constraints: all, held }) =>
    all.filter((one) => !isPin(one) && !(held && namesNode(one))),
  );
  return eligibleHosts(constraints, view)
    .filter((host) => host.datacenter === datacenter && placementProblems(services, host, view).length === 0)
    .toSorted((a, b) => Number(b.name === node) - Number(a.name === node));
}

/** Why no service can use the disk now, and what to do. Null if its node runs. */
export function whyDiskUnavailable(
  disk: DiskEntry,
  view: VolumeView,
  planned: readonly string[] = [],
): { readonly message: string; readonly next: Command } | null {
  const { volume, datacenter } = disk;
  const holder = holderOf(disk, view);
  const node = holder && dockerNodeOf(holder, view);
  if (node?.ready || node?.registering) return null;

  const state = holder === undefined ? 'is not attached to a node' : `is attached to ${holder.name}, which is down`;
  const message = `The disk of volume ${volume} ${state}.`;
  const [target] = preferredHosts(hostsForDisk(disk, view), planned, view);
  if (target !== undefined) return { message, next: cmd`belt volume move ${volume} ${target.name}` };
  return {
    message: `${message} No running node in ${datacenter} fits its services. If a group has lost a machine there, run belt apply.`,
    next: holder === undefined ? cmd`belt swarm nodes` : startCommand([holder]),
  };
}

/** belt cannot tell where a disk is without the node's own report. */
export const diskHostProblems = ({ name, data }: VolumeHost): string[] =>
  data.source === 'live' ? [] : [`${name} is unreachable.`];
