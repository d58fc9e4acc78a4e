/** Load balancers as haproxy containers in the cluster's network. Each stores its settings in its own configuration. */
import type Docker from 'dockerode';

import { lookFor } from '../../src/concurrency/poll.ts';
import { BeltError, cmd } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import type { Balancer, BalancerKey, BalancerSettings } from '../../src/planning/load-balancers/model.ts';
import { CONNECTION_DRAIN_S, type LoadBalancers } from '../../src/provision/load-balancers.ts';
import { numberToAddress } from './addresses.ts';
import { connect } from './driver.ts';
import { asDriverError, hasStatus } from './engine-errors.ts';
import {
  addCommands,
  CONFIG_FILE,
  disableCommands,
  type HaproxyConfig,
  hasSessions,
  parseConfig,
  parseHealth,
  removeCommands,
  renderConfig,
} from './haproxy.ts';
import { ensureHaproxyImage, runIn, sendCommands } from './haproxy-container.ts';
import { containerName } from './machine.ts';
import { ensureNetwork, removeEmptyNetworks } from './network.ts';
import type { DockerOptions } from './options.ts';

/** These differ from the labels of machines, so that no list of machines includes a balancer. */
const LABEL = {
  clusterId: 'belt.lb.cluster-id',
  name: 'belt.lb.name',
  region: 'belt.lb.region',
  address: 'belt.lb.address',
} as const;
/** Machines use none of the network's first 256 addresses. */
const HOSTS = { first: 10, count: 240 } as const;
const START = `[ -s ${CONFIG_FILE} ] || printf %s "$FIRST_CONFIG" >${CONFIG_FILE}; exec haproxy -W -f ${CONFIG_FILE}`;
const WRITE = `printf %s "$1" >${CONFIG_FILE}.new && mv ${CONFIG_FILE}.new ${CONFIG_FILE}`;
const STARTUP = { forMs: 30_000, everyMs: 200 } as const;

type Wanted = BalancerKey & { readonly settings: BalancerSettings };

/** Machine names have no dots, so the container's name cannot be a machine's. */
const nameOf = (cluster: ClusterTag, { name, region }: BalancerKey): string =>
  containerName(cluster, `lb.${name}.${region}`);

class HaproxyBalancers implements LoadBalancers {
  readonly pricePerHour = 0;
  readonly #options: DockerOptions;
  readonly #docker: Docker;

  constructor(options: DockerOptions) {
    this.#options = options;
    this.#docker = connect(options);
  }

  list(cluster: ClusterTag, signal: AbortSignal): Promise<Balancer[]> {
    return attempt('Failed to list load balancers', async () => {
      const balancers: Balancer[] = [];
      for (const { Id: id, Labels: labels } of await this.#containers(cluster)) {
        const container = this.#docker.getContainer(id);
        const stats = await sendCommands(container, ['show stat'], signal);
        balancers.push({
          name: labels[LABEL.name] ?? '',
          region: labels[LABEL.region] ?? '',
          address: labels[LABEL.address] ?? null,
          settings: stats === null ? null : ((await readConfig(container, signal))?.settings ?? null),
          members: parseHealth(stats ?? ''),
        });
      }
      return balancers;
    });
  }

  put(cluster: ClusterTag, wanted: Wanted, _machines: readonly Machine[], signal: AbortSignal): Promise<void> {
    return attempt(`Failed to start load balancer ${wanted.name}`, async () => {
      const container = this.#docker.getContainer(nameOf(cluster, wanted));
      const running = await readConfig(container, signal);
      const before = await processOf(container, signal);
      if (running === null || before === null) await this.#create(cluster, wanted, signal);
      else {
        await writeConfig(container, { ...running, settings: wanted.settings }, signal);
        await container.kill({ signal: 'SIGUSR2' });
      }
      const started = async (): Promise<string | null> => {
        const now = await processOf(container, signal);
        return now === before ? null : now;
      };
      if ((await lookFor(started, STARTUP, signal)) === null)
        throw new BeltError('driver', `Timed out waiting for the haproxy of load balancer ${wanted.name} to start`, {
          hint: cmd`docker logs ${nameOf(cluster, wanted)}`,
        });
    });
  }

