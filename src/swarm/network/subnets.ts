/** Chooses subnets for the mesh and for overlay networks that overlap no existing network. */
import * as v from 'valibot';

import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { hostOf } from '../../net/addresses.ts';
import { formatCidr, overlaps, parseCidr } from '../../net/cidr.ts';
import { chooseMeshSubnet } from '../../net/mesh-subnet.ts';
import { choosePool } from '../../net/pools.ts';
import { DOCKER_BRIDGE } from '../../net/routes.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { Swarm } from '../client/swarm.ts';
import type { SwarmAccess } from '../client/access.ts';

/** The timeout for reading an agent's routes, in ms. Only the address of an unreachable agent is considered. */
const ROUTES_TIMEOUT_MS = 5_000;

/** The subnets with which the first manager creates the swarm. */
export interface Blocks {
  /** The address pools for overlay networks. Empty if Docker's default or the configured pools are suitable. */
  readonly pools: string[];
  /** The mesh subnet. Undefined without a mesh. */
  readonly mesh: string | undefined;
}

/** Chooses blocks that avoid all agents' routes. Throws `config` if none is free or a configured one overlaps. */
export async function chooseBlocks({
  swarm,
  cluster,
  signal,
  limit,
}: Pick<SwarmAccess, 'swarm' | 'cluster' | 'signal' | 'limit'>): Promise<Blocks> {
  const configured = cluster.docker?.pools;
  const reported = await queryRoutes({ swarm, signal, limit });
  for (const one of reported) if (one.ok) refuseOverlap(configured ?? [], one.name, one.value);
  const taken = reported.flatMap((one) => (one.ok ? one.value : []));
  const networks = (configured ?? []).map(blockOfPool);
  const mesh = cluster.mesh === true ? chooseMeshSubnet(cluster.id, [...taken, ...networks]) : undefined;
  const pool =
    configured === undefined ? choosePool([...taken, ...(mesh == null ? [] : [mesh])], swarm.privateAddresses()) : null;
  if (mesh === null || pool === undefined)
    throw new BeltError('config', 'No free address pool for the swarm: the machines have routes to all of 10.0.0.0/8', {
      hint: cmd`belt cluster update default_address_pool=192.168.0.0/16`,
    });
  return { pools: pool === null ? [] : [pool], mesh };
}

/** Like {@link chooseBlocks}, but chooses a mesh subnet for an existing swarm. */
export async function chooseMesh(access: Pick<SwarmAccess, 'swarm' | 'cluster' | 'signal' | 'limit'>): Promise<string> {
  const { swarm, cluster } = access;
  const reported = await queryRoutes(access);
  const { used, pools } = await readSwarmBlocks(swarm, undefined, null);
  const taken = [...reported.flatMap((one) => (one.ok ? one.value : [])), ...used.map(({ block }) => block)];
  // Docker's default pool is all of 10.0.0.0/8, from which it allocates the lowest subnets first.
  const mesh = chooseMeshSubnet(cluster.id, [...taken, ...pools]) ?? chooseMeshSubnet(cluster.id, taken);
  if (mesh !== null) return mesh;
  throw new BeltError('config', "No free subnet for the mesh: the machines' routes overlap every candidate", {
    hint: cmd`belt network --json`,
  });
}

/** Reads the routes of every machine with an agent. An unreachable machine has a failed outcome. */
function queryRoutes({ swarm, signal, limit }: Pick<SwarmAccess, 'swarm' | 'signal' | 'limit'>) {
  const options = { limit, signal, nameOf: (name: string) => name };
  return runAll(swarm.cache.bootstrapped, (name) => readUsedSubnets(swarm, name, LOCAL_INTERFACES.mesh), options);
}

/** Strips the subnet size from a pool such as `10.210.0.0/16 26`. */
const blockOfPool = (pool: string): string => pool.split(' ')[0] ?? '';

function refuseOverlap(pools: readonly string[], machine: string, routes: readonly string[]): void {
  for (const pool of pools.map(blockOfPool)) {
    const route = routes.find((one) => blocksOverlap(one, pool));
    if (route !== undefined)
      throw new BeltError('config', `default_address_pool ${pool} overlaps the route to ${route} on ${machine}`, {
        machine,
        hint: cmd`belt cluster update default_address_pool=`,
      });
  }
}

/** A subnet that the swarm has allocated, and its user. */
export interface UsedBlock {
  readonly block: string;
  readonly by: string;
}

/**
 * The swarm's internal subnets. With an overlapping host route, containers could only reach one of the two networks.
 */
export interface SwarmBlocks {
  readonly used: readonly UsedBlock[];
  /** The pools from which Docker allocates future overlay networks. */
  readonly pools: readonly string[];
  /** Routes that a manager has too. The swarm already tolerates these, so a joining machine may have them. */
  readonly managerRoutes: readonly string[];
}

const ApiNetworks = v.array(
  v.object({
    Name: v.string(),
    IPAM: v.object({ Config: v.nullish(v.array(v.object({ Subnet: v.optional(v.string(), '') })), []) }),
  }),
);
const ApiSwarm = v.object({ DefaultAddrPool: v.nullish(v.array(v.string()), []) });

