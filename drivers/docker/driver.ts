/**
 * Machines made of containers: each boots systemd and sshd and has room for a Docker Engine of its own, so that a real
 * swarm stands on one Linux box. What exists is what the engine of the host says; a machine is found by its labels.
 */
import type Docker from 'dockerode';

import { BeltError, type Outcome, cmd } from '../../src/errors.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import type { ClusterName, ClusterTag, Machine, MachineType } from '../../src/machines/machine.ts';
import { done, failed } from '../../src/machines/outcome.ts';
import {
  type Created,
  type CreateOrder,
  type Driver,
  type PowerAction,
  type Problem,
  uniqueName,
} from '../../src/provision/driver.ts';
import { addTags, removeAddedTags, withAddedTags } from './added-tags.ts';
import { allocateTo } from './addresses.ts';
import { asDriverError, hasStatus, sentence } from './engine-errors.ts';
import { ensureImage, imageNamed, imageProblems } from './image.ts';
import {
  type Boot,
  clusterFilter,
  containerName,
  containerSpec,
  type HostFacts,
  LABEL,
  limits,
  placeOf,
  type Placement,
  toMachine,
  TYPES,
} from './machine.ts';
import { ensureNetwork, removeEmptyNetworks } from './network.ts';
import { clientFor } from './client.ts';
import { type DockerOptions, SHARED_SOCKET, socketPath } from './options.ts';
import { act } from './power.ts';
import { validateHost } from './validate.ts';
import { releaseDisks } from './disk-attachments.ts';
import { isSnapshotImage, pruneSnapshots, snapshotBoot } from './snapshots.ts';

/** Containers made, started, stopped or inspected at once: more only queue up inside the engine. */
const AT_ONCE = 8;

/** The engine's client for these options. Throws `config` where the engine is not a local one. */
export function connect(
  options: DockerOptions,
  env: Readonly<Record<string, string | undefined>> = process.env,
): Docker {
  const path = socketPath(options, env);
  if (path === null)
    throw new BeltError(
      'config',
      `The docker driver requires a local socket, but DOCKER_HOST is '${env['DOCKER_HOST']}'`,
      {
        hint: {
          commands: [cmd`unset DOCKER_HOST`],
          text: 'Unset DOCKER_HOST, or set docker.host to a unix:// socket.',
        },
      },
    );
  return clientFor({ socketPath: path });
}

/** What the engine says of its host. */
export async function hostFacts(docker: Docker): Promise<HostFacts> {
  const info = (await docker.info()) as {
    MemoryLimit: boolean;
    CpuCfsQuota: boolean;
    NCPU: number;
    CgroupVersion?: string;
  };
  return {
    memoryLimit: info.MemoryLimit,
    cpuQuota: info.CpuCfsQuota,
    cpus: info.NCPU,
    cgroupVersion: info.CgroupVersion === '2' ? 2 : 1,
  };
}

class DockerDriver implements Driver {
  readonly name = 'docker';
  readonly abilities = { userData: true, resize: true, pause: true, destroys: true, givesAddress: 'region' } as const;
  readonly #options: DockerOptions;
  readonly #env: Readonly<Record<string, string | undefined>>;
  #client: Docker | undefined;

  constructor(options: DockerOptions, env: Readonly<Record<string, string | undefined>>) {
    this.#options = options;
    this.#env = env;
  }