  addMembers(cluster: ClusterTag, key: BalancerKey, machines: readonly Machine[], signal: AbortSignal): Promise<void> {
    const added = machines.map(({ id, privateIpv4 }) => [id, privateIpv4 ?? ''] as const);
    return this.#change(cluster, key, signal, ({ settings, servers }, members) => ({
      servers: new Map([...servers, ...added]),
      commands: added.flatMap(([id, address]) => (members.has(id) ? [] : addCommands(id, address, settings))),
    }));
  }

  async removeMembers(
    cluster: ClusterTag,
    key: BalancerKey,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const container = this.#docker.getContainer(nameOf(cluster, key));
    await attempt(`Failed to change the members of load balancer ${key.name}`, async () => {
      await sendCommands(container, disableCommands(ids), signal);
      const isIdle = async () =>
        !hasSessions((await sendCommands(container, ['show stat'], signal)) ?? '', ids) || null;
      await lookFor(isIdle, { forMs: CONNECTION_DRAIN_S * 1000, everyMs: 200 }, signal);
    });
    return this.#change(cluster, key, signal, ({ servers }) => ({
      servers: new Map([...servers].filter(([id]) => !ids.includes(id))),
      commands: removeCommands(ids),
    }));
  }

  remove(cluster: ClusterTag, key: BalancerKey): Promise<void> {
    return attempt(`Failed to remove load balancer ${key.name}`, async () => {
      await this.#removeContainer(cluster, key);
      await removeEmptyNetworks(this.#docker, new Set([cluster.clusterId]));
    });
  }

  /** Changes the running process without a reload, which would forget the members' health, and the file for a restart. */
  #change(
    cluster: ClusterTag,
    key: BalancerKey,
    signal: AbortSignal,
    change: (
      config: HaproxyConfig,
      members: Balancer['members'],
    ) => Pick<HaproxyConfig, 'servers'> & { readonly commands: readonly string[] },
  ): Promise<void> {
    return attempt(`Failed to change the members of load balancer ${key.name}`, async () => {
      const container = this.#docker.getContainer(nameOf(cluster, key));
      const members = async () => parseHealth((await sendCommands(container, ['show stat'], signal)) ?? '');
      const config = await readConfig(container, signal);
      if (config === null)
        throw new BeltError('driver', `Load balancer ${key.name} is not running`, { hint: cmd`belt apply` });
      const { servers, commands } = change(config, await members());
      await writeConfig(container, { ...config, servers }, signal);
      if ((await sendCommands(container, commands, signal)) === null)
        throw new BeltError('driver', `The haproxy of load balancer ${key.name} stopped`, { hint: cmd`belt apply` });
    });
  }

  /** Replaces a stopped container, whose network may have been removed, and keeps its address. */
  async #create(cluster: ClusterTag, wanted: Wanted, signal: AbortSignal): Promise<void> {
    const image = await ensureHaproxyImage(this.#docker, this.#options, signal);
    const all = (await this.#containers(cluster)).map(({ Labels: labels }) => labels);
    const own = all.find((labels) => labels[LABEL.name] === wanted.name && labels[LABEL.region] === wanted.region);
    const network = await ensureNetwork(this.#docker, cluster, this.#options.subnet, own?.[LABEL.address]);
    const range = Array.from({ length: HOSTS.count }, (_, at) =>
      numberToAddress(network.subnet.base + HOSTS.first + at),
    );
    const address =
      range.find((one) => one === own?.[LABEL.address]) ??
      range.find((one) => !all.some((labels) => labels[LABEL.address] === one));
    if (address === undefined) throw new BeltError('driver_capacity', 'No address is free for another load balancer');
    await this.#removeContainer(cluster, wanted);
    const container = await this.#docker.createContainer({
      name: nameOf(cluster, wanted),
      Image: image,
      Cmd: ['/bin/sh', '-c', START],
      Env: [`FIRST_CONFIG=${renderConfig({ settings: wanted.settings, servers: new Map() })}`],
      Labels: {
        [LABEL.clusterId]: cluster.clusterId,
        [LABEL.name]: wanted.name,
        [LABEL.region]: wanted.region,
        [LABEL.address]: address,
      },
      HostConfig: { LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } } },
      NetworkingConfig: { EndpointsConfig: { [network.name]: { IPAMConfig: { IPv4Address: address } } } },
    });
    await container.start();
  }

  #containers({ clusterId }: ClusterTag): Promise<Docker.ContainerInfo[]> {
    return this.#docker.listContainers({ all: true, filters: { label: [`${LABEL.clusterId}=${clusterId}`] } });
  }

  async #removeContainer(cluster: ClusterTag, key: BalancerKey): Promise<void> {
    try {
      await this.#docker.getContainer(nameOf(cluster, key)).remove({ force: true });
    } catch (error) {
      if (!hasStatus(error, 404)) throw error;
    }
  }
}

async function readConfig(container: Docker.Container, signal: AbortSignal): Promise<HaproxyConfig | null> {
  return parseConfig((await runIn(container, `cat ${CONFIG_FILE}`, [], signal)) ?? '');
}

async function writeConfig(container: Docker.Container, config: HaproxyConfig, signal: AbortSignal): Promise<void> {
  if ((await runIn(container, WRITE, [renderConfig(config)], signal)) === null)
    throw new BeltError('driver', "Failed to write haproxy's configuration");
}

/** The ID of the process that serves, which changes with every reload. Null if none answers. */
async function processOf(container: Docker.Container, signal: AbortSignal): Promise<string | null> {
  return /^Pid: (\d+)/m.exec((await sendCommands(container, ['show info'], signal)) ?? '')?.[1] ?? null;
}

function attempt<T>(failure: string, act: () => Promise<T>): Promise<T> {
  return act().catch((error: unknown) => {
    throw asDriverError(error, failure);
  });
}

export const createLoadBalancers = (options: DockerOptions): LoadBalancers => new HaproxyBalancers(options);
