/** Decides which new server takes the place of each node in a backup. Pure. */
import { BeltError } from '../../errors.ts';
import { compareNames } from '../../range/compare-names.ts';
import { counted } from '../../range/counted.ts';
import { contains, parseCidr, requireCidr } from '../../net/cidr.ts';
import type { BackupNode } from '../../schemas/backup-state.ts';
import type { DataEntry } from '../volumes/copies.ts';
import { inheritAddresses } from './recreate-plan.ts';
import type { SavedSwarm } from './restore-machines.ts';
import { chooseMeshSubnet, meshAddressAt } from '../../net/mesh-subnet.ts';

interface Copy {
  readonly name: string;
  readonly node: string;
}

export interface Relocation<C extends Copy> {
  /** The nodes that continue, one for each server and in the same order. */
  readonly nodes: readonly BackupNode[];
  /** For each node without a server: the node that gets its labels and data. */
  readonly heirs: ReadonlyMap<string, string>;
  readonly copies: readonly C[];
  /** The copies whose new node already gets data with their name. */
  readonly omitted: readonly C[];
  readonly data: readonly DataEntry[];
}

/** A drained manager must run the tasks of the nodes that it replaces. Its own labels win. */
function withMerged(node: BackupNode, merged: readonly BackupNode[]): BackupNode {
  if (merged.length === 0) return node;
  return {
    ...node,
    availability: 'active',
    labels: Object.assign({}, ...merged.map(({ labels }) => labels), node.labels),
  };
}

/**
 * The servers replace the managers first, and then the workers, in the order of their names. The remaining nodes are
 * spread over the workers, or over the managers if no worker continues. Throws `usage` for more servers than nodes.
 */
export function relocate<C extends Copy>(
  saved: { readonly nodes: readonly BackupNode[]; readonly copies: readonly C[]; readonly data: readonly DataEntry[] },
  servers: number,
): Relocation<C> {
  if (servers > saved.nodes.length)
    throw new BeltError(
      'usage',
      `--onto names ${servers} servers, but the backup has ${counted(saved.nodes.length, 'node')}`,
      {
        hint: 'Add the others afterwards with belt swarm add.',
      },
    );

  const sorted = saved.nodes.toSorted((a, b) => compareNames(a.role, b.role) || compareNames(a.name, b.name));
  const kept = sorted.slice(0, servers);
  const workers = kept.filter(({ role }) => role === 'worker');
  const takers = workers.length > 0 ? workers : kept;
  const heirs = new Map(
    sorted.slice(servers).map(({ name }, at) => [name, (takers[at % takers.length] as BackupNode).name]),
  );
  const nodes = kept.map((node) =>
    withMerged(
      node,
      sorted.filter(({ name }) => heirs.get(name) === node.name),
    ),
  );

  const placeOf = ({ node }: { readonly node: string }): string => heirs.get(node) ?? node;
  const ownFirst = saved.copies.toSorted((a, b) => Number(heirs.has(a.node)) - Number(heirs.has(b.node)));
  const omitted = [...Map.groupBy(ownFirst, (copy) => `${placeOf(copy)} ${copy.name}`).values()].flatMap((same) =>
    same.slice(1),
  );
  const restored = saved.copies.filter((copy) => !omitted.includes(copy));

  // The record has one copy for each node. Retention keeps the last backups of the others.
  const data = saved.data.map((entry) => {
    const rank = ({ node }: { readonly node: string }): number =>
      Number(restored.some((one) => one.name === entry.name && one.node === node));
    const current = entry.copies.filter(({ state }) => state === 'current').toSorted((a, b) => rank(b) - rank(a));
    const staying = [...Map.groupBy(current, placeOf).values()].flatMap((same) => same.slice(0, 1));
    if (staying.length === 0) return entry;
    const ended = entry.copies.filter((copy) => !staying.includes(copy)).flatMap(({ backup }) => backup ?? []);
    return {
      ...entry,
      copies: staying.map((copy) => ({ ...copy, node: placeOf(copy) })),
      retained: [...ended, ...entry.retained],
    };
  });
  return { nodes, heirs, copies: restored.map((copy) => ({ ...copy, node: placeOf(copy) })), omitted, data };
}

/** Whether Docker's saved address stays valid on any server. During a migration, belt has a mesh that Docker may not use. */
export function isDockerInMesh({ agents: { mesh }, docker }: SavedSwarm): boolean {
  const address = parseCidr(docker?.facts.address ?? '');
  return mesh !== null && address !== null && contains(requireCidr(mesh.subnet), address);
}

/**
 * Rewrites the backup's network for new servers, which become `managers`. In the mesh, one of them gets Docker's saved
 * address. Otherwise Docker gets `address`, which is the first one's own, and the swarm has no mesh.
 */
export function relocateNetwork<B extends SavedSwarm>(
  saved: B,
  managers: readonly string[],
  address: string | null,
): B {
  const { docker } = saved;
  if (docker !== null && !isDockerInMesh(saved)) {
    const facts = { ...docker.facts, address: address ?? docker.facts.address };
    return { ...saved, agents: { ...saved.agents, mesh: null }, docker: { ...docker, facts } };
  }

  const moved = inheritAddresses(saved, managers);
  const { mesh } = moved.agents;
  const [first] = managers;
  if (mesh === null || docker === null || first === undefined) return moved;

  const owners = new Map(mesh.kept);
  const owner = owners.get(docker.facts.address);
  if (owner !== undefined && managers.includes(owner)) return moved;

  // Docker's state came from a temporary manager that belt's state already has as a worker, so the two swap addresses.
  for (const [own, name] of mesh.kept) {
    if (name === first && owner === undefined) owners.delete(own);
    if (name === first && owner !== undefined) owners.set(own, owner);
  }
  owners.set(docker.facts.address, first);
  return { ...moved, agents: { ...moved.agents, mesh: { ...mesh, kept: [...owners] } } };
}

/**
 * The mesh's subnet for servers with these addresses. A rerun must get the same one, although the servers have addresses in
 * it by then.
 */
function meshSubnetFor(clusterId: string, addresses: readonly string[]): string {
  const usual = chooseMeshSubnet(clusterId, []) as string;
  const others = addresses.filter((address) => !contains(requireCidr(usual), requireCidr(address)));
  if (chooseMeshSubnet(clusterId, others) === usual) return usual;
  // Docker allocates its overlay networks from the start of 10.0.0.0/8.
  return chooseMeshSubnet(clusterId, [usual, '10.0.0.0/16']) as string;
}

/** Rewrites the backup of a swarm without the mesh, so that the manager `first` restores it inside one. */
export function intoMesh<B extends SavedSwarm>(saved: B, first: string, serverAddresses: readonly string[]): B {
  const subnet = meshSubnetFor(saved.agents.clusterId, serverAddresses);
  const address = meshAddressAt(subnet, 1) as string;
  const docker = saved.docker && { ...saved.docker, facts: { ...saved.docker.facts, address } };
  return { ...saved, agents: { ...saved.agents, mesh: { subnet, kept: [[address, first]] } }, docker };
}
