/** The Docker Engine API, with the JSON that a real engine returns. */
import { dockerKeys } from './authority.ts';
import { localRequest } from './compose.ts';
import { containerList, IMAGE_ID, imageOf, volumeJson, volumeList } from './disks.ts';
import { fail } from './docker-error.ts';
import {
  ENGINE_VERSION,
  engineInfo,
  hasLeader,
  managesSwarm,
  removeNode,
  requireManager,
  SWARM_ID,
  updateNode,
} from './membership.ts';

const idOf = (object) => object.ID ?? object.Id;
const nameOf = (object) => object.Spec?.Name ?? object.Name;

const FILTERS = {
  id: (object, id) => idOf(object).startsWith(id),
  name: (object, name) => nameOf(object).startsWith(name),
  service: ({ ServiceID }, id, { services }) => ServiceID === (services.find((one) => nameOf(one) === id)?.ID ?? id),
  node: ({ NodeID }, id) => NodeID === id,
  role: ({ Spec }, role) => Spec.Role === role,
  scope: ({ Scope }, scope) => Scope === scope,
  driver: ({ Driver }, driver) => Driver === driver,
  status: ({ State }, state) => State === state,
  'desired-state': ({ DesiredState }, state) => DesiredState === state,
  label: (object, label, { services }) => {
    const owner = services.find(({ ID }) => ID === object.ServiceID) ?? object;
    const [key, value] = label.split('=');
    const own = (owner.Spec?.Labels ?? owner.Labels)?.[key];
    return own !== undefined && own === (value ?? own);
  },
};

function select(world, objects, query) {
  const filters = Object.entries(JSON.parse(query.get('filters') ?? '{}'));
  return objects.filter((object) =>
    filters.every(([key, values]) =>
      values[key === 'label' ? 'every' : 'some']((value) => FILTERS[key](object, value, world.docker)),
    ),
  );
}

/** As in Docker, the tasks of a node that is down still count as running. */
function withStatus(world, service) {
  const tasks = world.docker.tasks.filter(({ ServiceID }) => ServiceID === service.ID);
  const DesiredTasks =
    service.Spec.Mode.Replicated?.Replicas ?? tasks.filter(({ DesiredState }) => DesiredState === 'running').length;
  const RunningTasks = tasks.filter(({ Status }) => Status.State === 'running').length;
  const CompletedTasks = tasks.filter(
    ({ Status, JobIteration }) =>
      Status.State === 'complete' && JobIteration?.Index === service.JobStatus?.JobIteration.Index,
  ).length;
  return { ...service, ServiceStatus: { RunningTasks, DesiredTasks, CompletedTasks } };
}

/** Go's JSON omits empty values. */
const normalized = (spec) =>
  JSON.parse(
    JSON.stringify(spec, (key, value) =>
      value === null || (Array.isArray(value) && value.length === 0) || (key === 'MaxReplicas' && value === 0)
        ? undefined
        : value,
    ),
  );

export function createNetwork(world, body) {
  world.docker.networks.push({ Id: world.id(), Scope: 'swarm', IPAM: { Config: [] }, ...body });
  return { Id: world.docker.networks.at(-1).Id };
}

/** Creates or updates the service with the name in `spec`. */
export function putService(world, spec) {
  const { services, networks } = world.docker;
  const Spec = normalized(spec);
  for (const use of Spec.TaskTemplate.Networks ?? [])
    use.Target = networks.find(({ Name }) => Name === use.Target)?.Id ?? use.Target;
  const service = services.find(({ Spec }) => Spec.Name === spec.Name) ?? {
    ID: world.id(),
    Endpoint: { Spec: { Mode: 'vip' } },
  };
  if (!services.includes(service)) services.push(service);
  return Object.assign(world.touch(service), {
    PreviousSpec: service.Spec,
    Spec,
    JobStatus: Spec.Mode.ReplicatedJob && { JobIteration: { Index: world.next() } },
    UpdateStatus: undefined,
    hidden: { specVersion: world.next() },
  });
}

const shown = ({ hidden: _hidden, ...object }) => object;

