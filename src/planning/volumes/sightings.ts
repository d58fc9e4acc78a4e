/** Collects what labels, tasks and scans show about each volume and bind mount, in one pass over the cluster. Pure. */
import type { Service, Workload } from '../tasks/workload.ts';
import { itemsOf } from './at-risk.ts';
import { isOnMachine, type BackupRef, type DataCopy, type DataRecord, isBindPath, isSetAside } from './copies.ts';
import { servicesUsing, type VolumeHost } from './locate.ts';
import type { DataItem } from './model.ts';
import { pinLabel } from './pin-label.ts';
import { stoppedIn } from './stopped.ts';
import { indexBy } from './indexed.ts';

export interface Observation {
  readonly hosts: readonly VolumeHost[];
  readonly workload: Workload;
  /** The last backups that the schedule's record lists. */
  readonly backups: readonly (BackupRef & { readonly volume: string })[];
  /** Volumes and paths of interest that no service may use yet. */
  readonly names: readonly string[];
  /** Whether the machine of a copy exists, even outside the swarm. */
  readonly machineExists: (copy: DataCopy) => boolean;
  /** ms since 1970. */
  readonly now: number;
}

/** One volume or path on one node. */
export interface Sighting {
  readonly host: VolumeHost;
  /** Only a node that has just answered can show that there is no data. */
  readonly content: 'data' | 'empty' | 'absent' | 'unknown';
  readonly isPinned: boolean;
  /** Whether a task that mounts it runs there. */
  readonly isRunning: boolean;
  readonly recorded: DataCopy | undefined;
}

export interface Evidence {
  readonly services: readonly Service[];
  readonly sightings: readonly Sighting[];
  readonly backups: readonly BackupRef[];
  /** Whether a move has stopped the services. Labels and scans are then in an intermediate state. */
  readonly isMoving: boolean;
}

/** The evidence for each name that is recorded, mounted by a service or stored on a node. */
export function evidenceOf(
  stored: DataRecord,
  { hosts, workload, backups, names }: Observation,
): Map<string, Evidence> {
  const items = new Map(hosts.map((host) => [host, new Map(itemsOf(host, workload).map((item) => [item.name, item]))]));
  const holders = indexBy(hosts, (host) =>
    [...(items.get(host)?.values() ?? [])].filter((item) => isTracked(item, host)).map(({ name }) => name),
  );
  const labelled = indexBy(hosts, ({ labels }) => Object.keys(labels));
  const ready = new Set(workload.nodes.filter((node) => node.ready).map(({ id }) => id));
  const tasks = Map.groupBy(
    workload.tasks.filter(({ wanted, state, node }) => wanted && state === 'running' && ready.has(node ?? '')),
    ({ node }) => node,
  );
  const running = indexBy(hosts, ({ dockerId }) => (tasks.get(dockerId) ?? []).map(({ service }) => service));
  const byIdentity = indexBy(hosts, ({ nodeId, machine }) => (machine === null ? [nodeId] : [nodeId, machine]));
  const backupsOf = Map.groupBy(backups, ({ volume }) => volume);
  const mounted = workload.services.flatMap(({ mounts, disposable }) =>
    disposable ? [] : mounts.map((one) => one.source),
  );
  const isUp = (node: string): boolean =>
    hosts.some(({ name, dockerId }) => name === node && ready.has(dockerId ?? ''));
  const evidence = new Map<string, Evidence>();
  for (const name of new Set([...stored.keys(), ...holders.keys(), ...mounted, ...names])) {
    const services = servicesUsing(name, workload);
    if (name.includes('{{') || (services.length > 0 && services.every(({ disposable }) => disposable))) continue;
    const recorded = matchCopies(stored.get(name)?.copies ?? [], byIdentity);
    const isMounted = (host: VolumeHost): boolean => items.get(host)?.has(name) === true;
    const users = new Set(services.flatMap(({ id }) => running.get(id) ?? []).filter(isMounted));
    const pins = new Set(labelled.get(pinLabel(name)));
    const sightings = [...new Set([...recorded.keys(), ...pins, ...(holders.get(name) ?? []), ...users])]
      .filter((host) => recorded.has(host) || pins.has(host) || isLocal(items.get(host)?.get(name)))
      .map((host) => ({
        host,
        content: contentOf(name, items.get(host)?.get(name), host),
        isPinned: pins.has(host),
        isRunning: users.has(host),
        recorded: recorded.get(host),
      }));
    evidence.set(name, {
      services,
      sightings,
      backups: (backupsOf.get(name) ?? []).map(({ at, node, to }) => ({ at, node, to })),
      isMoving: services.some((service) => isMoveUnderWay(service, sightings, isUp)),
    });
  }
  return evidence;
}

/** A move can no longer end if its source has failed, or if the source has given up the data and the target has failed. */
function isMoveUnderWay({ labels }: Service, sightings: readonly Sighting[], isUp: (node: string) => boolean): boolean {
  const stopped = stoppedIn(labels);
  const source = sightings.find(({ host, recorded }) => recorded !== undefined && host.name === stopped?.from);
  if (source === undefined || !isUp(source.host.name)) return false;
  if (source.content !== 'absent' || stopped?.move === undefined) return true;
  return isUp(stopped.move.to) && source.recorded?.state !== 'lost';
}

/** The node ID decides first, because this computer's machine records can be outdated. */
function matchCopies(copies: readonly DataCopy[], hosts: ReadonlyMap<string, VolumeHost[]>): Map<VolumeHost, DataCopy> {
  const matched = new Map<VolumeHost, DataCopy>();
  for (const copy of copies) {
    const [exact] = hosts.get(copy.nodeId) ?? [];
    const host = exact ?? hosts.get(copy.machine ?? '')?.find((one) => isOnMachine(copy, one));
    if (host !== undefined && (exact !== undefined || !matched.has(host))) matched.set(host, copy);
  }
  return matched;
}

const isLocal = (item: DataItem | undefined): boolean => item?.ignored === null || item?.ignored === 'empty';

/** A path that merely exists on a node is no copy, and neither is the volume of a standalone container. */
function isTracked({ kind, name, ignored, users }: DataItem, { data }: VolumeHost): boolean {
  if (ignored !== null || kind === 'anonymous' || (isSetAside(name) && users.length === 0)) return false;
  if (kind === 'volume') return !users.some((user) => user.kind === 'container');
  const reported = 'items' in data ? data.items.find((item) => item.name === name) : undefined;
  return reported?.users.some((user) => user.kind === 'service') ?? true;
}

function contentOf(name: string, item: DataItem | undefined, { data }: VolumeHost): Sighting['content'] {
  if (item !== undefined && item.ignored !== 'empty') return 'data';
  if (data.source !== 'live') return 'unknown';
  if (item !== undefined) return 'empty';
  // The agent cannot see every host path.
  return data.omitted > 0 || isBindPath(name) ? 'unknown' : 'absent';
}
