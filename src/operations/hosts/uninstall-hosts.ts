/** Returns hosts that belt did not create to their previous state. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { uninstallFromHosts as clearAll } from '../../swarm/nodes/uninstall-host.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { nonDestroyingDrivers, requireMachines } from '../../workspace/machines.ts';
import { agentCache, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { Step } from '../../planning/steps/step.ts';
import { isRecreated } from './declared-hosts.ts';

/** Returns the hosts among `names` that have an agent and were not created by belt. */
export async function hostsToClear(ws: WorkspaceView, names: readonly string[]): Promise<string[]> {
  const { files, state } = ws.cluster();
  const bootstrapped = agentCache(files).bootstrapped.filter((name) => names.includes(name));
  const machines = bootstrapped.flatMap((name) => state.machines[name] ?? []);
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  return machines.filter(({ driver }) => hostDrivers.has(driver)).map(({ name }) => name);
}

/** Runs {@link clearHosts} on {@link hostsToClear}, for an operation that does not hold the cluster lock. */
export async function clearExistingHosts(ws: Workspace, names: readonly string[]): Promise<void> {
  const hosts = await hostsToClear(ws, names);
  if (hosts.length > 0) await withSwarmAccess(ws, (access, open) => clearHosts(ws, access, open, hosts));
}

/** Uninstalls belt from hosts that it did not create. An unreachable host is left as it is, with a warning. */
export async function clearHosts(
  ws: WorkspaceView,
  access: SwarmAccess,
  { store }: LockedCluster,
  names: readonly string[],
): Promise<void> {
  const known = names.filter((name) => store.state.machines[name] !== undefined);
  const machines = await requireMachines(ws, ws.cluster(store), known);
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  const hosts = machines.filter((one) => hostDrivers.has(one.driver) && !isRecreated(ws, one));
  if (hosts.length === 0) return;
  const outcomes = await ws.during('leave', 'uninstalling the agent', hosts.length, () => clearAll(access, hosts));
  for (const outcome of outcomes) {
    if (outcome.ok) continue;
    if (outcome.error.code === 'interrupted') throw outcome.error;
    ws.tell('left_behind', `Failed to uninstall the agent from ${outcome.name}: ${outcome.error.message}`);
  }
}

/** The planner does not know that belt only releases a host that it did not create. */
export function describeRelease(ws: WorkspaceView, step: Step): Step {
  if (step.do !== 'destroy') return step;
  const { machines } = ws.cluster().state;
  const areHosts = step.on.every((name) => usesOwnServers(machines[name]?.driver));
  return areHosts ? { ...step, why: 'uninstall belt and release the hosts, which keep running' } : step;
}
