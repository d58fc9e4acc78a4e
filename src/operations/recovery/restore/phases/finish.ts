/** The phases after the swarm is back: the records, the resources, the controller, and the end of the restore. */
import { assert, failureIn } from '../../../../errors.ts';
import { STATE, stateMoment } from '../../../../planning/backups/history.ts';
import { CLUSTER_FILE } from '../../../../state/find-home.ts';
import { claimDestination } from '../../../../swarm/backups/ownership.ts';
import { resultsOf, updateBackupState } from '../../../../swarm/backups/record.ts';
import { readRestores, recordMarks } from '../../../../swarm/records/restores.ts';
import { awaitStarted } from '../../../../swarm/volumes/volume-services.ts';
import { withSwarm } from '../../../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../../../workspace/with-lease.ts';
import { writeRestoreMarker } from '../../../backup-store/restore-marker.ts';
import { shareDestination } from '../../../backup-schedules/write-destination.ts';
import { writeLostFile } from '../../../cluster-file/write-lost-file.ts';
import { declaredAddresses } from '../../../load-balancers/find-balancers.ts';
import { reconnectFromClusterFile } from '../../../load-balancers/lifecycle.ts';
import { restoreRecords } from '../../../resources/copied-records.ts';
import { reissueCommand, validTokens } from '../../../tokens/manage-tokens.ts';
import { publishHistory } from '../../../volumes/publish-history.ts';
import { followRelocation } from '../../follow-relocation.ts';
import { awaitApplication } from '../../await-application.ts';
import type { Restore } from '../context.ts';
import { hasPausedGroups } from '../../restore-groups.ts';
import type { RestoreInputs } from '../restore-inputs.ts';
import { endClusterRestore } from '../restore-record.ts';
import { kindsToRestore, savedClusterOf, startController } from '../restore-resources.ts';
import { checkSshAccess } from '../ssh-access.ts';
import { noteLaterData, warnOfSavedReplacements } from './absent-data.ts';
import { attempt } from '../../shared-phases.ts';
import { noteScheduleOfFile } from '../../../backup-store/old-schedule.ts';

/** The wait for the application if some services cannot start, because others may depend on them, ms. */
const SHORT_WAIT_MS = 30_000;

function fullBackupOf({ source: { full } }: Restore): RestoreInputs {
  assert(full !== null, 'only a full backup has this phase');
  return full;
}

export async function checkSurvivors({ ws, plan, findings }: Restore): Promise<void> {
  const survivors = plan.workers.map(({ name }) => name);
  findings.lockedOut = await checkSshAccess(ws, plan.target.name, survivors);
}

export async function restoreClusterRecords(restore: Restore): Promise<void> {
  const { ws, source } = restore;
  const { destination, catalog, setup } = fullBackupOf(restore);
  const generation = source.record.startedAt;
  await shareDestination(ws, destination);

  await withLeasedSwarm(ws, async (_leased, swarm) => {
    await updateBackupState(swarm, (state) => ({ generation, ...resultsOf(destination.to, catalog.entries, state) }));
    await restoreRecords(swarm, setup.records);
    if (await hasPausedGroups(swarm)) restore.findings.warnings.push('The groups are paused until you run belt apply.');
  });
  await attempt(restore, 'take over the destination', () => claimDestination(destination, generation));
}

export async function replaceRegions({ ws, observed, findings }: Restore): Promise<void> {
  const relocation = observed.recreation?.relocation;
  if (!relocation) return;

  await withLeasedSwarm(ws, async (leased, swarm) => {
    await followRelocation(leased, swarm, relocation);
    if (!relocation.moves.some(({ role }) => role === 'manager')) return;

    for (const token of await validTokens(leased, swarm))
      findings.warnings.push(
        `Deploy token ${token.name} may have only the lost managers' addresses. Replace it: ${reissueCommand(token)}`,
      );
  });
}

export async function restoreResource(restore: Restore, name: string): Promise<void> {
  const { ws, plan, findings } = restore;
  const full = fullBackupOf(restore);
  const saved = { ...savedClusterOf(full), mayTakeOver: plan.mayTakeOver };
  for (const { run } of kindsToRestore(full.setup).filter((kind) => kind.name === name))
    findings.warnings.push(...(await withLeasedSwarm(ws, (leased, swarm) => run(leased, swarm, saved))));
}

export async function restoreController(restore: Restore): Promise<void> {
  restore.findings.controller = await startController(restore.ws, fullBackupOf(restore));
}

export async function writeLostClusterFile({ ws }: Restore): Promise<void> {
  if (await writeLostFile(ws)) ws.tell('cluster_from_backup', `Wrote ${CLUSTER_FILE} from the backup`);
}

const volumesOf = ({ plan }: Restore): string[] => plan.copies.map(({ volume }) => volume);

export function endFullRestore(restore: Restore): Promise<void> {
  const { ws } = restore;
  const { destination, catalog, entry } = fullBackupOf(restore);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    // After a finished restore, the newer backups are the restored cluster's own.
    if ((await readRestores(swarm)).cluster?.hasEnded !== true) {
      await noteLaterData(ws, swarm, fullBackupOf(restore));
      const at = stateMoment(catalog.entries[0] ?? entry).savedAt;
      await recordMarks(swarm, [{ name: STATE, node: null, at, from: stateMoment(entry).savedAt }]);
    }

    await warnOfSavedReplacements(restore, swarm);
    await publishHistory(ws, swarm, { changed: volumesOf(restore), source: destination, isDue: true });
    await attempt(restore, 'record the end of the restore in the destination', () =>
      writeRestoreMarker(destination, null),
    );
    await endClusterRestore(ws, swarm);
  });
}

/** A file has no record of the load balancers. A failure to reconnect them is a warning, because the swarm is back. */
export function endFileRestore(restore: Restore): Promise<void> {
  const { ws, source, findings } = restore;
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    await reconnectFromClusterFile(ws, swarm).catch((error: unknown) =>
      findings.warnings.push(
        `Failed to add the nodes to their load balancers: ${failureIn(error).message}. Run belt apply.`,
      ),
    );

    if (source.backup.isScheduled) await noteScheduleOfFile(ws, swarm);

    await publishHistory(ws, swarm, { changed: volumesOf(restore), source: source.catalog?.destination, isDue: true });
    await endClusterRestore(ws, swarm);
  });
}

export async function verifyApplication(restore: Restore): Promise<void> {
  const { ws, request, plan, data, findings } = restore;
  const timeoutMs = request.timeoutMs ?? 0;
  const stopped = data.outcomes.flatMap((one) => one.stopped);
  const isHopeless = stopped.length > 0 || plan.lacksImages;
  findings.health = await awaitApplication(ws, stopped, isHopeless ? Math.min(timeoutMs, SHORT_WAIT_MS) : timeoutMs);

  // This also keeps `docker service rollback` from returning to the stopped service.
  const wait = { timeoutMs, signal: ws.signal, report: () => undefined, isRecovery: true };
  if (findings.health.problems.length === 0 && data.started.length > 0)
    await attempt(restore, 'start the services', () =>
      withSwarm(ws, ws.cluster(), (swarm) => awaitStarted(swarm, data.started, wait)),
    );

  await attempt(restore, 'list the load balancers', async () => {
    findings.balancers = await declaredAddresses(ws);
  });
}
