/** The generation of a cluster restore: planned before it begins, and the restored cluster's once that has managers. */
import { failureIn, isBeltError } from '../../../../errors.ts';
import { planGeneration } from '../../../../planning/recovery/restore-generation.ts';
import type { ClusterRestore } from '../../../../schemas/restores.ts';
import { readRestoreFile, writeRestoreFile } from '../../../../state/restore-file.ts';
import { readOwner } from '../../../../swarm/backups/ownership.ts';
import { publishFacts } from '../../../../workspace/facts/publish.ts';
import { listedRecoveredMachines } from '../../../../workspace/generation/listed-generations.ts';
import { noteGeneration } from '../../../../workspace/generation/note-generation.ts';
import { establishedGeneration, generationIn } from '../../../../workspace/generation/own-generation.ts';
import { readRestoreMarker, writeRestoreMarker } from '../../../backup-store/restore-marker.ts';
import { startGeneration } from '../../../lifecycle/start-generation.ts';
import type { Restore, SwarmStage } from '../context.ts';

/** The restore's record as of now. Another restore may have taken over the destination since the backup was opened. */
export async function currentRecord({ ws, source, plan }: Restore): Promise<ClusterRestore> {
  const { backup, full, record } = source;
  const owner = full && (await readOwner(full.destination.store).catch(failureIn));
  const marker = full && (await readRestoreMarker(full.destination).catch(failureIn));
  const formerOwner = isBeltError(owner) ? record.startedAt - 1 : (owner?.generation ?? 0);

  const unfinished = [readRestoreFile(ws.cluster().files), isBeltError(marker) ? null : marker];
  const generation = planGeneration({
    known: [establishedGeneration(ws), generationIn(backup.folder?.facts ?? {})],
    machines: [...backup.machines, ...listedRecoveredMachines(ws)],
    unfinished: unfinished.flatMap((one) => one?.generation ?? []),
    hasLeader: plan.leader !== undefined,
    isRelocated: plan.isRelocated,
    formerOwner,
    nowMs: ws.ports.now(),
  });
  return { ...record, startedAt: Math.max(record.startedAt, formerOwner + 1), generation };
}

/** From now on the restored cluster may be running, so abandoning the restore no longer revives the former one. */
export async function commitGeneration({ ws, plan, source: { full, record } }: SwarmStage): Promise<void> {
  if (record.generation === undefined) return;

  if (!record.generation.isCommitted) {
    const committed = { ...record, generation: { ...record.generation, isCommitted: true } };
    writeRestoreFile(ws.cluster().files, committed);
    if (full !== null) await writeRestoreMarker(full.destination, committed).catch(failureIn);
  }

  const { machines } = ws.cluster().state;
  const managers = [plan.target, ...plan.others].flatMap(({ name }) => machines[name] ?? []);
  await startGeneration(ws, { managers, isRestore: true });
}

export async function shareGeneration({ ws, source: { record }, session }: SwarmStage): Promise<void> {
  if (record.generation === undefined) return;

  noteGeneration(ws, record.generation);
  await publishFacts(ws, session.access.swarm);
}
