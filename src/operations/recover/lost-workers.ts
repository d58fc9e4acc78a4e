/** Recreates workers whose machines are gone. Each keeps its name, labels and availability. */
import { namesOf, nodesIn, type RecoveryNode } from '../../planning/recover/facts.ts';
import { forget } from '../../state/machine-records.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease, withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { readFormerMachines } from '../backup/former-machines.ts';
import { repeatSetupIfAny } from '../backup/relocate/actions.ts';
import { createMachines } from '../machines/create-machines.ts';
import { createRequestFor, planRecreation, type Recreation, withUsableImage } from '../machines/recreate-machines.ts';
import { replaceNode } from '../nodes/remove-nodes.ts';
import type { ObservedRecovery } from './observe-recovery.ts';

/** Asks the clouds which of the nodes have no machine, and how each was ordered. */
export async function planLostNodes(
  ws: Workspace,
  facts: ObservedRecovery,
  nodes: readonly RecoveryNode[],
): Promise<Recreation> {
  const gone = namesOf(nodesIn({ nodes }, 'gone'));
  const { machines } = ws.cluster().state;
  const unrecorded = gone.filter((name) => machines[name] === undefined);
  const forgotten = await withSwarm(ws, ws.cluster(), (swarm) => readFormerMachines(swarm, unrecorded));

  const agents = {
    nodes: facts.members.filter(({ name }) => gone.includes(name)),
    takenAt: new Date(ws.ports.now()).toISOString(),
  };
  const records = [...(await withUsableImage(ws, forgotten)), ...Object.values(machines)];
  return planRecreation(ws, { agents, machines: records }, { create: true });
}

async function createLost(ws: Workspace, facts: ObservedRecovery, nodes: readonly RecoveryNode[]): Promise<void> {
  const { batches, gone } = await planLostNodes(ws, facts, nodes);
  await ws.change(({ store }) =>
    store.change((state) => {
      for (const name of namesOf(nodes)) if (gone.includes(name)) forget(state, name);
    }),
  );

  for (const batch of batches) {
    const { failure } = await createMachines(ws, await createRequestFor(ws, batch), { wait: true, rollback: false });
    if (failure !== null) throw failure;
  }
}

/** The lease keeps a controller from healing the same nodes. */
export function recreateWorkers(
  origin: Workspace,
  facts: ObservedRecovery,
  nodes: readonly RecoveryNode[],
): Promise<void> {
  return withLease(origin, async (ws) => {
    if (nodesIn({ nodes }, 'gone').length > 0) await createLost(ws, facts, nodes);
    for (const name of namesOf(nodes)) await replaceNode(ws.with({}), { old: name, next: name }, {});
    await withLeasedSwarm(ws.with({}), repeatSetupIfAny);
  });
}
