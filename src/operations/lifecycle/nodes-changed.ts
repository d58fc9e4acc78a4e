/** Lets the firewalls and the resource kinds catch up after nodes were added, replaced or removed. */
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import type { StateStore } from '../../state/store.ts';
import { isOldAgent } from '../../swarm/client/agent-check.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { syncServicePorts, syncServicePortsWithLock } from '../../workspace/network/network-plan.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { loadKinds } from '../declaration/kind-hooks.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { together } from '../../concurrency/together.ts';
import { readPendingNodes } from '../../swarm/records/pending-nodes.ts';
import { endPending } from './admit.ts';

interface Failure {
  readonly what: string;
  readonly error: BeltError;
}

/** Tries every kind, and returns the failures. A caller that has the cluster locked passes `store`. */
async function repairAll(ws: Workspace, swarm: Swarm, store?: StateStore): Promise<Failure[]> {
  const failures: Failure[] = [];
  const attempt = async (what: string, update: () => Promise<unknown>): Promise<void> => {
    const error = await update().catch(failureIn);
    if (isBeltError(error)) failures.push({ what, error });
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
  return failures;
}

const describe = ({ what, error }: Failure): string => `Failed to update the ${what}: ${error.message}`;

/** An unavailable region is only a warning. Throws `partly` for any other failure. */
function reportFailures(ws: Workspace, failures: readonly Failure[]): void {
  const deferred = failures.filter(({ error }) => error.code === 'driver_unavailable');
  for (const failure of deferred)
    ws.tell('driver_silent', `${describe(failure)}. Run belt apply once it is available.`);

  const lines = failures.filter((one) => !deferred.includes(one)).map(describe);
  if (lines.length === 0) return;

  const message = ['The nodes have changed, but not everything has followed.', ...lines].join('\n');
  throw new BeltError('partly', message, { hint: cmd`belt plan` });
}

/** Throws `partly` if a kind has failed. A caller that has the cluster locked passes `store`. */
export async function afterNodesChanged(ws: Workspace, swarm: Swarm, store?: StateStore): Promise<void> {
  reportFailures(ws, await repairAll(ws, swarm, store));
}

/** {@link afterNodesChanged} for a command that may have given up the quorum. The recovery then runs the hook. */
export async function afterNodesChangedIfLed(ws: Workspace, removed: readonly string[] = []): Promise<void> {
  if (!ws.cluster().exists || agentCache(ws.cluster().files).managers.length === 0) return;

  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const survey = await swarm.survey().catch(failureIn);
    if (isBeltError(survey) || survey.leader === null) return;

    // A leader takes some seconds to notice that it has lost its quorum.
    const [failures, error] = await together(repairAll(ws, swarm), giveUp(ws, swarm, removed).catch(failureIn));
    if (error !== undefined) failures.push({ what: 'pending nodes', error });

    // `belt rm` works below the minimum version. Such a leader rejects the calls of features that it cannot have.
    const isRejected = ({ error }: Failure): boolean => error.code === 'bad_request';
    const isOld = failures.some(isRejected) && (await isOldAgent(swarm, survey.leader));
    reportFailures(
      ws,
      failures.filter((one) => one.error.code !== 'no_quorum' && !(isOld && isRejected(one))),
    );
  });
}

/** A lost manager stays pending, so that a rebuild restores the topology. */
async function giveUp(ws: Workspace, swarm: Swarm, removed: readonly string[]): Promise<void> {
  if (removed.length === 0) return;

  const pending = await readPendingNodes(swarm);
  const names = removed.filter((name) => pending.get(name)?.cause === 'replaced');
  await endPending(ws, swarm, names, { pending });
}