  get #docker(): Docker {
    this.#client ??= connect(this.#options, this.#env);
    return this.#client;
  }

  async validate(signal: AbortSignal, image?: string): Promise<Problem[]> {
    return [...(await validateHost(this.#options, this.#env, signal)), ...imageProblems(image)];
  }

  types(): Promise<MachineType[]> {
    return Promise.resolve([...TYPES]);
  }

  async *create(order: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const type = typeNamed(order.type);
    const image = isSnapshotImage(order.image) ? order.image : imageNamed(order.image);
    const jobs = await this.#plan({ ...order, image }, type, signal);
    yield* eachOf(jobs, (job) => this.#make({ ...order, image }, job.placement, job.host, signal), signal);
  }

  /** Everything that is settled before the first container: image, network, an address for each machine. */
  async #plan(
    order: CreateOrder,
    type: MachineType,
    signal: AbortSignal,
  ): Promise<{ placement: Placement; host: HostFacts }[]> {
    try {
      const host = { ...(await hostFacts(this.#docker)), ...(await this.#sharedSocket(order)) };
      const snapshot = isSnapshotImage(order.image) ? order.image : undefined;
      const imageTag = snapshot ?? (await ensureImage(this.#docker, this.#options, signal, imageNamed(order.image)));
      const boot = await bootOf(order);
      const again = order.machines.find(({ privateIpv4 }) => privateIpv4 !== undefined)?.privateIpv4;
      const network = await ensureNetwork(this.#docker, order, this.#options.subnet, again);
      const present = await this.#docker.listContainers({ all: true, filters: clusterFilter(order) });
      // A lost machine keeps its address while its replacement gets the same name.
      const isPredecessor = ({ Labels }: (typeof present)[number]): boolean =>
        order.takenNames?.includes(Labels[LABEL.name] ?? '') === true && Labels[LABEL.order] !== order.id;
      const addressOf = new Map(
        present
          .filter((container) => !isPredecessor(container))
          .map((container) => [container.Labels[LABEL.name], placeOf(container.Labels).address]),
      );
      const fresh = order.machines.filter((machine) => !addressOf.has(machine.name));
      const addresses = allocateTo(
        network.subnet,
        present.map((container) => placeOf(container.Labels)),
        fresh,
      );
      for (const [name, address] of addresses) addressOf.set(name, address);
      return order.machines.map((machine) => ({
        host,
        placement: {
          machine,
          address: addressOf.get(machine.name) ?? '',
          type,
          imageTag,
          boot,
          network: network.name,
        },
      }));
    } catch (error) {
      throw asDriverError(error, 'Failed to prepare the machines');
    }
  }

  /** Inside a machine the socket has another path than on the host, so the mount of an existing machine is reused. */
  async #sharedSocket(cluster: ClusterTag): Promise<Pick<HostFacts, 'socketMount'>> {
    if (this.#options.share_socket !== true) return {};
    const own = socketPath(this.#options, this.#env);
    const others = own === SHARED_SOCKET ? await this.#docker.listContainers({ filters: clusterFilter(cluster) }) : [];
    const mount = others.flatMap(({ Mounts }) => Mounts).find(({ Destination }) => Destination === SHARED_SOCKET);
    return { socketMount: `${mount?.Source ?? own}:${SHARED_SOCKET}` };
  }

  /** One machine: made unless it is there, started, read back. What cannot start is removed again. */
  async #make(order: CreateOrder, placement: Placement, host: HostFacts, signal: AbortSignal): Promise<Created> {
    const { name } = placement.machine;
    try {
      signal.throwIfAborted();
      await this.#docker.createContainer(containerSpec(order, placement, host)).catch((error: unknown) => {
        if (!hasStatus(error, 409)) throw error;
      });
      const container = this.#docker.getContainer(containerName(order, uniqueName(order, name)));
      const info = await container.inspect();
      if (info.Config.Labels[LABEL.order] !== order.id) {
        throw new BeltError('driver', `A machine named '${name}' already exists`, {
          machine: name,
          hint: { commands: [cmd`belt rm ${name}`], text: 'Remove the machine, or use another name.' },
        });
      }
      if (info.State.Status !== 'created') return toMachine(info);
      try {
        await container.start();
      } catch (error) {
        await container.remove({ force: true, v: true }).catch(() => undefined);
        throw error;
      }
      return toMachine(await container.inspect());
    } catch (error) {
      return { failed: name, error: asDriverError(error, `Failed to create machine ${name}`, name) };
    }
  }

  async list(cluster: ClusterTag | ClusterName, signal: AbortSignal): Promise<Machine[]> {
    try {
      const containers = await this.#docker.listContainers({ all: true, filters: clusterFilter(cluster) });
      const machines: Machine[] = [];
      for await (const machine of eachOf(containers, ({ Id: id }) => this.#read(id), signal))
        if (machine !== null) machines.push(machine);
      return cluster.clusterId === null ? machines : await withAddedTags(this.#docker, cluster.clusterId, machines);
    } catch (error) {
      throw asDriverError(error, 'Failed to list machines');
    }
  }

  /** The machine of a container, null when it went away between the list and now. */
  async #read(id: string): Promise<Machine | null> {
    try {
      const info = await this.#docker.getContainer(id).inspect();
      return info.State.Status === 'removing' ? null : toMachine(info);
    } catch (error) {
      if (hasStatus(error, 404)) return null;
      throw error;
    }
  }

  async tag({ id, name }: Machine, tags: Machine['tags'], cluster: ClusterTag): Promise<void> {
    await addTags(this.#docker, id, tags, cluster).catch((error: unknown) => {
      throw asDriverError(error, `Failed to tag machine ${name}`, name);
    });
  }

  power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]> {
    return this.#each(ids, signal, `Failed to ${action} the machine`, async (container, id) => {
      const info = await container.inspect().catch((error: unknown) => {
        throw hasStatus(error, 404) ? new BeltError('driver', `No such machine: ${id}`) : error;
      });
      clusterOf(info);
      return act(container, info.State, action);
    });
  }

  resize(ids: readonly string[], type: string, signal: AbortSignal): Promise<Outcome[]> {
    const wanted = typeNamed(type);
    return this.#each(ids, signal, 'Failed to resize the machine', async (container) => {
      const info = await container.inspect();
      clusterOf(info);
      if (toMachine(info).size === wanted.name) return `already ${wanted.name}`;
      await container.update(limits(wanted, await hostFacts(this.#docker)));
      return undefined;
    });
  }

  async destroy(ids: readonly string[], signal: AbortSignal): Promise<Outcome[]> {
    const clusters = new Set<string>();
    const outcomes = await this.#each(ids, signal, 'Failed to remove the machine', async (container, id) => {
      const note = await destroyOne(container, clusters);
      await releaseDisks(this.#docker, id);
      await removeAddedTags(this.#docker, id);
      return note;
    });
    try {
      await removeEmptyNetworks(this.#docker, clusters);
      await pruneSnapshots(this.#docker, clusters);
    } catch (error) {
      throw asDriverError(error, 'Removed the machines, but failed to remove their network');
    }
    return outcomes;
  }

  /**
   * Runs `work` for each id, a few at once; what it returns is the note of the outcome. Outcomes come in the order of
   * the ids.
   */
  async #each(
    ids: readonly string[],
    signal: AbortSignal,
    what: string,
    work: (container: Docker.Container, id: string) => Promise<string | undefined>,
  ): Promise<Outcome[]> {
    const outcomes = new Map<string, Outcome>();
    const one = async (id: string): Promise<Outcome> => {
      try {
        const note = await work(this.#docker.getContainer(id), id);
        return done(id, note);
      } catch (error) {
        return failed(id, asDriverError(error, what));
      }
    };
    for await (const outcome of eachOf(ids, one, signal)) outcomes.set(outcome.name, outcome);
    return ids.flatMap((id) => outcomes.get(id) ?? []);
  }
}

/** What a container does before systemd starts. A copy of another machine first drops that one's identity. */
async function bootOf({ id, image, userData }: CreateOrder): Promise<Boot> {
  const reset = isSnapshotImage(image) ? snapshotBoot(id) : '';
  if (userData === null) return { script: reset, authorizedKeys: [] };

  const { translateUserData } = await import('./user-data.ts');
  const { script, authorizedKeys } = translateUserData(userData, id);
  return { script: reset + script, authorizedKeys };
}

/** Results as they come. When `signal` fires nothing more is begun; when the rest is done its reason is thrown. */
async function* eachOf<T, R>(items: readonly T[], work: (item: T) => Promise<R>, signal: AbortSignal) {
  yield* fanOut(items, AT_ONCE, async (item) => (signal.aborted ? [] : [await work(item)]));
  signal.throwIfAborted();
}

function typeNamed(name: string): MachineType {
  const type = TYPES.find((candidate) => candidate.name === name);
  if (type === undefined)
    throw new BeltError('driver', `Unknown size '${name}' for the docker driver`, {
      hint: `Use one of ${TYPES.map((one) => one.name).join(', ')}.`,
    });
  return type;
}

/** The id of the cluster that a container is a machine of. Throws `driver` for any other: it is never touched. */
function clusterOf(info: Docker.ContainerInspectInfo): string {
  const cluster = info.Config.Labels[LABEL.clusterId];
  if (cluster === undefined) throw new BeltError('driver', `Container ${info.Name.slice(1)} is not a belt machine`);
  return cluster;
}

async function destroyOne(container: Docker.Container, clusters: Set<string>): Promise<string | undefined> {
  try {
    const info = await container.inspect();
    clusters.add(clusterOf(info));
    await container.remove({ force: true, v: true });
    return undefined;
  } catch (error) {
    if (hasStatus(error, 404)) return 'already gone';
    if (!hasStatus(error, 409) || !/already in progress/.test(sentence(error))) throw error;
    await container.wait({ condition: 'removed' }).catch((gone: unknown) => {
      if (!hasStatus(gone, 404)) throw gone;
    });
    return 'already gone';
  }
}

/** A driver for the engine of this host. The environment is asked for DOCKER_HOST only. */
export function createDriver(
  options: DockerOptions,
  env: Readonly<Record<string, string | undefined>> = process.env,
): Driver {
  return new DockerDriver(options, env);
}
