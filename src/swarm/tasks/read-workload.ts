/** Reads and validates Swarm's services, tasks and nodes (see src/planning/tasks/workload.ts). */
import { ownStopMs } from '../../planning/stacks/required-waits.ts';
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { asHostName } from '../../net/host-name.ts';
import { HOLD_LABEL } from '../../planning/volumes/hold.ts';
import { skipsBackup, isDisposable } from '../../planning/volumes/model.ts';
import type {
  HostPort,
  Resources,
  Service,
  ServiceMount,
  DockerTask,
  Workload,
  DockerNode,
} from '../../planning/tasks/workload.ts';
import type { EngineRequest } from '../client/engine-call.ts';
import { isPin } from '../../planning/volumes/pin-label.ts';
import { type ApiMount, ApiNode, ApiService, ApiTask } from '../../planning/docker/objects.ts';
import { hasEnded, isWanted } from '../../planning/docker/health.ts';
import { isNodeLocal, serviceData } from '../../planning/volumes/service-data.ts';

/** Sends a request to Docker's API on a manager. */
export type EngineClient = (request: EngineRequest) => Promise<unknown>;

function checked<S extends v.GenericSchema>(schema: S, value: unknown, what: string): v.InferOutput<S> {
  const result = v.safeParse(schema, value);
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new BeltError(
    'engine',
    `Docker returned an invalid list of ${what}: ${issue.message} at ${v.getDotPath(issue)}`,
  );
}

function resources(reported: NonNullable<ApiNode['Description']>['Resources'] | null): Resources {
  return { cpus: reported?.NanoCPUs ?? 0, memory: reported?.MemoryBytes ?? 0 };
}

function toNode({ ID, UpdatedAt, Spec, Description, Status, ManagerStatus }: ApiNode): DockerNode {
  const changedAt = Date.parse(UpdatedAt);
  return {
    id: ID,
    hostname: asHostName(Description?.Hostname ?? ''),
    address: Status.Addr,
    role: Spec.Role === 'manager' ? 'manager' : 'worker',
    availability: Spec.Availability,
    ready: Status.State === 'ready' && ManagerStatus?.Reachability !== 'unreachable',
    registering: Status.State === 'unknown' && ManagerStatus?.Reachability !== 'unreachable',
    manages: ManagerStatus != null,
    leads: ManagerStatus?.Leader === true,
    labels: Spec.Labels ?? {},
    engineLabels: Description?.Engine?.Labels ?? {},
    engineVersion: Description?.Engine?.EngineVersion ?? '',
    os: Description?.Platform?.OS ?? '',
    arch: Description?.Platform?.Architecture ?? '',
    resources: resources(Description?.Resources),
    changedAt: Number.isNaN(changedAt) ? null : changedAt,
  };
}

const UPDATING = ['updating', 'paused', 'rollback_started', 'rollback_paused'];

