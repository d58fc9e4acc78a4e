/** The work that waits for an unavailable region, as a resource kind. */
import { runAll } from '../../concurrency/run-all.ts';
import { decideFence, mayBeRunning, planFenceUpkeep } from '../../planning/lifecycle/fence.ts';
import type { Problem } from '../../planning/problems/problem.ts';
import type { FencedNode, LostMachine } from '../../state/deferred-entry.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { machineKey } from '../../machines/machine.ts';
import {
  deferredKey,
  fencedNodes,
  hasPendingWork,
  hasUnrestoredData,
  lostMachines,
  lostName,
  mayBeBilled,
} from '../../planning/machines/deferred.ts';
import { deferredRecord } from '../../swarm/records/deferred.ts';
import { learnDeferred } from '../../workspace/deferred-work.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';
import { deferredProblems, fenceProblems, type LostActivity, NO_ACTIVITY, type RunningServices } from './problems.ts';

const PROBE = { connectMs: 3_000, listMs: 5_000, concurrency: 200 } as const;

async function runDuty(ws: Workspace): Promise<null> {
  const entries = await withSwarm(ws, ws.cluster(), (swarm) => learnDeferred(ws, swarm));
  if (!hasPendingWork(entries)) return null;

  await (await import('./finish-deferred.ts')).finishDeferred(ws, 'patient');
  return null;
}

/** Asks the machines whose services belt has not disabled. */
async function readServices(ws: WorkspaceView, lost: readonly LostMachine[]): Promise<RunningServices> {
  if (lost.length === 0) return new Map();

  const { readRunningServices } = await import('./reach-lost.ts');
  const read = (entry: LostMachine): Promise<string[] | null> => readRunningServices(ws, entry, PROBE.connectMs);
  const outcomes = await runAll(lost, read, { limit: PROBE.concurrency, signal: ws.signal, nameOf: deferredKey });
  return new Map(outcomes.flatMap((outcome) => (outcome.ok ? [[outcome.name, outcome.value]] : [])));
}

/** Anybody can start a machine that belt has powered off. Only those that a list shows as off or gone are not asked. */
async function readRestarted(ws: WorkspaceView, off: readonly LostMachine[]): Promise<LostActivity> {
  if (off.length === 0) return NO_ACTIVITY;

  const machines = off.map(({ machine }) => machine);
  const plan = decideFence(machines, await (await import('./fenced-nodes.ts')).listFor(ws, machines, PROBE.listMs));
  const suspects = off.filter(({ machine }) => mayBeRunning(plan).includes(machine));
  // belt itself starts a machine whose disk it reads.
  const isRead = (one: LostMachine): boolean => hasUnrestoredData(one) || (one.reading?.until ?? 0) > ws.ports.now();
  const restarted = off.filter((one) => plan.powerOff.includes(one.machine) && !isRead(one));
  return { services: await readServices(ws, suspects), restarted: new Set(restarted.map(deferredKey)) };
}

/** What lost machines do now, whatever their entries say. */
export async function readLostActivity(ws: WorkspaceView, lost: readonly LostMachine[]): Promise<LostActivity> {
  const inState = (...states: readonly LostMachine['state'][]): LostMachine[] =>
    lost.filter(({ state }) => states.includes(state));
  const [services, off] = await Promise.all([
    readServices(ws, inState('lost', 'unlisted', 'removing')),
    readRestarted(ws, inState('dormant', 'off')),
  ]);
  return { services: new Map([...services, ...off.services]), restarted: off.restarted };
}

async function readFenceProblems(ws: WorkspaceView, swarm: Swarm, fenced: readonly FencedNode[]): Promise<Problem[]> {
  if (fenced.length === 0) return [];

  const { observeFenced } = await import('./fenced-nodes.ts');
  const { plan, hasRejoined } = await observeFenced(ws, swarm, fenced, PROBE.listMs);
  const { released } = planFenceUpkeep(fenced, plan, hasRejoined);
  return fenceProblems(
    fenced.filter((one) => !released.includes(one)),
    plan,
  );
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
        const [activity, ofNodes] = await Promise.all([
          readLostActivity(ws, lostMachines(entries)),
          readFenceProblems(ws, swarm, fencedNodes(entries)),
        ]);
        return { problems: [...deferredProblems(entries, activity), ...ofNodes] };
      },
    },
  ],
};
