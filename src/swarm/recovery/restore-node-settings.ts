import type { Backup } from '../../schemas/backup-state.ts';
import type { Swarm } from '../client/swarm.ts';

/** Gives new nodes the labels and availability that the backup has for their names. */
export async function restoreNodeSettings(swarm: Swarm, backup: Backup, names: readonly string[]): Promise<void> {
  for (const { name: node, labels, availability } of backup.nodes) {
    if (!names.includes(node)) continue;
    if (Object.keys(labels).length > 0) await swarm.cluster('nodes.label', { node, set: labels });
    if (availability !== 'active') await swarm.cluster('nodes.availability', { node, availability });
  }
}

/**
 * Restores the first manager's availability. Call it once the others have become Docker managers. Any earlier, it would
 * receive the tasks of all lost nodes.
 */
export async function activateFirstManager(swarm: Swarm, backup: Backup, first: string): Promise<void> {
  const availability = backup.nodes.find(({ name }) => name === first)?.availability ?? 'active';
  await swarm.cluster('nodes.availability', { node: first, availability });
}
