/**
 * Predicts whether Docker would schedule a task on a node. Implements swarmkit's filters (manager/scheduler/filter.go,
 * manager/constraint/constraint.go), except those for plugins and generic resources. Pure.
 */
import { contains, parseCidr } from '../../net/cidr.ts';
import { activeTasks, type Resources, type Service, type Workload, type DockerNode } from './workload.ts';

/** Returns why a task of `service` cannot run on `node` next to `others`, or null if it can. */
export function unschedulableReason(service: Service, node: DockerNode, others: readonly Service[]): string | null {
  if (!node.ready) return 'down';
  if (node.availability !== 'active') return `not available for new tasks (${node.availability})`;
  const unmet = service.constraints.find((constraint) => !satisfiesConstraint(node, constraint));
  if (unmet !== undefined) return `constraint ${unmet} not satisfied`;
  if (service.platforms.length > 0 && !service.platforms.some((platform) => supportsPlatform(node, platform)))
    return `unsupported platform ${node.os}/${node.arch}`;
  const port = service.hostPorts.find((wanted) => others.some(({ hostPorts }) => hostPorts.includes(wanted)));
  if (port !== undefined) return `host port ${port} in use`;
  if (service.perNode > 0 && others.filter(({ id }) => id === service.id).length >= service.perNode)
    return `max replicas per node (${service.perNode}) reached`;
  return missingResource(service.reserves, node.resources, others);
}

function missingResource(wanted: Resources, { cpus, memory }: Resources, others: readonly Service[]): string | null {
  const sum = (of: (reserves: Resources) => number): number =>
    others.reduce((total, { reserves }) => total + of(reserves), 0);
  if (wanted.cpus > 0 && sum((one) => one.cpus) + wanted.cpus > cpus) return 'insufficient CPU';
  if (wanted.memory > 0 && sum((one) => one.memory) + wanted.memory > memory) return 'insufficient memory';
  return null;
}

const ARCHITECTURES: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };
const normalizeArch = (arch: string): string => ARCHITECTURES[arch] ?? arch;

/** An empty platform field matches anything. */
function supportsPlatform(node: DockerNode, { os, arch }: { readonly os: string; readonly arch: string }): boolean {
  return (os === '' || os === node.os) && (arch === '' || normalizeArch(arch) === normalizeArch(node.arch));
}

/** Whether the node satisfies a constraint such as `node.labels.disk==ssd`. An unknown key never matches. */
export function satisfiesConstraint(node: DockerNode, constraint: string): boolean {
  const [, key = '', operator, value = ''] = /^\s*([^=!]+?)\s*(==|!=)\s*(.*?)\s*$/.exec(constraint) ?? [];
  const actual = readValue(node, key);
  if (operator === undefined || actual === null) return false;
  const same = key.toLowerCase() === 'node.ip' ? isWithin(actual, value) : actual.toLowerCase() === value.toLowerCase();
  return same === (operator === '==');
}

/** `node.ip` accepts an address or a CIDR block. */
function isWithin(address: string, block: string): boolean {
  const [one, all] = [parseCidr(address), parseCidr(block)];
  return one !== null && all !== null && contains(all, one);
}

/** Returns the node's value for a constraint key: empty for a missing label, null for an unknown key. */
function readValue(node: DockerNode, key: string): string | null {
  const [prefix = '', labels] =
    [['node.labels.', node.labels] as const, ['engine.labels.', node.engineLabels] as const].find(
      ([start]) => key.toLowerCase().startsWith(start) && key.length > start.length,
    ) ?? [];
  // Label names are case-sensitive.
  if (labels !== undefined) return labels[key.slice(prefix.length)] ?? '';
  const known: Readonly<Record<string, string>> = {
    'node.id': node.id,
    'node.hostname': node.hostname,
    'node.ip': node.address,
    'node.role': node.role,
    'node.platform.os': node.os,
    'node.platform.arch': node.arch,
  };
  return known[key.toLowerCase()] ?? null;
}

export interface Capacity {
  /** How many of the wanted tasks fit. */
  readonly fits: number;
  /** Why the rest do not fit, such as `2 nodes: insufficient memory`. Empty if all fit. */
  readonly why: string;
}

/** Computes how many of `more` additional tasks of `service` fit next to the current tasks. */
export function capacityFor(service: Service, more: number, { nodes, services, tasks }: Workload): Capacity {
  const byId = new Map(services.map((one) => [one.id, one]));
  const active = [...activeTasks(tasks).values()].flat();
  const on = new Map(
    nodes.map(({ id }) => [
      id,
      active.filter(({ node }) => node === id).flatMap((task) => byId.get(task.service) ?? []),
    ]),
  );
  const others = (node: DockerNode): Service[] => on.get(node.id) ?? [];
  for (let fits = 0; fits < more; fits += 1) {
    const free = nodes.find((node) => unschedulableReason(service, node, others(node)) === null);
    if (free === undefined) {
      const reasons = Map.groupBy(nodes, (node) => unschedulableReason(service, node, others(node)) ?? '');
      const why = [...reasons].map(
        ([reason, group]) => `${group.length} ${group.length === 1 ? 'node' : 'nodes'}: ${reason}`,
      );
      return { fits, why: why.join('; ') };
    }
    others(free).push(service);
  }
  return { fits: more, why: '' };
}
