/** Combines a node's own report with Swarm's services to find the data that needs protection. Pure. */
import type { DockerTask, Service, Workload } from '../tasks/workload.ts';
import type { DataItem, DataUser, NodeData } from './model.ts';
import { type BackupRef, type DataCopy, isBindPath } from './copies.ts';
import { indexed } from './indexed.ts';
import { mountsName, TEMPLATE } from './mount-templates.ts';

/** A machine with what is known about its data. */
export interface DataHost {
  readonly name: string;
  /** The node's id in Docker's swarm; null if the machine is not a member. */
  readonly dockerId: string | null;
  readonly data: NodeData;
  /** The volumes and paths whose copy on this machine is recorded as superseded. */
  readonly superseded?: readonly string[];
  /** The newest recorded backup of each current copy that has one. It may no longer exist. */
  readonly backups?: ReadonlyMap<string, BackupRef>;
}

/** The tasks of one replicated service that use data on one node. */
export interface StatefulTasks {
  readonly service: Service;
  readonly tasks: readonly DockerTask[];
  readonly items: readonly DataItem[];
}

/** A report can miss a task that started up to this long before the managers received it, ms. */
const REPORT_LAG_MS = 30_000;

/**
 * All items of a host, with the services' mounts and opt-out labels applied. `work` is null if Docker's managers do not
 * answer. Then service labels are unknown, and their data counts.
 */
export function itemsOf(host: DataHost, workload: Workload | null): DataItem[] {
  const reported = 'items' in host.data ? host.data.items : [];
  return [...reported, ...unreportedItems(host, reported, workload)].map((item) => {
    const users = workload === null ? item.users : usersOf(item, workload);
    const isOptedOut = users.length > 0 && users.every(({ disposable }) => disposable);
    return { ...item, users, ignored: item.ignored ?? (isOptedOut ? 'disposable' : null) };
  });
}

const bySource = indexed(({ mounts }: Service) =>
  mounts.map(({ source }) => (source.includes(TEMPLATE) ? TEMPLATE : source)),
);
const tasksOn = indexed(({ node }: DockerTask) => [node ?? '']);
const byId = indexed(({ id }: Service) => [id]);
const byName = indexed(({ name }: Service) => [name]);

/** The services whose tasks mount an item, or will when they start. */
export function servicesMounting({ kind, name }: Pick<DataItem, 'kind' | 'name'>, workload: Workload): Service[] {
  const candidates = new Set([...bySource(workload.services, name), ...bySource(workload.services, TEMPLATE)]);
  return [...candidates].filter((service) =>
    service.mounts.some((mount) => mount.kind === kind && mountsName(service, mount.source, name, workload)),
  );
}

/**
 * Whether a current task of `service` may use `item`. Docker keeps the containers of ended tasks, so a node also reports
 * a service as a user of the data that an earlier version mounted.
 */
export function isUsedBy(item: DataItem, service: Service, workload: Workload): boolean {
  if (!item.users.some(({ kind, name }) => kind === 'service' && name === service.name)) return false;

  const mayRunOldTask = (service.updating || service.updatePaused) && service.replicas > 0;
  if (mayRunOldTask || item.kind === 'anonymous') return true;
  if (service.otherVolumes?.some((source) => mountsName(service, source, item.name, workload))) return true;
  return servicesMounting(item, workload).some(({ id }) => id === service.id);
}

/** Users can opt the data out, so only a container's mount or an exactly resolved name counts. */
function usersOf(item: DataItem, workload: Workload): DataUser[] {
  const { services } = workload;
  const mountOf = (service: Service) =>
    service.mounts.find(
      ({ kind, source }) => kind === item.kind && mountsName(service, source, item.name, workload, { isExact: true }),
    );
  const declared = servicesMounting(item, workload).filter(mountOf);
  const reported = item.users.flatMap(({ kind, name }) => (kind === 'service' ? byName(services, name) : []));
  const current = [...new Set([...declared, ...reported])].map(
    (service): DataUser => ({
      name: service.name,
      kind: 'service',
      disposable: service.disposable,
      skipsBackup: service.skipsBackup ?? mountOf(service)?.skipsBackup,
    }),
  );
  const others = item.users.filter(({ kind, name }) => kind !== 'service' || !current.some((one) => one.name === name));
  return [...current, ...others];
}

/** The mounts of tasks that started on an unreachable node after its last report. */
function unreportedItems(
  { dockerId, data }: DataHost,
  reported: readonly DataItem[],
  workload: Workload | null,
): DataItem[] {
  if (workload === null || dockerId === null || data.source === 'live' || data.source === 'none') return [];
  const since = data.source === 'report' ? data.at - REPORT_LAG_MS : Number.NEGATIVE_INFINITY;
  const started = new Set(
    tasksOn(workload.tasks, dockerId)
      .filter(({ state, at }) => state === 'running' && at >= since)
      .map(({ service }) => service),
  );
  const mounts = [...started]
    .flatMap((id) => byId(workload.services, id))
    .flatMap((service) =>
      service.mounts.filter(
        (mount) =>
          !reported.some((item) => item.kind === mount.kind && mountsName(service, mount.source, item.name, workload)),
      ),
    );
  return [...new Map(mounts.map((mount) => [mount.source, mount])).values()].map(({ kind, source }) => ({
    kind,
    name: source,
    bytes: null,
    ignored: null,
    users: [],
  }));
}

/**
 * A node's data with the recorded `copies` that its last report may have missed. A report that shows no files does not
 * count against a copy that is about as new as the report, or that has a backup.
 */
export function withRecordedCopies(
  data: NodeData,
  copies: readonly (DataCopy & { readonly name: string })[],
): NodeData {
  if (data.source !== 'report') return data;
  const items = new Map(data.items.map((item) => [item.name, item]));
  for (const { name, since, backup } of copies) {
    const { ignored = 'empty', users = [] } = items.get(name) ?? {};
    if (ignored === 'empty' && (since >= data.at - REPORT_LAG_MS || backup !== null))
      items.set(name, { kind: isBindPath(name) ? 'bind' : 'volume', name, bytes: null, ignored: null, users });
  }
  return { ...data, items: [...items.values()] };
}

/** The items of a host that need protection. */
export function protectedItems(host: DataHost, workload: Workload | null): DataItem[] {
  return itemsOf(host, workload).filter(({ ignored }) => ignored === null);
}

/**
 * The tasks on a host that would restart without their data if Swarm rescheduled them. Tasks of global services are
 * never rescheduled, and jobs run to completion.
 */
export function statefulTasks(host: DataHost, workload: Workload | null): StatefulTasks[] {
  if (workload === null || host.dockerId === null) return [];
  const items = protectedItems(host, workload);
  if (items.length === 0) return [];
  const running = Map.groupBy(
    workload.tasks.filter(({ node, wanted, state }) => node === host.dockerId && wanted && state !== 'ended'),
    ({ service }) => service,
  );
  return workload.services.flatMap((service): StatefulTasks[] => {
    const tasks = running.get(service.id);
    if (tasks === undefined || service.mode !== 'replicated' || service.disposable) return [];
    const own = items.filter((item) => isUsedBy(item, service, workload));
    return own.length === 0 ? [] : [{ service, tasks, items: own }];
  });
}
