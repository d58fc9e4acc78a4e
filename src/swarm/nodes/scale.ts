/**
 * What large swarms ask of their managers, as runs of thousands of nodes found: no work of their own, and processors
 * enough. Decisions here are pure.
 */
import { compressNames } from '../../range/compress.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SwarmAccess } from '../client/access.ts';
import type { Swarm } from '../client/swarm.ts';

/** With more workers than this the managers do no work. */
const DRAIN_ABOVE = 100;
/**
 * Processors a manager should have from so many nodes on (more than `above`): 8 served a thousand, beyond two thousand
 * it took 16.
 */
const PROCESSORS = [
  { above: 2000, cpus: 16 },
  { above: DRAIN_ABOVE, cpus: 8 },
] as const;

/**
 * Whether managers are to be drained: as said, else when the workers grow past {@link DRAIN_ABOVE}, so that who makes
 * them active again keeps that.
 */
export function drainsManagers(said: boolean | undefined, before: number, after: number): boolean {
  return said ?? (before <= DRAIN_ABOVE && after > DRAIN_ABOVE);
}

/** Nodes up to which Docker's swarms are known to be stable in practice. */
const STABLE_MAX = 1000;

/** What is told once, when a swarm grows past what is known to be stable; null where it does not. */
export function growthNote(before: number, after: number): string | null {
  if (before > STABLE_MAX || after <= STABLE_MAX) return null;
  return `This swarm will have ${after} nodes, but Docker Swarm is only known to be stable up to 500 to ${STABLE_MAX} nodes. Test manager failures before you depend on it, or split it into two swarms.`;
}

/**
 * What is said before machines are made of which some may manage `nodes` nodes; null where the largest of all has
 * processors enough. `cpus`: of each machine of the cluster, as far as known.
 */
export function smallestManager(nodes: number, cpus: readonly number[]): string | null {
  const wanted = PROCESSORS.find(({ above }) => nodes > above)?.cpus ?? 0;
  const most = Math.max(0, ...cpus);
  if (most === 0 || most >= wanted) return null;
  return `Managers of ${nodes} nodes should have ${wanted} vCPUs, but the largest machine in this cluster has ${most}. Run belt sizes to list larger sizes.`;
}

/** Managers with fewer processors than a swarm of `nodes` asks for, in a sentence; none where all have enough. */
export function processorWarnings(
  nodes: number,
  managers: readonly { readonly name: string; readonly cpus: number }[],
): string[] {
  const wanted = PROCESSORS.find(({ above }) => nodes > above)?.cpus ?? 0;
  const small = managers.filter(({ cpus }) => cpus < wanted);
  if (small.length === 0) return [];
  const least = Math.min(...small.map(({ cpus }) => cpus));
  return [
    `${compressNames(small.map(({ name }) => name))}: managers of ${nodes} nodes should have ${wanted} vCPUs, but ${small.length === 1 ? 'this one has' : 'the smallest of these has'} ${least}`,
  ];
}

/** Whether these machines have engines, so that there is work to keep managers from. */
export function hasEngines({ engineOf }: Pick<SwarmAccess, 'engineOf'>, machines: readonly Machine[]): boolean {
  return machines.some((machine) => engineOf(machine).kind === 'docker');
}

/** Drains those of `names` that manage and are not drained; the names of those it changed. */
export async function drainManagers(swarm: Swarm, names: readonly string[]): Promise<string[]> {
  const changed: string[] = [];
  for (const { name: node } of (await swarm.survey()).voters) {
    if (!names.includes(node)) continue;
    if ((await swarm.cluster('nodes.availability', { node, availability: 'drain' })).changed) changed.push(node);
  }
  return changed;
}

/** Warnings about the managers there are, for a swarm of `nodes`. Managers that do not answer are not judged. */
export async function judgeManagers(swarm: Swarm, nodes: number, signal: AbortSignal): Promise<string[]> {
  if (nodes <= DRAIN_ABOVE) return [];
  const { reachable } = await swarm.survey();
  const facts = await runAll(reachable, (name) => swarm.node(name, 'node.facts', {}, { timeoutMs: 5_000 }), {
    limit: 10,
    signal,
    nameOf: (name) => name,
  });
  return processorWarnings(
    nodes,
    facts.flatMap((outcome) => (outcome.ok ? [{ name: outcome.name, cpus: outcome.value.cpus }] : [])),
  );
}
