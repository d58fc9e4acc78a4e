/** What existing servers require before their engines enter a swarm: an open port for the mesh, or else belt's rules. */
import type { Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { failed } from '../../machines/outcome.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { admitJoiners, closeSwarmPorts, serversAmong } from './host-rules.ts';
import { findMeshRefusals, requireMeshPort } from './mesh-port.ts';

/** Call it after the bootstrap. Throws `refused` if the mesh's port is closed on one of the cluster's servers. */
export async function secureFirstManager(ws: WorkspaceView, { cluster }: SwarmAccess, first: Machine): Promise<void> {
  if (cluster.mesh !== true) return closeSwarmPorts(ws, [first]);

  const servers = await serversAmong(ws, Object.values(ws.cluster().state.machines));
  await requireMeshPort(ws, { hub: first, others: servers.filter(({ name }) => name !== first.name) });
}

/** Returns the outcomes of the joiners that must not join. */
export async function secureJoiners(
  ws: WorkspaceView,
  { cluster, swarm }: SwarmAccess,
  joiners: readonly Machine[],
): Promise<Outcome<never>[]> {
  if (cluster.mesh !== true)
    return (await admitJoiners(ws, swarm, joiners)).flatMap((outcome) => (outcome.ok ? [] : outcome));

  const others = await serversAmong(ws, joiners);
  if (others.length === 0) return [];

  const { leader, reachable } = await swarm.survey();
  const hub = swarm.machine(leader ?? reachable[0] ?? '');
  if (hub === undefined) return [];

  const refusals = await findMeshRefusals(ws, { hub, others: others.filter(({ name }) => name !== hub.name) });
  return others.flatMap(({ name }) => {
    const error = refusals.get(name);
    return error === undefined ? [] : failed(name, error);
  });
}
