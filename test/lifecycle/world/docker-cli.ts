/** What `docker compose config` and `docker stack deploy` do with the keys that the simulated application uses. */
import { createNetwork, putService } from './docker-api.ts';

const NAMESPACE = 'com.docker.stack.namespace';
const mapValues = (object, change) =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value, key)]));

export function composeConfig({ name, services, volumes }) {
  return {
    name,
    networks: { default: { name: `${name}_default`, ipam: {} } },
    services: mapValues(services, (service) => ({
      command: null,
      entrypoint: null,
      ...service,
      networks: { default: null },
    })),
    volumes: mapValues(volumes, (volume, key) => ({ name: `${name}_${key}`, ...volume })),
  };
}

function mountOf(stack, file, { type: Type, source, target: Target, read_only: ReadOnly }) {
  if (Type !== 'volume' || !source) return { Type, Source: source, Target, ReadOnly };
  const { name = `${stack}_${source}`, external, labels, driver_opts: Options } = file.volumes[source];
  return {
    Type,
    Source: name,
    Target,
    ReadOnly,
    VolumeOptions: external
      ? {}
      : { Labels: { ...labels, [NAMESPACE]: stack }, ...(Options && { DriverConfig: { Name: 'local', Options } }) },
  };
}

const networkOf = (stack) => ({ Name: `${stack}_default`, Driver: 'overlay', Labels: { [NAMESPACE]: stack } });

/** The paths and bodies of the requests that create a stack. */
export const stackRequests = (stack, file) => [
  ['/networks/create', networkOf(stack)],
  ...Object.keys(file.services).map((name) => ['/services/create', specOf(stack, file, name)]),
];

export function deployService(world, stack, file, name) {
  if (!world.docker.networks.some(({ Name }) => Name === `${stack}_default`)) createNetwork(world, networkOf(stack));
  putService(world, specOf(stack, file, name));
}

const MODES = {
  global: { Global: {} },
  'replicated-job': { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
};

const portOf = ({ target, published, mode }) => ({
  Protocol: 'tcp',
  TargetPort: target,
  PublishedPort: published,
  PublishMode: mode,
});

function specOf(stack, file, name) {
  const [Labels, Name] = [{ [NAMESPACE]: stack }, `${stack}_${name}`];
  const {
    image,
    environment = {},
    labels,
    volumes = [],
    ports = [],
    stop_grace_period: grace,
    deploy,
  } = file.services[name];
  const { mode, replicas = 1, placement, update_config: update, rollback_config: rollback } = deploy;
  const memory = deploy.resources?.reservations?.memory;
  return {
    Name,
    Labels: { ...deploy.labels, ...Labels, 'com.docker.stack.image': image },
    Mode: MODES[mode] ?? { Replicated: { Replicas: replicas } },
    UpdateConfig: update && {
      Parallelism: 1,
      FailureAction: update.failure_action ?? 'pause',
      Order: update.order ?? 'stop-first',
      Monitor: Number.parseFloat(update.monitor) * (/ms$/.test(update.monitor) ? 1e6 : 1e9) || undefined,
    },
    RollbackConfig: rollback && { Parallelism: 1, Order: rollback.order ?? 'stop-first' },
    EndpointSpec: { Mode: 'vip', ...(ports.length > 0 && { Ports: ports.map(portOf) }) },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Labels: { ...labels, ...Labels },
        Env: Object.entries(environment)
          .map(([key, value]) => `${key}=${value}`)
          .toSorted(),
        ...(grace && { StopGracePeriod: Number.parseInt(grace, 10) * 1e9 }),
        Mounts: volumes.map((volume) => mountOf(stack, file, volume)),
      },
      Resources: memory ? { Reservations: { MemoryBytes: Number(memory) } } : {},
      Placement: { Constraints: placement?.constraints, MaxReplicas: placement?.max_replicas_per_node },
      Networks: [{ Target: `${stack}_default`, Aliases: [name] }],
      ForceUpdate: 0,
      Runtime: 'container',
    },
  };
}
