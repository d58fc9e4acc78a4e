/** Permanently lost managers, and the choice of their successors. They stay pending until they are replaced. */
import { isBeltError } from '../../errors.ts';
import { unpackBackup } from '../../swarm-agent/protocol/backup.ts';
import type { Candidate } from '../../planning/topology/placement.ts';
import type { Swarm } from '../client/swarm.ts';
import type { RecordClient } from './cluster-record.ts';
import { withoutPins } from '../../planning/volumes/pin-label.ts';
import { type LostNode, type PendingNodes, readPendingNodes, updatePendingNodes } from './pending-nodes.ts';

export type LostManager = Omit<LostNode, 'cause'> & { readonly name: string };

const BACKUP_TIMEOUT_MS = 30_000;
/** The ways in which a call fails when the cluster has no working leader. */
const NO_LEADER = ['no_quorum', 'timeout', 'unreachable'] as const;

const lostAmong = (nodes: PendingNodes): LostManager[] =>
  [...nodes].flatMap(([name, node]) => (node.cause === 'lost' ? { ...node, name } : []));

/**
 * Reads the lost managers. A rebuild is planned without quorum, so the list is empty if no leader answers.
 * Any other failure rejects.
 */
export async function readLostManagers(swarm: RecordClient): Promise<{ readonly lost: readonly LostManager[] }> {
  const pending = await readPendingNodes(swarm).catch((error: unknown) => {
    if (NO_LEADER.some((code) => isBeltError(error, code))) return null;
    throw error;
  });
  return { lost: lostAmong(pending ?? new Map()) };
}

/** Returns the local state of manager `by`. Works without quorum. */
export async function recordedState(swarm: Pick<Swarm, 'node'>, by: string): ReturnType<typeof unpackBackup> {
  return unpackBackup((await swarm.node(by, 'node.backup', {}, { timeoutMs: BACKUP_TIMEOUT_MS })).backup);
}

/** Returns all managers, running or not, in the local state of manager `by`. Works without quorum. */
export async function recordedManagers(
  swarm: Pick<Swarm, 'node'>,
  by: string,
): Promise<(LostManager & { readonly id: string })[]> {
  const { nodes } = await recordedState(swarm, by);
  return nodes.flatMap(({ id, name, role, driver, region, datacenter, size, privateIpv4, labels, availability }) =>
    role === 'manager'
      ? [{ id, name, role, driver, region, datacenter, size, privateIpv4, labels: withoutPins(labels), availability }]
      : [],
  );
}

/** Records what the managers were, before the swarm forgets them. Requires quorum. */
export async function noteLostManagers(swarm: RecordClient, managers: readonly LostManager[]): Promise<void> {
  await updatePendingNodes(swarm, (nodes) => {
    for (const { name, role, driver, region, datacenter, size, privateIpv4, labels, availability } of managers)
      nodes.set(name, { cause: 'lost', role, driver, region, datacenter, size, privateIpv4, labels, availability });
  });
}

/** Lets `successors` take the places of lost managers, and returns the names that are still open. Requires quorum. */
export async function replaceLostManagers(swarm: RecordClient, successors: readonly Candidate[]): Promise<string[]> {
  const pending = await updatePendingNodes(swarm, (nodes) => {
    const lost = lostAmong(nodes);
    const open = stillLost(lost, successors);
    for (const one of lost) if (!open.includes(one)) nodes.delete(one.name);
  });
  return lostAmong(pending).map(({ name }) => name);
}

/** Returns the managers that are not replaced yet. A successor replaces one by name, else by datacenter. */
export function stillLost<L extends Pick<LostManager, 'name' | 'datacenter'>>(
  lost: readonly L[],
  successors: readonly Candidate[],
): L[] {
  const left = lost.filter(({ name }) => !successors.some((successor) => successor.name === name));
  for (const successor of successors) {
    if (lost.some(({ name }) => name === successor.name)) continue;
    const sameDatacenter = left.findIndex(({ datacenter }) => datacenter === successor.datacenter);
    left.splice(Math.max(0, sameDatacenter), 1);
  }
  return left;
}

export interface SuccessorInput<C extends Candidate> {
  /** Machines that can become managers. */
  readonly spares: readonly C[];
  /** The surviving managers. */
  readonly survivors: readonly Candidate[];
  readonly lost: readonly Candidate[];
}

/**
 * Chooses replacements for lost managers: in the same datacenter, else in the one with the fewest managers, which keeps
 * the topology. Takes all spares if there are no more than needed. A rerun finds its earlier choice and adds none.
 */
export function selectSuccessors<C extends Candidate>({ spares, survivors, lost }: SuccessorInput<C>): C[] {
  const names = new Set(survivors.map(({ name }) => name));
  const already = spares.filter(({ name }) => names.has(name));
  const free = spares.filter(({ name }) => !names.has(name));
  const isRepeat = lost.length === 0 && already.length > 0;
  if (free.length <= lost.length || (lost.length === 0 && !isRepeat)) return [...spares];
  const taken: C[] = [];
  const take = (datacenter: string | undefined): boolean => {
    const at = free.findIndex((one) => one.datacenter === datacenter);
    if (at >= 0) taken.push(...free.splice(at, 1));
    return at >= 0;
  };
  const open = lost.filter(({ datacenter }) => !take(datacenter)).length;
  const managersIn = (datacenter: string): number =>
    [...survivors, ...taken].filter((one) => one.datacenter === datacenter).length;
  for (let left = open; left > 0; left -= 1)
    take(free.toSorted((a, b) => managersIn(a.datacenter) - managersIn(b.datacenter))[0]?.datacenter);
  return spares.filter((one) => already.includes(one) || taken.includes(one));
}
