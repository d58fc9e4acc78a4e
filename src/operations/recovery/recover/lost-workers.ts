/** Recreates workers whose machines are gone. Each keeps its name, labels and availability. */
import { namesOf, nodesIn, type RecoveryNode } from '../../../planning/recovery/recover/facts.ts';
import { forget } from '../../../state/machine-records.ts';
import { agentCache, withSwarm } from '../../../workspace/swarm-session.ts';
import { withLease } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readFormerGroups, readFormerMachines } from '../former-machines.ts';
import { orderFor, orderMachines } from '../../lifecycle/order.ts';
import { namesIn, planRecreation, type Recreation, withUsableImage } from '../recreate-machines.ts';
import {
  changeNodes,
  type NodeChangeContext,
  planReachableDrain,
  type PreparedChange,
  settingsOf,
} from '../../nodes/change-nodes.ts';
import { replaceNode, requireReachable, resetAndBootstrap } from '../../nodes/remove-nodes.ts';
import type { ObservedRecovery } from './observe-recovery.ts';
import { readRejoins } from './unfinished-work.ts';
import { addDrain } from '../../../planning/swarm/drain-plan.ts';
import { RESUME_MS } from '../../../swarm/records/journal.ts';
import { notePendingNodes } from '../../../swarm/records/pending-nodes.ts';
import { awaitMachinesUp } from '../../../workspace/booting-machines.ts';
import { ManagerPlanner } from '../../../planning/steps/fleet.ts';
import { runAll } from '../../../concurrency/run-all.ts';
import { throwFailure } from '../../../machines/outcome-error.ts';

/** Asks the clouds which of the nodes have no machine, and how each was ordered. */
export async function planLostNodes(
  ws: Workspace,
  facts: ObservedRecovery,
  nodes: readonly RecoveryNode[],
): Promise<Recreation> {
  const gone = namesOf(nodesIn({ nodes }, 'gone'));
  const { machines } = ws.cluster().state;
  const unrecorded = gone.filter((name) => machines[name] === undefined);
  const [forgotten, groups] = await withSwarm(ws, ws.cluster(), (swarm) =>
    Promise.all([readFormerMachines(swarm, unrecorded), readFormerGroups(swarm)]),
  );

  const agents = {
    nodes: facts.members.filter(({ name }) => gone.includes(name)),
    takenAt: new Date(ws.ports.now()).toISOString(),
  };
  const records = [...(await withUsableImage(ws, forgotten)), ...Object.values(machines)];
  return planRecreation(ws, { agents, machines: records, groups }, { create: true });
}

async function createLost(ws: Workspace, facts: ObservedRecovery, nodes: readonly RecoveryNode[]): Promise<void> {
  const { batches, gone } = await planLostNodes(ws, facts, nodes);
  // Otherwise the new machines would count as bootstrapped.
  agentCache(ws.cluster().files).forget(namesIn({ batches }));
  await ws.change(({ store }) =>
    store.change((state) => {
      for (const name of namesOf(nodes)) if (gone.includes(name)) forget(state, name);
    }),
  );

  for (const batch of batches) {
    const { failure } = await orderMachines(ws, await orderFor(ws, batch));
    if (failure !== null) throw failure;
  }
}

/** A new machine has nothing to leave, so its former node is only removed. A worker that is back only gets its settings. */
async function prepareRejoin(
  ws: Workspace,
  nodes: readonly RecoveryNode[],
  subject: readonly string[],
  context: NodeChangeContext,
): Promise<PreparedChange> {
  const isMember = (name: string): boolean => context.rows.some((row) => row.name === name);
  const recreated = namesOf(nodesIn({ nodes }, 'gone'));
  const back = namesOf(nodesIn({ nodes }, 'ready')).filter(isMember);
  const reset = namesOf(nodes).filter((name) => !recreated.includes(name) && !back.includes(name));
  const replaced = [...recreated, ...reset].filter(isMember);
  const { limit, signal } = context.access;
  throwFailure(await runAll(reset, (name) => requireReachable(ws, context, name), { limit, signal, nameOf: String }));

  const drain = planReachableDrain(context, replaced);
  const { list } = new ManagerPlanner(context.fleet, replaced);
  addDrain(list, drain);
  list
    .add('forget', recreated.filter(isMember), 'the machine was lost')
    .add('leave', reset.filter(isMember), 'discard its swarm state')
    .add('bootstrap', reset, 'set it up with a new key')
    .add('join', namesOf(nodes), 'rejoins with its labels and availability', { as: 'worker' });

  return {
    action: 'recover',
    subject,
    keeps: {},
    steps: list.steps,
    warnings: drain.warnings,
    erases: reset,
    question: null,
    atStart: () => notePendingNodes(context.access.swarm, settingsOf(context, replaced), RESUME_MS),
    actions: { bootstrap: ({ on }) => resetAndBootstrap(ws, context, on) },
  };
}

/** The lease keeps a controller from healing the same nodes. */
export function recreateWorkers(
  origin: Workspace,
  facts: ObservedRecovery,
  nodes: readonly RecoveryNode[],
): Promise<void> {
  return withLease(origin, async (ws) => {
    const unfinished = await withSwarm(ws, ws.cluster(), (swarm) => readRejoins(ws, swarm));
    if (nodesIn({ nodes }, 'gone').length > 0) await createLost(ws, facts, nodes);
    await awaitMachinesUp(ws.with({}), namesOf(nodes));

    // The journal entry of an interrupted `swarm replace` has that node's role and settings.
    const resumed = namesOf(nodes).filter((name) => unfinished.replace.includes(name));
    for (const name of resumed) await replaceNode(ws.with({}), { old: name, next: name }, {});

    const others = nodes.filter(({ name }) => !resumed.includes(name));
    if (others.length === 0) return;
    const subject = [...new Set([...unfinished.recover, ...namesOf(others)])];
    const current = ws.with({});
    await changeNodes(current, (context) => prepareRejoin(current, others, subject, context), {});
  });
}
