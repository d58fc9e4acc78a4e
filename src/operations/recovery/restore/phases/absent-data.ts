/** Records the saved data that a cluster restore does not bring back, so that nothing else passes for it. */
import { copiesIn, isOnMachine, newCopy, type DataCopy } from '../../../../planning/volumes/copies.ts';
import { currentDisk } from '../../../../planning/disks/record.ts';
import { describeReplacement, replacementProblems, replacementsOf } from '../../../../planning/volumes/replacements.ts';
import { editDataRecord, readDataRecord } from '../../../../swarm/volumes/data-record.ts';
import { formatCommand } from '../../../../hint.ts';
import { hasData, itemOn } from '../../../../planning/volumes/locate.ts';
import { isEmptyDirectory, stampedIn } from '../../../../planning/backups/coverage.ts';
import { laterVersions, type RestoreInputs } from '../restore-inputs.ts';
import { marksOf } from '../../../../planning/backups/history.ts';
import { mayAnswer } from '../../../../planning/nodes/liveness.ts';
import { readDataHistory } from '../../../../swarm/records/restores.ts';
import { readVolumeView } from '../../../../swarm/volumes/read-view.ts';
import type { CopyDecision } from '../../../../planning/recovery/decide-data.ts';
import type { DataStage, Restore } from '../context.ts';
import type { DataVersion } from '../../../../planning/backups/manifest.ts';
import type { Swarm } from '../../../../swarm/client/swarm.ts';
import type { Workspace } from '../../../../workspace/workspace.ts';

/** A survivor keeps its files. They are other data if its machine or directory is newer than the backup. */
export async function noteReplacedSurvivor(
  stage: DataStage,
  { volume, node, copy, isHome }: CopyDecision,
): Promise<void> {
  const { plan, data, findings } = stage;
  const { swarm } = stage.volumes();
  const saved = copiesIn(
    plan.backup.data?.find(({ name }) => name === volume),
    'current',
  ).find((one) => one.node === node);
  const host = data.hosts.find(({ name }) => name === node);
  if (!saved?.backup || host === undefined || copy.isOnDisk) return;

  const { backup, bornAt, machine } = saved;
  const isOtherMachine = !isHome && machine !== null && host.machine !== null && !isOnMachine(saved, host);
  const found = itemOn(host, volume)?.bornAt;
  const isOther = bornAt === undefined || found === undefined ? isOtherMachine : found !== bornAt;
  if (!isOther) return;
  // belt itself has put the data there, by a later move or restore.
  const marks = marksOf({ name: volume, node }, await readDataHistory(swarm));
  if (marks.some(({ at, stamp }) => at > plan.witnesses.savedAt && stamp?.how !== 'found')) return;

  const former = { node, backup };
  let isAccepted = false;
  await editDataRecord(swarm, (record) => {
    const entry = record.get(volume);
    isAccepted = entry?.retained.some((one) => one.at === backup.at && one.node === backup.node) === true;
    if (entry === undefined || isAccepted || entry.replaced?.some((one) => one.node === node)) return;

    const copies = entry.copies.map((one) =>
      one.node === node && one.state === 'current' ? { ...one, backup: null } : one,
    );
    record.set(volume, { ...entry, copies, replaced: [...(entry.replaced ?? []), former] });
  });

  const { message, next } = describeReplacement(volume, { node, former });
  if (!isAccepted) findings.failures.push(`${message} To restore it, run ${formatCommand(next)}.`);
}

/** A backup of a recreated volume has only the replacement, on which the restored services look healthy. */
export async function warnOfSavedReplacements({ plan, findings }: Restore, swarm: Swarm): Promise<void> {
  const saved = (plan.backup.data ?? []).filter((entry) => replacementsOf(entry).length > 0);
  if (saved.length === 0) return;

  for (const { volume, message, next } of replacementProblems({ record: await readDataRecord(swarm) })) {
    const isReported = findings.failures.some((failure) => failure.startsWith(message));
    if (!isReported && saved.some(({ name }) => name === volume))
      findings.warnings.push(`${message} Next: ${formatCommand(next)}`);
  }
}

/** Records the data that only later backups have as lost, unless a node still has it. */
export async function noteLaterData(ws: Workspace, swarm: Swarm, inputs: RestoreInputs): Promise<void> {
  const later = laterVersions(inputs);
  if (later.size === 0) return;

  const view = await readVolumeView({ swarm, signal: ws.signal }, { scan: mayAnswer, names: [...later.keys()] });
  const lostCopy = ({ node, nodeId, takenAt: at, id }: DataVersion): DataCopy => ({
    ...newCopy({ name: node, nodeId, machine: null }, at),
    state: 'lost',
    created: true,
    isUnrestored: true,
    backup: { at, node, id, to: inputs.destination.to },
  });
  await editDataRecord(swarm, (record) => {
    for (const [name, versions] of later) {
      if (view.record.has(name) || currentDisk(name, view) || view.hosts.some((host) => hasData(host, name))) continue;

      const home = stampedIn(versions);
      const last = home ? [home] : versions.filter((one) => one.id === versions[0]?.id && !isEmptyDirectory(one));
      if (last.length > 0)
        record.set(name, { name, perNode: last.length > 1, copies: last.map(lostCopy), retained: [] });
    }
  });
}
