/** Finds the nodes and services of named volumes. Pure. */
import { RECOVER } from '../../hint.ts';
import { BeltError, cmd } from '../../errors.ts';
import { activeTasks, type DockerNode, type Service, type Workload } from '../tasks/workload.ts';
import { type DataHost, servicesMounting } from './at-risk.ts';
import { mountsName, TEMPLATE } from './mount-templates.ts';
import { isPin, isPinLabel, pinLabel, requiresPin } from './pin-label.ts';
import { satisfiesConstraint } from '../tasks/place.ts';
import { type CopyHost, type DataCopy, type DataRecord, homeOf, isBindPath } from './copies.ts';
import { indexed } from './indexed.ts';
import type { DataItem } from './model.ts';
import { wantedReplicas } from './stopped.ts';
import type { WithDisks } from '../disks/record.ts';
import type { Command } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';

export interface VolumeHost extends DataHost, CopyHost {
  readonly labels: Readonly<Record<string, string>>;
  /** The cloud can delete a spot machine's disk at any time, so it gets no new data. */
  readonly isSpot?: boolean;
  readonly datacenter?: string;
  /** Set if belt's leader hears from the agent, which proves that the machine is on. */
  readonly isRunning?: boolean;
}

/** The command that brings back hosts which Docker lists as down. On a running machine, it repairs Docker. */
export function startCommand(hosts: readonly VolumeHost[]): Command {
  const range = compressNames(hosts.map(({ name }) => name));
  return hosts.every(({ isRunning }) => isRunning) ? RECOVER : cmd`belt start ${range}`;
}

/** The nodes with their data, what Swarm runs on them, and the up-to-date data record. */
export interface VolumeView extends WithDisks {
  readonly hosts: readonly VolumeHost[];
  readonly workload: Workload;
  readonly record: DataRecord;
  /** Whether the machine of a copy exists, even outside the swarm. */
  readonly machineExists: (copy: DataCopy) => boolean;
  /** ms since 1970. */
  readonly now: number;
}

/** Volumes and services that depend on each other, so they are moved and backed up together. */
export interface VolumeSet {
  readonly volumes: readonly string[];
  readonly services: readonly Service[];
}

/** Docker's rule for the names of local volumes. Names become parts of paths, so nothing else is accepted. */
export const isVolumeName = (name: string): boolean => /^[a-zA-Z0-9][\w.-]{0,239}$/.test(name);

/** Throws `usage`. */
export function requireVolumeName(name: string): void {
  if (isVolumeName(name)) return;
  const reason = name.startsWith('/') ? ': only named volumes are supported, not bind mounts' : '';
  throw new BeltError('usage', `Invalid volume name '${name.slice(0, 100)}'${reason}`, { hint: cmd`belt volume ls` });
}

export const volumeNotFound = (volume: string, node?: string): BeltError =>
  new BeltError('failed', `Volume ${volume} not found${node === undefined ? '' : ` on ${node}`}`, {
    hint: cmd`belt volume ls --all`,
  });

export const volumesOf = ({ mounts }: Service): string[] =>
  mounts.flatMap(({ kind, source }) => (kind === 'volume' ? source : []));

export const servicesUsing = (volume: string, workload: Workload): Service[] =>
  servicesMounting({ kind: isBindPath(volume) ? 'bind' : 'volume', name: volume }, workload);

/** Whether all tasks that mount `volume` belong on one node. Otherwise each node has its own copy. */
export function hasOneHome(volume: string, workload: Workload): boolean {
  return servicesUsing(volume, workload).every(
    (service) => service.mode !== 'global' && (wantedReplicas(service) <= 1 || requiresPin(service, volume)),
  );
}

/** The disposable volume in which the source of a move is kept. */
export const movedName = (volume: string): string => `${volume}.moved`;

/** `volume`, the services that mount it, their other volumes, and so on. */
export function volumeSet(volume: string, workload: Workload): VolumeSet {
  const volumes = new Set([volume]);
  const services = new Set<Service>();
  for (const one of volumes)
    for (const service of servicesUsing(one, workload)) {
      services.add(service);
      for (const other of volumesOf(service)) volumes.add(other);
    }
  return { volumes: [...volumes], services: [...services] };
}

/** The sets that cover `volumes`, each once. */
export function volumeSets(volumes: readonly string[], workload: Workload): VolumeSet[] {
  const sets: VolumeSet[] = [];
  for (const volume of volumes)
    if (!sets.some((set) => set.volumes.includes(volume))) sets.push(volumeSet(volume, workload));
  return sets;
}

const itemsNamed = indexed(({ kind, name }: DataItem) => (kind === 'anonymous' ? [] : [name]));

