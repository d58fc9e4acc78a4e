/** Finds the services whose volumes a cluster restore takes from different backups. Pure. */
import type { ChosenData } from '../backups/choose-data.ts';
import { listSome } from '../volumes/messages.ts';
import type { CopyDecision } from './decide-data.ts';

const runOf = (backup: ChosenData): string => ('archive' in backup ? backup.archive.stamp : backup.version.id);

/** Each volume gets its newest backup, and a partial or interrupted run may have only some of a service's volumes. */
export function mixedBackupWarnings(decisions: readonly CopyDecision[]): string[] {
  const uses = decisions.flatMap(({ action, volume, node, services, copy: { backup, survivor } }) => {
    if (action !== 'restore' || backup === null || survivor !== null) return [];
    return services.map(({ name }) => ({ user: `${name} on ${node}`, volume, run: runOf(backup) }));
  });

  return [...Map.groupBy(uses, ({ user }) => user)]
    .filter(([, own]) => new Set(own.map(({ run }) => run)).size > 1)
    .map(([user, own]) => {
      const sources = listSome(own.map(({ volume, run }) => `${volume} from ${run}`));
      return `Service ${user} gets data from different backups, which may be inconsistent: ${sources}. To return to one moment, restore these volumes from one ID of belt backup ls.`;
    });
}
