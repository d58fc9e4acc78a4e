/** `belt backup rm`, for every format. */
import { BeltError, cmd } from '../../errors.ts';
import { isFileId } from '../../planning/backups/choose.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { isOnManager } from '../backup-store/backup-locations.ts';
import type { DestinationChoice } from '../backup-store/destination.ts';
import { listBackupsFor } from '../backup-store/list-backups.ts';
import {
  manifestOf,
  deleteBackupFile,
  deleteFileAct,
  fileAt,
  resolveLocation,
} from '../backup-store/volume-storage.ts';
import { type PruneResult, removeBackupsById } from './prune-backups.ts';
import type { FileStore } from '../../files/file-store.ts';

/** Throws `usage` for IDs of several formats, because each format has its own checks and confirmation. */
export function removeFromCatalog(
  ws: Workspace,
  choice: DestinationChoice,
  ids: readonly string[],
): Promise<PruneResult> {
  if (!ids.some(isFileId)) return removeBackupsById(ws, choice, ids);
  if (ids.every(isFileId)) return removeFiles(ws, choice, ids);
  throw new BeltError('usage', 'Remove state files and volume archives with a separate command');
}

async function removeFiles(ws: Workspace, choice: DestinationChoice, ids: readonly string[]): Promise<PruneResult> {
  const { files: all } = await listBackupsFor(ws, { ...choice, id: ids[0] ?? '', purpose: 'inspect' });
  const unknown = ids.find((id) => !all.some((one) => one.id === id));
  if (unknown !== undefined) throw new BeltError('usage', `Backup ${unknown} not found`, { hint: cmd`belt backup ls` });

  const files = all
    .filter(({ id }) => ids.includes(id))
    .flatMap((one) => [
      ...one.files,
      ...one.archives.flatMap(({ file, manifest = manifestOf(file) }) => [manifest, file]),
    ]);
  const onManager = files.find(isOnManager);
  if (onManager !== undefined) {
    const [manager = '', name] = onManager.split(':');
    const stored = `/var/lib/belt/backups/${ws.cluster().tag.clusterId}/${name}`;
    throw new BeltError('refused', `${name} is stored on ${manager}. Remove the file there.`, {
      hint: cmd`belt ssh ${manager} sudo rm ${stored}`,
    });
  }
  if (!ws.choice.allowDataLoss)
    throw new BeltError('refused', `Cannot tell whether ${listSome([...ids])} has the last backup of some data`, {
      hint: 'To remove it anyway, pass --allow-data-loss.',
    });

  const steps = stepOn('prune', [ws.clusterName], `remove backup ${ids.join(', ')}`);
  endDryRun(ws, steps);
  const located: (readonly [FileStore, string])[] = [];
  for (const file of files) located.push(await fileAt(ws, resolveLocation(ws, file)));
  const acts = located.map(([store, name]) => deleteFileAct(store, name));
  await ws.ask({ code: 'destroy', message: `Remove ${listSome(files)}?`, default: false }, acts);
  await propose(ws, steps);

  for (const [store, name] of located) await deleteBackupFile(ws, store, name);
  return { removed: ids, kept: all.map(({ id }) => id).filter((id) => !ids.includes(id)), warnings: [] };
}
