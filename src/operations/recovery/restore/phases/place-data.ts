/** The phase that puts the copies of one volume or bind mount in place. A failure affects only its own copy. */
import { eachOf } from '../../../../concurrency/fan-out.ts';
import { BeltError, cmd, failureIn } from '../../../../errors.ts';
import { type CopyDecision, copyKey } from '../../../../planning/recovery/decide-data.ts';
import { describeData } from '../../../../planning/volumes/copies.ts';
import { labelCommand } from '../../../../planning/volumes/rules.ts';
import { formatCommand } from '../../../../hint.ts';
import { compressNames } from '../../../../range/compress.ts';
import { activateData, holdsData, nameForReplaced, setAsideData } from '../../../../swarm/backups/node-data.ts';
import { notePlacement } from '../../../../swarm/records/restores.ts';
import type { VolumeAccess } from '../../../volumes/volume-access.ts';
import type { CopyProgress, DataStage } from '../context.ts';
import { type DataSource, noVolumeBackup } from '../../../backup/data/restore-copy.ts';
import { restoreDisk } from '../../../backup/data/restore-disks.ts';
import { copyFromReturned, formerMachineOf } from './returned-data.ts';
import { openCopy } from '../source.ts';
import { consistencyByLabels } from '../../../../planning/volumes/backups.ts';
import { decideUse } from '../../../../planning/volumes/consistency.ts';
import { loadContext, usableSource } from '../../../backup/data/load-dump.ts';
import { untilAborted } from '../../../../concurrency/clock.ts';
import { overwriteVolume } from '../../../../planning/steps/grants.ts';

/** Ends the copy with its error. Its services stay stopped. */
export function failCopy(copy: CopyProgress, error: unknown): void {
  const { volume, node, services } = copy.decision;
  const stopped = services.filter(({ mode }) => mode !== 'job').map(({ name }) => name);
  copy.outcome = { volume, node, status: 'failed', takenAt: null, error: failureIn(error).message, stopped };
  copy.ended.resolve();
}

export async function placeVolume(stage: DataStage, volume: string, signal: AbortSignal): Promise<void> {
  const { ws, plan, data, observed, report } = stage;
  const access = stage.volumes(signal);

  const place = async ({ decision }: CopyProgress): Promise<CopyProgress['placed']> => {
    const { node, copy, action } = decision;
    const source = { volume, node, open: async () => (await openUsable(stage, access, decision))?.backup };
    const restore = { source, disks: observed.disks, savedAt: plan.witnesses.savedAt, report };
    const onDisk =
      copy.isOnDisk && action !== 'keep' ? await data.diskSlot(() => restoreDisk(ws, access, restore)) : null;
    if (onDisk === null && action === 'choose') throw choiceRequired(decision);

    warnOfUnusedCopies(stage, decision);
    if (onDisk !== null) return onDisk;
    const staysEmpty = copy.wasEmpty && formerMachineOf(stage, decision) === undefined;
    if (action !== 'restore' || staysEmpty) return { node, backup: null };
    return { node, backup: await data.transfer(node, () => unpack(stage, access, decision)) };
  };

  await eachOf(data.byVolume.get(volume) ?? [], async (copy) => {
    try {
      copy.placed = await place(copy);
    } catch (error) {
      failCopy(copy, error);
    }
  });
}

/** The restored services have the labels of the backup, so they decide about a copy that records no consistency. */
async function openUsable(
  stage: DataStage,
  { swarm, signal }: VolumeAccess,
  { volume: name, copy, services }: CopyDecision,
): Promise<{ readonly backup: DataSource; readonly usesFiles: boolean } | undefined> {
  const { ws, data } = stage;
  const saved = await openCopy(ws, stage, copy);
  if (saved === undefined) return undefined;

  const consistency = saved.consistency ?? consistencyByLabels(services);
  const use = decideUse({ name, consistency, services, accepts: ws.choice.acceptUnpaused ? 'fallback' : 'never' });
  if (use.action === 'load') await untilAborted(data.canRunTasks.promise, signal);

  const context = loadContext(ws.with({}, { signal }), swarm);
  return { backup: usableSource(context, name, saved, use), usesFiles: use.action === 'files' };
}

/** Names each candidate with the command that starts the services on it. */
function choiceRequired({ volume, node, others, copy }: CopyDecision): BeltError {
  const choices = others.map(
    (other) =>
      `${other} has data in this volume that may be newer. To use it, run ${formatCommand(labelCommand(other, volume))}.`,
  );
  const restore = cmd`belt backup restore ${[...copy.selection]} --volume ${volume} --node ${node} --overwrite`;
  if (copy.backup !== null) choices.push(`To use the backup, run ${formatCommand(restore)}.`);
  return new BeltError('refused', `belt cannot tell which copy is current. ${choices.join(' ')}`);
}

function warnOfUnusedCopies({ ws }: DataStage, { volume, others, node }: CopyDecision): void {
  const unused = others.filter((other) => other !== node);
  if (unused.length === 0) return;

  ws.tell('data_kept', `The copy of ${describeData(volume)} on ${compressNames(unused)} is kept, but not used.`);
}

/** Returns the restored backup, or null if the node has newer data: its own, or that of its former machine. */
async function unpack(stage: DataStage, access: VolumeAccess, decision: CopyDecision): Promise<DataSource | null> {
  const { ws, data, transfers, report } = stage;
  const { volume, node: name, others, copy, replaces } = decision;
  access.signal.throwIfAborted();

  // A login would wait for minutes, as for a machine that is booting.
  if (stage.plan.silent.includes(name) && !stage.plan.bare.includes(name))
    throw new BeltError('unreachable', `${name} is unreachable. If its region is lost, use --create --relocate.`);

  await using node = await access.open(name);
  if ((await copyFromReturned(stage, node, decision)) || copy.wasEmpty) return null;

  const { backup, usesFiles } = (await openUsable(stage, access, decision)) ?? {};
  const isIncluded = copy.within.some((path) => data.filled.has(copyKey({ volume: path, node: name })));
  if (backup !== undefined && isIncluded && (await holdsData(node, volume))) {
    if (usesFiles) return backup;
    await setAsideData(node, volume, ws.ports.now());
  }
  if (!replaces && (await holdsData(node, backup?.source ?? volume))) return null;
  if (backup === undefined) throw noVolumeBackup(volume);

  const isStaged = await transfers.take(decision);
  if (isStaged && !usesFiles) await node.discard(backup.source);
  if (!isStaged || !usesFiles) await backup.stage(node, report);
  // A transfer can take hours.
  if (await copyFromReturned(stage, node, decision)) return null;

  const keepAs = replaces ? await nameForReplaced(node, backup.source, ws.ports.now()) : '';
  // The confirmed restore brings back the backup's data. What it replaces is kept under another name.
  if (replaces) node.grants.add([overwriteVolume(node.machine, backup.source)], 'requested');
  await notePlacement(access.swarm, decision, backup.savedAt);
  await activateData(node, backup, keepAs);
  data.filled.add(copyKey(decision));

  if (replaces && (await holdsData(node, keepAs))) {
    const what = others.includes(name)
      ? `${name} had other data in ${volume}`
      : `A task wrote to ${volume} on ${name} before it was restored`;
    ws.tell('volume_backup', `${what}. Its files are in ${keepAs}.`);
  }
  return backup;
}
