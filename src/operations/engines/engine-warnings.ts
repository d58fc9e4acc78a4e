/** Warnings about Docker Engine versions: known bugs, and a local docker client that cannot talk to an engine. */
import { type NodeEngine, swarmEngineWarnings, upgradeEngineWarnings } from '../../bootstrap/engine-issues.ts';
import { compareEngines } from '../../bootstrap/engine-numbers.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { isBeltError } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { localClientVersion, clientWarnings, mayBeIncompatible } from '../../swarm/upgrade/engine-clients.ts';
import { matchEngines, readMachineEngine, readNodeEngines } from '../../swarm/upgrade/node-engines.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { FleetView } from '../../swarm/nodes/read-fleet.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

type EngineView = Pick<FleetView, 'rows' | 'workload'>;

/** Most agents that are asked for a version which Docker does not list yet. */
const SAMPLE_MAX = 20;

const enginesIn = ({ rows, workload }: EngineView): NodeEngine[] =>
  matchEngines(rows, new Map(workload?.nodes.map(({ id, engineVersion }) => [id, engineVersion])));

/** Known bugs of the swarm's engines. `joined` names new nodes, whose versions reach Docker's list a moment late. */
export async function knownEngineBugs(
  swarm: Swarm,
  signal: AbortSignal,
  joined: readonly string[] = [],
): Promise<string[]> {
  const listed = await swarm.cluster('cluster.nodes', {}).catch((error: unknown) => {
    if (signal.aborted || !isBeltError(error)) throw error;
  });
  const rows: readonly NodeRow[] = listed?.nodes ?? [];
  const known = await readNodeEngines(swarm, rows, signal);
  const missing = new Set(joined);
  for (const { name } of known) missing.delete(name);
  const sample = rows.filter(({ name, engine }) => engine === 'docker' && missing.has(name)).slice(0, SAMPLE_MAX);
  const late = await runAll(
    sample,
    async ({ name, role }) => {
      const version = await readMachineEngine(swarm, name);
      return version === null ? [] : [{ name, role, version }];
    },
    { limit: SAMPLE_MAX, signal, nameOf: ({ name }) => name },
  );
  return swarmEngineWarnings([...known, ...late.flatMap((one) => (one.ok ? one.value : []))]);
}

/** Reports known bugs after `joined` became nodes. */
export async function warnAfterJoin(ws: WorkspaceView, swarm: Swarm, joined: readonly string[]): Promise<void> {
  for (const warning of await knownEngineBugs(swarm, ws.signal, joined)) ws.tell('engine_version', warning);
}

/** Reports known bugs, and engines that the local docker client cannot use. */
export async function warnOfEngines(ws: WorkspaceView, view: EngineView): Promise<void> {
  const engines = enginesIn(view);
  if (engines.length === 0) return;
  const versions = engines.map(({ version }) => version);
  const client = clientWarnings(versions, await localClientVersion(ws.ports.env, ws.signal), null);
  for (const warning of [...swarmEngineWarnings(engines), ...client]) ws.tell('engine_version', warning);
}

/** Reports if the local docker client cannot use this machine's engine. Most clients need no call to find out. */
export async function warnOfClient(ws: WorkspaceView, machine: string): Promise<void> {
  const client = await localClientVersion(ws.ports.env, ws.signal);
  if (client === null || !mayBeIncompatible(client)) return;
  const version = await withSwarm(ws, ws.cluster(), (swarm) => readMachineEngine(swarm, machine));
  for (const warning of clientWarnings(version === null ? [] : [version], client, null))
    ws.tell('engine_version', warning);
}

/** Warnings for an upgrade that gives nodes these package versions, by node name. */
export async function engineUpgradeWarnings(
  { ports, signal }: WorkspaceView,
  view: EngineView,
  changes: ReadonlyMap<string, { readonly version: string }>,
): Promise<string[]> {
  const plain = (version: string): string => /\d+(\.\d+)+/.exec(version)?.[0] ?? version;
  const targets = new Map([...changes].map(([name, { version }]) => [name, plain(version)]));
  const versions = [...new Set(targets.values())];
  const engines = enginesIn(view);
  const isBefore29 = (version: string): boolean => compareEngines(version, '29') < 0;
  const leaving29 = engines.filter(
    ({ name, version }) => !isBefore29(version) && isBefore29(targets.get(name) ?? version),
  );
  const hidden = `Engines before 29 do not see images and containers in the containerd image store, which new installations of 29 use: ${compressNames(leaving29.map(({ name }) => name))} may have to pull images again`;
  return [
    ...upgradeEngineWarnings(engines, targets),
    ...(leaving29.length === 0 ? [] : [hidden]),
    ...(versions.length === 0
      ? []
      : clientWarnings(versions, await localClientVersion(ports.env, signal), view.workload)),
  ];
}
