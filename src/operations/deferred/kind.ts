/** The work that waits for an unavailable region, as a resource kind. */
import { runAll } from '../../concurrency/run-all.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { machineKey } from '../../machines/machine.ts';
import { deferredKey, hasPendingWork, lostMachines, lostName, mayBeBilled } from '../../planning/machines/deferred.ts';
import { deferredRecord } from '../../swarm/records/deferred.ts';
import { learnDeferred } from '../../workspace/deferred-work.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { deferredProblems, type RunningServices } from './problems.ts';

const PROBE = { connectMs: 3_000, concurrency: 200 } as const;

async function runDuty(ws: Workspace): Promise<null> {
  const entries = await withSwarm(ws, ws.cluster(), (swarm) => learnDeferred(ws, swarm));
  if (!hasPendingWork(entries)) return null;

  await (await import('./finish-deferred.ts')).finishDeferred(ws, 'patient');
  return null;
}

/** Asks the machines that belt has not stopped yet. */
export async function findRunningServices(ws: WorkspaceView, lost: readonly LostMachine[]): Promise<RunningServices> {
  const suspects = lost.filter(({ state }) => ['lost', 'unlisted', 'dormant', 'removing'].includes(state));
  if (suspects.length === 0) return new Map();

  const { readRunningServices } = await import('./reach-lost.ts');
  const read = (entry: LostMachine): Promise<string[]> => readRunningServices(ws, entry, PROBE.connectMs);
  const outcomes = await runAll(suspects, read, { limit: PROBE.concurrency, signal: ws.signal, nameOf: deferredKey });
  return new Map(outcomes.flatMap((outcome) => (outcome.ok ? [[outcome.name, outcome.value]] : [])));
}

export const deferredWork: ResourceKind = {
  name: 'deferred changes',
  schema: null,
  records: [deferredRecord],
  plan: null,
  apply: null,
  describe: null,
  backup: { omits: [] },
  restore: null,
  // `cluster rm` lists the lost machines together with all others.
  removal: null,
  detach: async (ws, swarm) =>
    lostMachines(await learnDeferred(ws, swarm))
      .filter(mayBeBilled)
      .map((one) => `${lostName(one)} (${machineKey(one.machine)}) stays with its provider.`),
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [{ name: 'deferred changes', changesCloud: true, run: runDuty }],
  problems: [
    {
      scopes: ['deferred'],
      run: async ({ ws, swarm }) => {
        const entries = await learnDeferred(ws, swarm);
        return { problems: deferredProblems(entries, await findRunningServices(ws, lostMachines(entries))) };
      },
    },
  ],
};
