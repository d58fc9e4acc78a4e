/** Synchronizes the facts for a guard or a command that must not act on an outdated cache. */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { hasQuorum } from '../../planning/swarm/survey.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { lastKnownRecords } from '../../swarm/volumes/data-record.ts';
import { agentCache, withSwarm } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';
import { learnFacts } from './learn.ts';
import { type FactChoice, publishFacts } from './publish.ts';

interface ConfirmOptions {
  /** Leave this folder's edits unpublished. */
  readonly readOnly?: boolean;
  readonly choose?: FactChoice;
}

async function synchronize(ws: WorkspaceView, swarm: Swarm, { readOnly, choose }: ConfirmOptions): Promise<null> {
  swarm.followManagers();
  try {
    if (!hasQuorum(await swarm.survey())) throw new BeltError('no_quorum', 'no quorum of the managers is reachable');
    await (readOnly ? learnFacts(ws, swarm) : publishFacts(ws, swarm, choose));
    return null;
  } catch (error) {
    if (isBeltError(error) && ws.choice.grant === undefined) await learnFacts(ws, lastKnownRecords(swarm));
    throw error;
  }
}

/**
 * Publishes this folder's edits and makes `ws.settings()` current. Returns why that failed, or null. Any reachable
 * manager's copy or the cache then serves. Throws `state_newer`, and every failure of a token, which has no cache.
 */
export async function confirmFacts(ws: WorkspaceView, options: ConfirmOptions = {}): Promise<BeltError | null> {
  if (!clusterExists(ws.home, ws.clusterName) || agentCache(ws.cluster().files).managers.length === 0) return null;
  const attempt = (swarm: Swarm): Promise<BeltError | null> => synchronize(ws, swarm, options).catch(failureIn);
  const failure = await withSwarm(ws, ws.cluster(), attempt).catch(failureIn);

  if (failure === null) return null;
  if (ws.choice.grant !== undefined || failure.code === 'state_newer') throw failure;
  return failure;
}

/** Like {@link confirmFacts}, but warns if the cluster did not confirm the value of `key`. */
export async function confirmGuard(ws: WorkspaceView, key: string): Promise<void> {
  const failure = await confirmFacts(ws);
  if (failure === null) return;
  ws.tell('settings_unconfirmed', `Using the last known value of the setting '${key}': ${failure.message}`);
}