/** The blocks used by the mesh (`subnet`, if any) and, if Docker on `manager` reports them, by Docker's networks. */
export async function readSwarmBlocks(
  swarm: Pick<Swarm, 'node' | 'engine'>,
  manager: string | undefined,
  subnet: string | null,
): Promise<SwarmBlocks> {
  const mesh = subnet === null ? [] : [{ block: subnet, by: "the cluster's mesh" }];
  try {
    const get = (path: string): Promise<unknown> => swarm.engine({ method: 'GET', path });
    const filters = encodeURIComponent(JSON.stringify({ scope: ['swarm'] }));
    const [networks, cluster, managerRoutes] = await Promise.all([
      get(`/networks?filters=${filters}`).then((listed) => v.parse(ApiNetworks, listed)),
      get('/swarm').then((inspected) => v.parse(ApiSwarm, inspected)),
      manager === undefined ? [] : readUsedSubnets(swarm, manager, LOCAL_INTERFACES.docker),
    ]);
    const overlays = networks.flatMap(({ Name, IPAM }) =>
      (IPAM.Config ?? []).map(({ Subnet }) => ({ block: Subnet, by: `the overlay network ${Name}` })),
    );
    return { used: [...mesh, ...overlays], pools: cluster.DefaultAddrPool ?? [], managerRoutes };
  } catch (error) {
    if (!isBeltError(error) && !v.isValiError(error)) throw error;
    return { used: mesh, pools: [], managerRoutes: [] };
  }
}

/**
 * Before a join, checks a machine's routes against the swarm's blocks, and its engine's networks against the managers'
 * addresses. Throws `refused` for a conflict now, and returns warnings about possible later ones.
 */
export async function checkRoutes(
  swarm: Pick<Swarm, 'node'>,
  name: string,
  { used, pools, managerRoutes }: SwarmBlocks,
  managers: readonly string[] = [],
): Promise<string[]> {
  if (used.length + pools.length === 0) return [];
  const reported = await networkOf(swarm, name);
  refuseShadowedManager(name, reported, managers);
  const routes = usedSubnets(reported, LOCAL_INTERFACES.docker).filter((route) => !managerRoutes.includes(route));
  const overlappingRoute = (block: string): string | undefined => routes.find((route) => blocksOverlap(route, block));
  for (const { block, by } of used) {
    const route = overlappingRoute(block);
    if (route === undefined) continue;
    const [conflict, fix, commands] =
      route === TAILSCALE_RANGE
        ? [`runs Tailscale, which drops other traffic from ${route}. That range`, 'Stop Tailscale', []]
        : [`has a route to ${route}, which`, 'Remove the route', [cmd`belt exec ${name} -- ip route`]];
    throw new BeltError('refused', `${name} ${conflict} overlaps ${by} (${block})`, {
      machine: name,
      hint: { commands, text: `${fix} on ${name}, or leave the machine out.` },
    });
  }
  return pools.flatMap((pool) => {
    const route = overlappingRoute(pool);
    return route === undefined
      ? []
      : `${name} has a route to ${route}, which overlaps the address pool for new overlay networks (${pool}). Choose their subnets with belt docker network create --subnet.`;
  });
}

/** Throws `refused` if a local Docker bridge would capture the machine's traffic to a manager. */
function refuseShadowedManager(name: string, reported: CallResult<'node.network'>, managers: readonly string[]): void {
  for (const bridge of reported.interfaces.filter((one) => DOCKER_BRIDGE.test(one.name))) {
    const manager = managers.map(hostOf).find((host) => blocksOverlap(host, blockOf(bridge)));
    if (manager !== undefined)
      throw new BeltError(
        'refused',
        `${name} cannot reach the manager at ${manager}, because its Docker network ${bridge.name} uses ${blockOf(bridge)}`,
        {
          machine: name,
          hint: {
            commands: [cmd`belt bootstrap --restart-engine ${name}`],
            text: 'Set bip and default-address-pools in engine_config, then restart the engine.',
          },
        },
      );
  }
}

function blocksOverlap(a: string, b: string): boolean {
  const [one, other] = [parseCidr(a), parseCidr(b)];
  return one !== null && other !== null && overlaps(one, other);
}

/** Interfaces that lead to nothing outside their machine. */
const LOCAL_INTERFACES = { mesh: /^belt0$/, docker: new RegExp(`${DOCKER_BRIDGE.source}|^(belt0$|veth)`) } as const;
/** Tailscale's range. Its host firewall rules drop traffic from this range on every other interface. */
const TAILSCALE_RANGE = '100.64.0.0/10';

/** Returns the subnets in which a machine has routes or addresses, except those of the interfaces that match `own`. */
async function readUsedSubnets(swarm: Pick<Swarm, 'node'>, name: string, own: RegExp): Promise<string[]> {
  return usedSubnets(await networkOf(swarm, name), own);
}

const networkOf = (swarm: Pick<Swarm, 'node'>, name: string): Promise<CallResult<'node.network'>> =>
  swarm.node(name, 'node.network', {}, { timeoutMs: ROUTES_TIMEOUT_MS });

function usedSubnets({ interfaces, routes }: CallResult<'node.network'>, own: RegExp): string[] {
  const inner = new Set(interfaces.filter((one) => own.test(one.name)).map(blockOf));
  const inShared = interfaces
    .filter((one) => !own.test(one.name) && one.address.startsWith('100.'))
    .map((one) => (one.name.startsWith('tailscale') ? TAILSCALE_RANGE : blockOf(one)));
  return [...routes.filter((route) => !inner.has(route)), ...inShared];
}

const blockOf = ({ address, prefix }: { readonly address: string; readonly prefix: number }): string => {
  const block = parseCidr(`${address}/${prefix}`);
  return block === null ? address : formatCidr(block);
};