export function itemOn({ data }: DataHost, volume: string): DataItem | undefined {
  return 'items' in data ? itemsNamed(data.items, volume)[0] : undefined;
}

/** Whether a host has files in the volume, or had them at its last report. */
export function hasData(host: DataHost, volume: string): boolean {
  const item = itemOn(host, volume);
  return item !== undefined && item.ignored !== 'empty' && item.ignored !== 'network';
}

/** The running nodes that report data in a copy that the record has as lost. */
export function nodesWithLostData(view: VolumeView): string[] {
  return [...view.record.values()].flatMap(({ name, copies }) =>
    copies.flatMap((copy) => {
      const host = copy.state === 'lost' ? hostOf(copy, view) : undefined;
      return host?.isRunning && hasData(host, name) ? host.name : [];
    }),
  );
}

export const isPinned = ({ labels }: Pick<VolumeHost, 'labels'>, volume: string): boolean => pinLabel(volume) in labels;

/** The hosts on which one of `services` has a task. */
export function hostsRunning(services: readonly Service[], { hosts, workload }: VolumeView): VolumeHost[] {
  const tasks = activeTasks(workload.tasks);
  const ids = new Set(services.flatMap(({ id }) => tasks.get(id) ?? []).map(({ node }) => node));
  return hosts.filter(({ dockerId }) => dockerId !== null && ids.has(dockerId));
}

const hostsWithId = indexed(({ nodeId }: VolumeHost) => [nodeId]);
const nodesWithId = indexed(({ id }: DockerNode) => [id]);

export const hostOf = ({ nodeId }: DataCopy, { hosts }: VolumeView): VolumeHost | undefined =>
  hostsWithId(hosts, nodeId)[0];

export const dockerNodeOf = ({ dockerId }: DataHost, { workload }: VolumeView): DockerNode | undefined =>
  nodesWithId(workload.nodes, dockerId ?? '')[0];

const unmanaged = new WeakMap<VolumeView, readonly DockerNode[]>();

/** The Docker nodes that have no agent. A host that is rejoining has another Docker ID, so its name counts too. */
export function unmanagedNodes(view: VolumeView): readonly DockerNode[] {
  const cached = unmanaged.get(view);
  if (cached !== undefined) return cached;
  const ids = new Set(view.hosts.map(({ dockerId }) => dockerId));
  const rejoining = new Set(view.hosts.filter((host) => !dockerNodeOf(host, view)?.ready).map(({ name }) => name));
  const nodes = view.workload.nodes.filter(({ id, hostname }) => !ids.has(id) && !rejoining.has(hostname));
  unmanaged.set(view, nodes);
  return nodes;
}

/** The node that has the one current copy. */
export function currentHome(volume: string, view: VolumeView): VolumeHost | undefined {
  const home = homeOf(view.record.get(volume));
  return home?.state === 'current' ? hostOf(home, view) : undefined;
}

/**
 * The available nodes that meet `constraints`. Those with fewer pins come first, workers before managers, and spot
 * machines last.
 */
export function eligibleHosts(
  constraints: readonly string[],
  view: VolumeView,
  planned: readonly string[] = [],
): VolumeHost[] {
  const ranked = view.hosts.flatMap((host) => {
    const node = dockerNodeOf(host, view);
    if (!node?.ready || node.availability !== 'active' || !constraints.every((one) => satisfiesConstraint(node, one)))
      return [];
    const pins = Object.keys(host.labels).filter(isPinLabel).length + planned.filter((one) => one === host.name).length;
    return { host, load: pins + (node.role === 'manager' ? 0.5 : 0) };
  });
  return ranked
    .toSorted((a, b) => Number(a.host.isSpot === true) - Number(b.host.isSpot === true) || a.load - b.load)
    .map(({ host }) => host);
}

/** Those of `hosts` that meet `constraints`, or all of them if none does. */
export function preferredHosts(hosts: VolumeHost[], constraints: readonly string[], view: VolumeView): VolumeHost[] {
  const eligible = new Set(eligibleHosts(constraints, view));
  const preferred = hosts.filter((host) => eligible.has(host));
  return preferred.length > 0 ? preferred : hosts;
}

/** The names that a mount's `source` stands for. A template only has those of the data that its service is pinned to. */
export function namesOfSource(source: string, service: Service, { record, workload }: VolumeView): string[] {
  if (!source.includes(TEMPLATE)) return [source];
  if (!service.constraints.some(isPin)) return [];
  return [...record.keys()].filter((name) => requiresPin(service, name) && mountsName(service, source, name, workload));
}