function swarmObjects(world, { method, body }, [kind, id], query) {
  const objects = world.docker[kind];
  if (id === undefined)
    return select(world, objects, query).map((object) =>
      shown(query.has('status') ? withStatus(world, object) : object),
    );
  if (id === 'create') {
    if (objects.some((object) => nameOf(object) === body.Name)) fail(409, `${body.Name} already exists`);
    if (kind === 'networks') return createNetwork(world, body);
    if (kind === 'services') return { ID: putService(world, body).ID };
    objects.push(world.touch({ ID: world.id(), Spec: normalized(body) }));
    return { ID: objects.at(-1).ID };
  }
  const object = objects.find((one) => idOf(one) === id || nameOf(one) === id) ?? fail(404, `${id} not found`);
  if (method === 'GET') return shown(object);
  if (method === 'DELETE' && kind === 'nodes')
    removeNode(world, object, { force: /^(1|true)$/.test(query.get('force')) });
  else if (method === 'DELETE') objects.splice(objects.indexOf(object), 1);
  else if (Number(query.get('version')) !== object.Version.Index) fail(500, 'update out of sequence');
  else if (kind === 'services') putService(world, body);
  else if (kind === 'nodes') updateNode(world, object, body);
  else world.touch(object).Spec = normalized(body);
  return null;
}

/** The last event of the node that a request for `/events` selects. */
export function nodeEvent(world, path) {
  const { node } = JSON.parse(new URLSearchParams(path.split('?')[1]).get('filters'));
  const { UpdatedAt } = world.docker.nodes.find(({ ID }) => node.includes(ID));
  return `${JSON.stringify({ Type: 'node', timeNano: Date.parse(UpdatedAt) * 1e6 })}\n`;
}

export function imageJson(reference) {
  const image = imageOf(reference === IMAGE_ID ? 'app:1' : reference);
  const Volumes = image?.volumes.length ? Object.fromEntries(image.volumes.map((path) => [path, {}])) : null;
  return (
    image && {
      Id: IMAGE_ID,
      RepoTags: [reference],
      RepoDigests: [],
      Architecture: 'amd64',
      Os: 'linux',
      Size: 1,
      Config: { Volumes },
    }
  );
}

/** Returns undefined for a request that is not simulated. */
export function dockerApi(world, machine, request) {
  const [path, search] = request.path.split('?');
  const [parts, query] = [path.split('/').slice(1).map(decodeURIComponent), new URLSearchParams(search)];
  const [kind, id] = parts;
  // Without a leader, Docker knows only the local networks, and reports no error of the swarm.
  if (kind === 'networks' && (!managesSwarm(machine) || (id !== 'create' && !hasLeader(world, machine))))
    return id === undefined
      ? select(world, machine.networks ?? [], query)
      : localRequest(world, machine, request, parts);
  if (kind in world.docker || kind === 'swarm') {
    requireManager(world, machine);
    return kind === 'swarm'
      ? {
          ID: SWARM_ID,
          Version: { Index: 1 },
          Spec: { Raft: {} },
          DefaultAddrPool: [],
          ...dockerKeys(world, request, query),
        }
      : swarmObjects(world, request, parts, query);
  }
  if (request.method !== 'GET') return localRequest(world, machine, request, parts);
  if (kind === 'version') return { Version: ENGINE_VERSION, ApiVersion: '1.52', MinAPIVersion: '1.44' };
  if (kind === 'system') return { LayersSize: 1e9, Volumes: [{ UsageData: { Size: 18e9 } }], Containers: null };
  if (kind === 'info') return engineInfo(world, machine);
  if (kind === 'distribution') fail(403, 'requested access to the resource is denied');
  if (kind === 'images')
    return id === 'json' ? [] : (imageJson(parts.slice(1, -1).join('/')) ?? fail(404, 'No such image'));
  if (kind === 'volumes' && id === undefined) return volumeList(machine);
  if (kind === 'volumes') return machine.volumes[id] ? volumeJson(machine, id) : fail(404, 'no such volume');
  if (kind !== 'containers') return undefined;
  if (id === 'json')
    return select(world, containerList(machine), query).filter(({ State }) => query.has('all') || State === 'running');
  const { Id, Image, State, Labels, Mounts } =
    containerList(machine).find((one) => one.Id === id) ?? fail(404, 'No such container');
  const {
    name,
    env,
    ports,
    restart = 'no',
    networks = {},
    startedAt = 0,
  } = machine.containers.find((one) => one.id === id);
  const StartedAt = new Date(startedAt).toISOString();
  return {
    Id,
    Image: IMAGE_ID,
    Mounts,
    Name: `/${name}`,
    NetworkSettings: { Networks: Object.fromEntries(Object.keys(networks).map((network) => [network, {}])) },
    Config: { Image, Labels, Env: env },
    HostConfig: {
      RestartPolicy: { Name: restart },
      PortBindings: ports,
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1k' } },
    },
    State: { Status: State, Running: State === 'running', ExitCode: 0, StartedAt },
  };
}
