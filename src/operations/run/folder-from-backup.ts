/** A folder that was recreated from a backup knows no managers, but its cluster does have a swarm. */
import { existsSync } from 'node:fs';

import { BeltError, NO_SWARM } from '../../errors.ts';
import { RECOVER } from '../../hint.ts';
import { isSameMachine } from '../../machines/identity.ts';
import { compressNames } from '../../range/compress.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** Any other folder with a backup key has bootstrapped a machine or contacted a manager. */
function isFromBackup(ws: Workspace): boolean {
  const { files } = ws.cluster();
  const { managers, bootstrapped } = agentCacheIn(files.folder);
  return managers.length === 0 && bootstrapped.length === 0 && existsSync(files.backupKey);
}

/** Replaces the advice to form a swarm in such a folder. Returns null in any other. */
export async function explainFolderFromBackup(ws: Workspace): Promise<BeltError | null> {
  if (!isFromBackup(ws)) return null;

  const before = ws.cluster().state.machines;
  const { machines } = await refreshInventory(ws, 'listed', { managersAreDown: true });
  const newer = Object.values(machines).flatMap((one) => (isSameMachine(before[one.name], one) ? [] : one.name));
  if (newer.length === 0)
    return new BeltError('failed', "No manager answers on the backup's machines", { reason: NO_SWARM, hint: RECOVER });

  return new BeltError('failed', `The backup is older than ${compressNames(newer)}. belt has updated the folder.`, {
    reason: NO_SWARM,
    hint: { rerun: true, text: 'Rerun the command to use the new machines.' },
  });
}
