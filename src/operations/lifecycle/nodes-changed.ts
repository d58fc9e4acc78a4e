/** Lets the firewalls and the resource kinds catch up after nodes were added, replaced or removed. */
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import type { StateStore } from '../../state/store.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { syncServicePorts, syncServicePortsWithLock } from '../../workspace/network/network-plan.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { loadKinds } from '../declaration/kind-hooks.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { runAll } from '../../concurrency/run-all.ts';

/**
 * Tries every kind, and then throws `partly` if one has failed. An unavailable region is only a warning. A caller that has
 * the cluster locked passes `store`.
 */
export async function afterNodesChanged(ws: Workspace, swarm: Swarm, store?: StateStore): Promise<void> {
  const failures: string[] = [];
  const attempt = async (what: string, update: () => Promise<unknown>): Promise<void> => {
    const error = await update().catch(failureIn);
    if (!isBeltError(error)) return;

    const message = `Failed to update the ${what}: ${error.message}`;
    if (error.code === 'driver_unavailable')
      ws.tell('driver_silent', `${message}. Run belt apply once it is available.`);
    else failures.push(message);
  };

  // Most clusters use none of the kinds, so all are asked at once.
  const kinds = await loadKinds(ws);
  const isUsed = async ({ afterNodesChanged: hook }: ResourceKind): Promise<boolean> => hook?.isUsed(swarm) ?? false;
  const used = await runAll(kinds, isUsed, { limit: kinds.length, signal: ws.signal, nameOf: ({ name }) => name });
  const mayBeUsed = (at: number): boolean => used[at]?.ok !== true || used[at].value;

  await attempt('service ports', () =>
    store === undefined ? syncServicePortsWithLock(ws) : syncServicePorts(ws, store),
  );
  for (const { name, afterNodesChanged: hook } of kinds.filter((_, at) => mayBeUsed(at)))
    await attempt(name, async () => hook?.repair(ws, swarm));

  ws.signal.throwIfAborted();
  if (failures.length > 0)
    throw new BeltError(
      'partly',
      ['The nodes have changed, but not everything has followed.', ...failures].join('\n'),
      {
        hint: cmd`belt plan`,
      },
    );
}

/** {@link afterNodesChanged} for a command that holds no lock, and also works without quorum. */
export async function afterNodesChangedIfLed(ws: Workspace): Promise<void> {
  if (!ws.cluster().exists || agentCache(ws.cluster().files).managers.length === 0) return;

  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const survey = await swarm.survey().catch(failureIn);
    if (!isBeltError(survey) && survey.leader !== null) await afterNodesChanged(ws, swarm);
  });
}
