/** The phase that puts the copies of one volume or bind mount in place. A failure affects only its own copy. */
import { eachOf } from '../../../../concurrency/fan-out.ts';
import { BeltError, failureIn } from '../../../../errors.ts';
import { type CopyDecision, copyKey } from '../../../../planning/recovery/decide-data.ts';
import { pinLabel } from '../../../../planning/volumes/pin-label.ts';
import { activateData, holdsData, nameForReplaced } from '../../../../swarm/backups/node-data.ts';
import { notePlacement } from '../../../../swarm/records/restores.ts';
import type { VolumeAccess } from '../../../volumes/volume-access.ts';
import type { CopyProgress, DataStage } from '../context.ts';
import { type DataSource, noVolumeBackup } from '../../data/restore-copy.ts';
import { restoreDisk } from '../../data/restore-disks.ts';
import { openCopy } from '../source.ts';

/** Ends the copy with its error. Its services stay stopped. */
export function failCopy(copy: CopyProgress, error: unknown): void {
  const { volume, node, services } = copy.decision;
  const stopped = services.filter(({ mode }) => mode !== 'job').map(({ name }) => name);
  copy.outcome = { volume, node, status: 'failed', takenAt: null, error: failureIn(error).message, stopped };
  copy.ended.resolve();
}

export async function placeVolume(stage: DataStage, volume: string, signal: AbortSignal): Promise<void> {
  const { ws, data, observed, report } = stage;
  const access = stage.volumes(signal);

  const place = async ({ decision }: CopyProgress): Promise<CopyProgress['placed']> => {
    const { node, copy, action } = decision;
    if (action === 'keep' || copy === undefined) return { node, backup: null };
    if (!copy.isOnDisk) return { node, backup: await data.transfer(node, () => unpack(stage, access, decision)) };

    const source = { volume, node, open: () => openCopy(ws, stage, copy) };
    return data.diskSlot(() => restoreDisk(ws, access, { source, disks: observed.disks, report }));
  };

  await eachOf(data.byVolume.get(volume) ?? [], async (copy) => {
    try {
      copy.placed = await place(copy);
    } catch (error) {
      failCopy(copy, error);
    }
  });
}

/** Returns the restored backup, or null if the node has gained data since the decision. */
async function unpack(stage: DataStage, access: VolumeAccess, decision: CopyDecision): Promise<DataSource | null> {
  const { ws, data, transfers, report } = stage;
  const { volume, node: name, other, copy, replaces } = decision;
  access.signal.throwIfAborted();
  if (other !== undefined)
    throw new BeltError(
      'refused',
      `${other} has data in this volume that may be newer. To use it, run belt swarm label ${other} ${pinLabel(volume)}=true, and then belt volume move ${volume} ${other}`,
    );

  await using node = await access.open(name);
  const backup = await openCopy(ws, stage, copy);
  const isIncluded = copy?.within.some((path) => data.filled.has(copyKey({ volume: path, node: name })));
  if (backup !== undefined && isIncluded && (await holdsData(node, volume))) return backup;
  if (!replaces && (await holdsData(node, backup?.source ?? volume))) return null;
  if (backup === undefined) throw noVolumeBackup(volume);

  if (!(await transfers.take(decision))) await backup.stage(node, report);
  const keepAs = replaces ? await nameForReplaced(node, backup.source, ws.ports.now()) : '';
  await notePlacement(access.swarm, decision, backup.savedAt);
  await activateData(node, backup, keepAs);
  data.filled.add(copyKey(decision));

  if (replaces && (await holdsData(node, keepAs)))
    ws.tell(
      'volume_backup',
      `A task wrote to ${volume} on ${name} before it was restored. Its files are in ${keepAs}.`,
    );
  return backup;
}
