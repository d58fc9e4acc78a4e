/** Renews this folder's operator certificate. A certificate that works is only replaced with one that has worked too. */
import { readFileSync, rmSync } from 'node:fs';

import { requireSameTime } from '../../swarm/client/clock-skew.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { readClockOffsets, requireCorrectClock } from '../../swarm/client/clocks.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { ownCertificate, replaceOperator } from '../../workspace/cluster-credentials.ts';
import { issueOperator } from '../../workspace/new-cluster.ts';
import { withRecordedSwarm } from '../../workspace/open-swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** Null if an agent has accepted the certificate in `files`, or if there is no agent yet. Throws for a wrong clock. */
function whyUnproven(ws: WorkspaceView, files: ClusterFiles): Promise<BeltError | null> {
  const cluster = { ...ws.cluster(), files };
  const probe = async (swarm: Swarm): Promise<BeltError | null> => {
    const offsets = await readClockOffsets(swarm, ws.ports.now);
    requireSameTime(offsets);
    if (offsets.size > 0 || swarm.cache.managers.length === 0) return null;

    const status = await swarm.cluster('cluster.status', {}).catch(failureIn);
    return isBeltError(status) ? status : null;
  };
  return withRecordedSwarm(ws, cluster, Object.keys(cluster.state.hostKeys), probe);
}

/** Throws `refused` for a wrong clock, and the managers' error if none has accepted the new certificate. */
export async function renewOwnCertificate(ws: WorkspaceView, access: SwarmAccess, name: string): Promise<void> {
  const { files } = ws.cluster();
  // Only the present certificate can ask for the time if the new one is dated in the future.
  await requireCorrectClock(access.swarm, ws.ports.now);

  const trial = {
    ...files,
    operatorKey: `${files.operatorKey}.trial`,
    operatorCertificate: `${files.operatorCertificate}.trial`,
  };
  try {
    issueOperator(trial, access.authority, name, ws.ports.now());
    const failure = await whyUnproven(ws, trial);
    // An expired certificate is of no use, and a restore requires a valid one before any manager runs.
    if (failure !== null && ownCertificate(files).notAfter > ws.ports.now())
      throw new BeltError(
        failure.code,
        `Kept your certificate, because no manager has accepted a new one: ${failure.message}`,
        {
          cause: failure,
          hint: failure.hint ?? cmd`belt swarm status`,
        },
      );
    replaceOperator(files, readFileSync(trial.operatorKey, 'utf8'), readFileSync(trial.operatorCertificate, 'utf8'));
  } finally {
    for (const file of [trial.operatorKey, trial.operatorCertificate]) rmSync(file, { force: true });
  }
}
