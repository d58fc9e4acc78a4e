/** The last phase of a restore: restores node labels and availability, and reactivates the first manager. */
import { lookFor } from '../../concurrency/poll.ts';
import { failureIn } from '../../errors.ts';
import type { Report } from '../../machines/progress.ts';
import type { Backup } from '../../swarm-agent/protocol/backup.ts';
import { dockerManagers } from './backup-source.ts';
import type { SwarmAccess } from '../client/operations.ts';
import type { Swarm } from '../client/swarm.ts';

/** How long to wait for the new managers to become Docker managers, and the poll interval. */
const MANAGED = { forMs: 120_000, everyMs: 500 } as const;

/** Gives new nodes the labels and availability that the backup has for their names. */
export async function restoreNodeSettings(swarm: Swarm, backup: Backup, names: readonly string[]): Promise<void> {
  for (const { name: node, labels, availability } of backup.nodes) {
    if (!names.includes(node)) continue;
    if (Object.keys(labels).length > 0) await swarm.cluster('nodes.label', { node, set: labels });
    if (availability !== 'active') await swarm.cluster('nodes.availability', { node, availability });
  }
}

/**
 * Restores the first manager's availability once the others have become Docker managers. Any earlier, it would receive
 * the tasks of all lost nodes. Returns warnings about managers that are not ready.
 */
export async function activateFirstManager(
  { swarm, signal }: SwarmAccess,
  backup: Backup,
  first: string,
  joined: readonly string[],
  report: Report,
): Promise<string[]> {
  report({ note: 'waiting for Docker managers' });
  let missing = joined;
  const poll = async () => {
    missing = await notManaging(swarm, joined);
    return missing.length === 0 ? missing : null;
  };
  await lookFor(poll, MANAGED, signal);
  const before = backup.nodes.find(({ name }) => name === first)?.availability ?? 'active';
  await swarm.cluster('nodes.availability', { node: first, availability: before });
  return missing.map((name) => `${name} is not a Docker manager yet. Run belt swarm status to see why.`);
}

/** Returns the managers among `names` that Docker does not list as reachable managers. */
async function notManaging(swarm: Swarm, names: readonly string[]): Promise<string[]> {
  swarm.forgetSurvey();
  try {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const byDocker = new Map(nodes.flatMap(({ dockerId, name }) => (dockerId === null ? [] : [[dockerId, name]])));
    const list = dockerManagers(await swarm.engine({ method: 'GET', path: '/nodes' }), byDocker);
    const there = new Set(list.flatMap(({ machine, reachable }) => (reachable ? [machine] : [])));
    return nodes
      .filter(({ name, role }) => role === 'manager' && names.includes(name) && !there.has(name))
      .map(({ name }) => name);
  } catch (error) {
    // The list is unavailable during a leader election.
    failureIn(error);
    return [...names];
  }
}
