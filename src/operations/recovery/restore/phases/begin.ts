/** The phases that check and record a restore, and those that commit to it. */
import { failureIn } from '../../../../errors.ts';
import { formerManagers } from '../../../../planning/recovery/recreate-plan.ts';
import { refuseReturnedManagers } from '../../../../planning/recovery/restore-nodes.ts';
import type { Answer } from '../../../../planning/swarm/survey.ts';
import { forget } from '../../../../state/machine-records.ts';
import { writeRestoreFile } from '../../../../state/restore-file.ts';
import { claimDestination } from '../../../../swarm/backups/ownership.ts';
import type { Swarm } from '../../../../swarm/client/swarm.ts';
import { noteKeyInUse } from '../../../../workspace/current-keys.ts';
import { agentCache, withSwarm } from '../../../../workspace/swarm-session.ts';
import { rememberLocation } from '../../../backup-store/destination.ts';
import { writeRestoreMarker } from '../../../backup-store/restore-marker.ts';
import { stopReturned } from '../../../deferred/finish-deferred.ts';
import { askWitnesses } from '../../ask-witnesses.ts';
import { ANSWER_MS } from '../../../../workspace/silence-watch.ts';
import type { Restore } from '../context.ts';
import { refuseRunningSuccessors } from '../fence-restore.ts';
import { admitOperator } from '../../operator-access.ts';

/** Throws `refused` if a manager of the former swarm answers, or a node reports one. `gone` are not asked. */
export async function askFormerSwarm(
  { ws, plan, observed }: Restore,
  swarm: Swarm,
  gone: readonly string[],
): Promise<Answer[]> {
  const { agents } = plan.backup;
  const { fleet = null } = observed.recreation ?? {};
  const known = [...formerManagers(agents.nodes), ...plan.workers].map(({ name }) => name);
  const names = [...known, ...plan.unanswered].filter((name) => !gone.includes(name) && swarm.machine(name));

  await ws.choice.silence?.settle();
  const answers = await swarm.healths([...new Set(names)], ANSWER_MS);
  refuseReturnedManagers(answers, plan.epoch);
  await askWitnesses(ws, swarm, { answers, fleet, newestBackupAt: Date.parse(agents.takenAt) }, plan.scope);
  return answers;
}

/** The swarm may be running, so the rules must keep admitting every machine. */
export async function admitAndAsk(restore: Restore): Promise<void> {
  const { ws, plan, source, observed } = restore;
  const joining = Object.keys(ws.cluster().state.machines);
  const managers = formerManagers(plan.backup.agents.nodes).flatMap(({ name }) => (joining.includes(name) ? name : []));
  await admitOperator(ws, { managers, joining });

  const answers = await withSwarm(ws, ws.cluster(), (swarm) => askFormerSwarm(restore, swarm, []));
  refuseRunningSuccessors(source, { ...observed, machines: { ...observed.machines, answers } });
}

/** A full or read-only store must not prevent a recovery. A refused restore removes both records. */
export async function recordStart({ ws, source: { full, record } }: Restore): Promise<void> {
  writeRestoreFile(ws.cluster().files, record);
  noteKeyInUse(ws);
  if (full === null) return;

  // If the restore is abandoned, this folder must still find the backups of the missing data.
  rememberLocation(ws, full.destination);
  await writeRestoreMarker(full.destination, record).catch(failureIn);
}

export async function forgetLostMachines({ ws, source, plan, observed }: Restore): Promise<void> {
  const cache = agentCache(ws.cluster().files);
  cache.beginRestore(source.digest);
  // Otherwise the new machines would count as bootstrapped, and fail their first join.
  cache.forget(plan.recreated);

  const gone = observed.recreation?.gone ?? [];
  if (gone.length > 0)
    await ws.change(({ store }) =>
      store.change((state) => {
        for (const name of gone) forget(state, name);
      }),
    );
}

/** They were declared lost, so nothing else asks them. Their swarm must not run beside the restored one. */
export const stopReturnedMachines = ({ ws }: Restore): Promise<unknown> => stopReturned(ws);

/** If the claim fails, it is repeated, and reported, later. */
export async function takeOverDestination({ plan, source: { full, record } }: Restore): Promise<void> {
  // A rerun that fails must not take the destination from the managers of the earlier run.
  if (full !== null && plan.leader === undefined)
    await claimDestination(full.destination, record.startedAt).catch(failureIn);
}