export function toService({ ID, Spec, Endpoint, UpdateStatus }: ApiService): Service {
  const { Mode, TaskTemplate } = Spec;
  const mounts = TaskTemplate.ContainerSpec?.Mounts ?? [];
  const others = mounts.filter((mount) => mount.Type === 'volume' && mount.Source && localMount(mount).length === 0);
  const ports = Endpoint?.Spec?.Ports ?? [];
  const { Constraints, MaxReplicas = 0, Platforms } = TaskTemplate.Placement ?? {};
  return {
    id: ID,
    name: Spec.Name,
    mode: Mode.Replicated !== undefined ? 'replicated' : Mode['Global'] !== undefined ? 'global' : 'job',
    replicas: Mode.Replicated?.Replicas ?? 0,
    constraints: Constraints ?? [],
    perNode: MaxReplicas,
    platforms: (Platforms ?? []).map(({ OS = '', Architecture = '' }) => ({ os: OS, arch: Architecture })),
    hostPorts: ports
      .filter(({ PublishMode, PublishedPort = 0 }) => PublishMode === 'host' && PublishedPort > 0)
      .map(({ Protocol, PublishedPort = 0 }): HostPort => `${Protocol}/${PublishedPort}`),
    reserves: resources(TaskTemplate.Resources?.Reservations),
    cpuLimit: TaskTemplate.Resources?.Limits?.NanoCPUs,
    needsDevices:
      TaskTemplate.Resources?.Reservations?.['GenericResources'] != null ||
      mounts.some(({ Type }) => Type === 'cluster') ||
      undefined,
    mounts: mounts.flatMap(localMount),
    otherVolumes: others.length > 0 ? others.map(({ Source = '' }) => Source) : undefined,
    disposable: isDisposable(Spec.Labels) || isDisposable(TaskTemplate.ContainerSpec?.Labels),
    skipsBackup: skipsBackup({ ...TaskTemplate.ContainerSpec?.Labels, ...Spec.Labels }),
    writes: mounts.some(({ ReadOnly, Type = '' }) => !ReadOnly && ['volume', 'bind', 'cluster'].includes(Type)),
    stopMs: ownStopMs(Spec),
    usesEngine: mounts.some(({ Type, Source = '' }) => Type === 'bind' && Source.endsWith('/docker.sock')),
    updating: UPDATING.includes(UpdateStatus?.State ?? ''),
    updatePaused: UpdateStatus?.State === 'paused' || UpdateStatus?.State === 'rollback_paused',
    updateState: UpdateStatus?.State ?? '',
    pinned: (Constraints ?? []).some(isPin),
    held: Spec.Labels?.[HOLD_LABEL] !== undefined,
    labels: Spec.Labels ?? {},
  };
}

/** Without the service's labels, which {@link Service} has as fields of its own. */
function localMount(mount: ApiMount): ServiceMount[] {
  return serviceData({ Labels: {}, TaskTemplate: { ContainerSpec: { Image: '', Mounts: [mount] } } })
    .filter(isNodeLocal)
    .map(({ kind, source, isReadOnly, skipsBackup: isLeftOut }) =>
      kind === 'bind'
        ? { kind, source }
        : { kind: 'volume', source, isReadOnly: isReadOnly || undefined, skipsBackup: isLeftOut || undefined },
    );
}

/** Swarm never sends such a task to its node, so its state does not change again. */
const isWithdrawn = (task: ApiTask): boolean => !isWanted(task) && ['new', 'pending'].includes(task.Status.State);

function toTask(task: ApiTask): DockerTask {
  const { ID, ServiceID, NodeID, Status } = task;
  return {
    id: ID,
    service: ServiceID,
    slot: task.Slot || undefined,
    node: NodeID === '' ? null : NodeID,
    wanted: isWanted(task),
    state: Status.State === 'running' ? 'running' : hasEnded(task) || isWithdrawn(task) ? 'ended' : 'waiting',
    reason: Status.Err,
    at: Date.parse(Status.Timestamp) || 0,
  };
}

/** Rejects as {@link readWorkload} does. */
export async function readDockerNodes(swarm: { readonly engine: EngineClient }): Promise<DockerNode[]> {
  return checked(v.array(ApiNode), await swarm.engine({ method: 'GET', path: '/nodes' }), 'nodes').map(toNode);
}

/** Rejects as {@link readWorkload} does. */
export async function readServices(swarm: { readonly engine: EngineClient }): Promise<Service[]> {
  return checked(v.array(ApiService), await swarm.engine({ method: 'GET', path: '/services' }), 'services').map(
    toService,
  );
}

/** Reads all nodes, services and tasks. Rejects if a request fails, and with `engine` if a response is invalid. */
export async function readWorkload(swarm: { readonly engine: EngineClient }): Promise<Workload> {
  const [nodes, services, tasks] = await Promise.all([
    swarm.engine({ method: 'GET', path: '/nodes' }),
    readServices(swarm),
    swarm.engine({ method: 'GET', path: '/tasks' }),
  ]);
  return {
    nodes: checked(v.array(ApiNode), nodes, 'nodes').map(toNode),
    services,
    tasks: checked(v.array(ApiTask), tasks, 'tasks').map(toTask),
  };
}

/** A workload without tasks, from lists that were read another way. */
export function workloadOf(nodes: readonly ApiNode[], services: readonly ApiService[]): Workload {
  return { nodes: nodes.map(toNode), services: services.map(toService), tasks: [] };
}
