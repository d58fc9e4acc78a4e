/** A Compose project on one machine: standalone containers, a local network, and the requests that change them. */
import { findConflicts } from '../../../src/planning/servers/conflicts.ts';
import { summarizeProject } from '../../../src/planning/servers/engine.ts';
import { readContainers, readNetworks } from '../../../src/swarm-agent/protocol/local-engine.ts';
import { createContainer } from './disks.ts';
import { fail } from './docker-error.ts';

const PROJECT = 'com.docker.compose.project';

const refuse = (message) => fail(/not found/.test(message) ? 404 : 409, message);

/** `docker compose up`. The ledger knows a container by the name of its later service. */
export function composeUp(world, machine, { name: project, services, volumes }, { port } = {}) {
  const network = { Id: world.id(), Name: `${project}_default`, Scope: 'local' };
  machine.networks = [{ ...network, Labels: { [PROJECT]: project, 'com.docker.compose.network': 'default' } }];

  for (const [name, { image, environment, volumes: mounts }] of Object.entries(services)) {
    const Mounts = mounts.map(({ type, source, target }) => ({
      Type: type,
      Source: source in volumes ? `${project}_${source}` : source,
      Target: target,
    }));
    const Env = Object.entries(environment).map(([key, value]) => `${key}=${value}`);
    const task = { Spec: { ContainerSpec: { Image: image, Mounts, Env } } };
    createContainer(world, machine, task, { Spec: { Name: `${project}_${name}` } });

    const container = Object.assign(machine.containers[0], {
      name: `${project}-${name}-1`,
      isStandalone: true,
      restart: 'always',
      ports: port && name === 'web' ? { '80/tcp': [{ HostPort: String(port) }] } : {},
      networks: { [network.Name]: network.Id },
      labels: { [PROJECT]: project, 'com.docker.compose.service': name, 'com.docker.compose.oneoff': 'False' },
    });
    start(world, machine, container);
  }
}

function start(world, machine, container) {
  if (container.state === 'running') return;
  for (const [name, id] of Object.entries(container.networks))
    if (!machine.networks.some(({ Id }) => Id === id)) refuse(`network ${name} not found`);

  const hasProxy = machine.containers.some((one) => one.service === 'belt-proxy_traefik' && one.state === 'running');
  if (hasProxy && container.ports['80/tcp']) refuse('port is already allocated');

  container.state = 'running';
  const isShared = ({ Name, Source }) =>
    world
      .running()
      .some(
        (other) => !other.isStandalone && other.mounts.some((one) => (one.Name ?? one.Source) === (Name ?? Source)),
      );
  if (container.mounts.some(isShared)) world.observer.fail('two-writers', `${container.name} started beside a task`);
  world.observer.started(machine, container);
}

function containerRequest(world, machine, container, action, body) {
  if (action === 'update') container.restart = body.RestartPolicy.Name;
  else if (action === 'stop') container.state = 'exited';
  else if (action === 'start') start(world, machine, container);
  else return undefined;
  return null;
}

function networkRequest(world, machine, { method, body }, [, id, action]) {
  if (id === 'create') {
    if (machine.containers.some(({ isStandalone, state }) => !isStandalone && state === 'running'))
      refuse(`network with name ${body.Name} already exists`);
    machine.networks.push({ ...body, Id: world.id(), Scope: 'local' });
    return null;
  }

  const network =
    machine.networks?.find(({ Id, Name }) => Id === id || Name === id) ?? refuse(`network ${id} not found`);
  const container = machine.containers.find((one) => one.id === body?.Container);
  if (method === 'DELETE') {
    if (machine.containers.some(({ state, networks }) => state === 'running' && networks?.[network.Name]))
      refuse(`network ${network.Name} has active endpoints`);
    machine.networks = machine.networks.filter((one) => one !== network);
  } else if (action === 'connect') container.networks[network.Name] = network.Id;
  else delete container.networks[network.Name];
  return null;
}

/** Answers a request that changes a standalone container or a local network. Returns undefined for any other. */
export function localRequest(world, machine, request, parts) {
  const [kind, id, action] = parts;
  if (kind === 'networks') return networkRequest(world, machine, request, parts);

  const container = machine.containers.find((one) => one.isStandalone && one.id === id);
  return kind === 'containers' && container
    ? containerRequest(world, machine, container, action, request.body)
    : undefined;
}

/** `node.conflicts`, with the agent's own rules. No program listens on a port here. */
export async function conflictsOn(machine, get, { claims, project }) {
  const usage = {
    containers: await readContainers(get, { withTasks: false }),
    networks: await readNetworks(get),
    volumes: [],
    routes: [],
    meshSubnet: null,
    listeners: new Map(),
    known: new Map(),
    realPaths: new Map(),
  };
  return {
    conflicts: findConflicts(claims, usage),
    paths: claims.map(({ name }) => name).filter((name) => name in machine.paths),
    project: project === undefined ? null : summarizeProject(project, usage),
  };
}
