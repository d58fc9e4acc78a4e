/** The guard against another account's credentials, for every command that orders or removes a machine. */
import { runAll } from '../concurrency/run-all.ts';
import { BeltError, cmd, failureIn } from '../errors.ts';
import { usesOwnServers } from '../machines/driver-traits.ts';
import type { Machine } from '../machines/machine.ts';
import { lostMachines, lostTest } from '../planning/machines/deferred.ts';
import type { MachineFleet } from '../planning/machines/fleet.ts';
import { isStillToCome } from '../provision/create-plan.ts';
import { compressNames } from '../range/compress.ts';
import { readDeferred } from './deferred-work.ts';
import { currentFleet } from './inventory/clouds.ts';
import { withRecordedSwarm } from './open-swarm.ts';
import { agentCache } from './swarm-session.ts';
import type { WorkspaceView } from './workspace.ts';

const ASKED = { count: 5, timeoutMs: 2_000 } as const;

/** The machines that a driver should list, if it lists none of the recorded ones. */
function allUnlisted(ws: WorkspaceView, { machines, missing, strangers }: MachineFleet, driver: string): Machine[] {
  const absent = new Set([...missing, ...strangers].map(({ name }) => name));
  if (machines.some((one) => one.driver === driver && one.status !== 'unknown' && !absent.has(one.name))) return [];

  // belt hides lost machines from the lists, and a cloud may list a new one late.
  const isLost = lostTest([...lostMachines(readDeferred(ws)), ...(ws.choice.presumedLost ?? [])], {});
  return missing.filter((one) => one.driver === driver && !isLost(one) && !isStillToCome(one, ws.ports.now()));
}

/** Like {@link allUnlisted}. A lookup by name proves too little, so belt asks for one recorded machine, and then for all. */
async function findUnlisted(ws: WorkspaceView, fleet: MachineFleet, driver: string): Promise<Machine[]> {
  const cluster = ws.cluster();
  const recorded = Object.values(cluster.state.machines).filter((one) => one.driver === driver);
  const covered = new Set(fleet.machines.map(({ name }) => name));
  const [witness] = recorded.filter(({ name }) => !covered.has(name) && !Object.hasOwn(cluster.state.removals, name));
  if (witness === undefined) return allUnlisted(ws, fleet, driver);

  const sample = recorded.some(({ name }) => covered.has(name))
    ? fleet
    : await currentFleet(ws, cluster, [witness.name]);
  return allUnlisted(ws, sample, driver).length === 0 ? [] : allUnlisted(ws, await currentFleet(ws, cluster), driver);
}

/** Those of a few machines whose agents answer, with the certificates of this cluster. */
async function answering(ws: WorkspaceView, machines: readonly Machine[]): Promise<string[]> {
  const cluster = ws.cluster();
  const managers = new Set(agentCache(cluster.files).managers.map(({ name }) => name));
  const names = machines.map(({ name }) => name).filter((name) => Object.hasOwn(cluster.state.hostKeys, name));
  const asked = names.toSorted((a, b) => Number(managers.has(b)) - Number(managers.has(a))).slice(0, ASKED.count);
  if (asked.length === 0) return [];

  const outcomes = await withRecordedSwarm(ws.with({ agentCheck: undefined }), cluster, asked, (swarm) =>
    runAll(asked, (name) => swarm.node(name, 'node.health', {}, { timeoutMs: ASKED.timeoutMs }), {
      limit: ASKED.count,
      nameOf: (name) => name,
      signal: ws.signal,
    }),
  ).catch((error: unknown) => failureIn(error) && []);
  return outcomes.flatMap(({ ok, name }) => (ok ? name : []));
}

/**
 * Throws `refused` if one of `drivers` lists none of its recorded machines, although some of them answer. Machines that
 * are really lost do not answer, and a second cloud has no records yet. `fleet` may be the result of a lookup by name.
 */
export async function refuseOtherAccount(
  ws: WorkspaceView,
  fleet: MachineFleet,
  drivers: Iterable<string>,
): Promise<void> {
  for (const driver of new Set(drivers)) {
    const unlisted = usesOwnServers(driver) ? [] : await findUnlisted(ws, fleet, driver);
    const running = await answering(ws, unlisted);
    if (running.length === 0) continue;

    throw new BeltError(
      'refused',
      `${driver} lists no machine of cluster ${ws.clusterName}, although it is running (${compressNames(running)}). The credentials probably belong to another account, project or HOME.`,
      {
        hint: {
          commands: [cmd`belt cluster config`],
          text: "Use the credentials of the cluster's account. Another environment requires its own cluster name and store.",
        },
      },
    );
  }
}
