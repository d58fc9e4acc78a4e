import type { Backup } from '../../schemas/backup-state.ts';
import type { Swarm } from '../client/swarm.ts';
import type { SwarmAccess } from '../client/access.ts';
import { applySettings } from '../nodes/apply-settings.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { isPinLabel } from '../../planning/volumes/pin-label.ts';
import { defectOf, withoutDefect } from '../../planning/recovery/defects.ts';

/**
 * The pin labels of data that has got another node since an earlier run of the restore. Setting one on its former node
 * would count as choosing that node's empty volume.
 */
async function movedPins(swarm: Swarm, backup: Backup): Promise<Set<string>> {
  const saved = new Map(backup.nodes.map(({ name, labels }) => [name, labels]));
  if (!backup.nodes.some(({ labels }) => Object.keys(labels).some(isPinLabel))) return new Set();

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return new Set(
    nodes.flatMap(({ name, labels }) =>
      Object.keys(labels).filter((key) => isPinLabel(key) && saved.get(name)?.[key] === undefined),
    ),
  );
}

/** Gives new nodes the labels and availability that the backup has for their names. */
export async function restoreNodeSettings(
  access: SwarmAccess,
  backup: Backup,
  names: readonly string[],
): Promise<void> {
  const moved = await movedPins(access.swarm, backup);
  const byName = new Map(backup.nodes.map((node) => [node.name, node]));
  const settings = names.map((name) => {
    const { labels: saved = {}, availability = 'active' } = byName.get(name) ?? {};
    const labels = Object.fromEntries(Object.entries(saved).filter(([key]) => !moved.has(key)));
    return [name, { labels, availability }] as const;
  });
  throwFailure(await applySettings(access, settings));
}

/**
 * Restores the first manager's availability. Call it once the others have become Docker managers. Any earlier, it would
 * receive the tasks of all lost nodes. A manager with a defect stays drained.
 */
export async function activateFirstManager(swarm: Swarm, backup: Backup, first: string): Promise<void> {
  const row = (await swarm.cluster('cluster.nodes', {})).nodes.find(({ name }) => name === first);
  if (row !== undefined && defectOf(row) !== null) return;

  const saved = backup.nodes.find(({ name }) => name === first);
  const availability = saved === undefined ? 'active' : withoutDefect(saved).availability;
  await swarm.cluster('nodes.availability', { node: first, availability });
}
