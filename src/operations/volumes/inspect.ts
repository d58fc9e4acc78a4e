/** Finds out what data machines hold, with whatever parts of the cluster still answer. */
import { isBeltError } from '../../errors.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { listNodes, type NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { neverReported, readData } from '../../swarm/volumes/read-data.ts';
import { type DataHost, withRecordedCopies } from '../../planning/volumes/at-risk.ts';
import type { NodeData } from '../../planning/volumes/model.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { currentFleet } from '../../workspace/inventory/clouds.ts';
import { agentCache, engineSpec, withSwarm } from '../../workspace/swarm-session.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { copyHostOf } from '../../swarm/volumes/read-view.ts';
import { isBindPath, isOnMachine } from '../../planning/volumes/copies.ts';
import { currentDisk } from '../../planning/disks/record.ts';
import { readRestores } from '../../swarm/records/restores.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { withDiskItems } from '../../planning/volumes/locate-disks.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';

/** The nodes, and what Swarm runs on them. `workload` is null if there are no engines, or Docker does not answer. */
export interface ClusterWorkload {
  readonly rows: readonly NodeRow[];
  readonly workload: Workload | null;
  /** Machines that are known to have been nodes. */
  readonly former?: readonly string[];
}

export interface Inspection extends ClusterWorkload {
  readonly hosts: readonly DataHost[];
}

const NO_DATA: NodeData = { source: 'none' };

/** The data on each of `names`. Rejects only with `interrupted`, or if the cluster's configuration is invalid. */
export async function inspectHosts(
  ws: WorkspaceView,
  swarm: Swarm,
  { rows, workload, former = [] }: ClusterWorkload,
  names: readonly string[],
  cluster: ClusterView = ws.cluster(),
): Promise<DataHost[]> {
  const nodes = new Map(rows.map((row) => [row.name, row]));
  const outsiders = names.filter((name) => !nodes.has(name) && swarm.driverOf(name) !== 'local');
  const isUnknown = (name: string): boolean => swarm.cache.keyOf(name) === undefined && !former.includes(name);
  const unused = new Set(await neverJoined(swarm, outsiders.filter(isUnknown), ws.signal));
  const mayHaveEngine = (name: string): boolean => {
    const row = nodes.get(name);
    if (row !== undefined) return row.engine === 'docker' || row.dockerId !== null;
    return swarm.driverOf(name) !== 'local' && !unused.has(name);
  };
  const targets = names.filter(mayHaveEngine).map((name) => ({ name, isNode: nodes.has(name) }));
  const data = await readData(swarm, targets, workload, ws.signal);
  const unreachable = [...data].filter(([, { source }]) => source === 'unknown' || source === 'report');
  if (unreachable.length > 0) {
    const { machines, missing } = await currentFleet(ws, cluster, names);
    const existing = new Set(machines.map(({ name }) => name));
    for (const { name } of missing) existing.delete(name);
    const installsEngines = (await engineSpec(ws)).kind === 'docker';
    for (const [name, { source }] of unreachable) {
      const neverHadEngine = source === 'unknown' && !nodes.has(name) && !installsEngines;
      if (neverHadEngine || !existing.has(name)) data.delete(name);
    }
  }
  const hasItems = [...data.values()].some(
    (one) => one.source === 'report' || ('items' in one && one.items.length > 0),
  );
  const isLive = [...data.values()].some(({ source }) => source === 'live');
  const entries = hasItems || isLive ? [...(await readDataRecord(lastKnownRecords(swarm))).values()] : [];
  const disks = hasItems ? await readDisks(lastKnownRecords(swarm)) : [];
  const copies = Map.groupBy(
    entries.flatMap(({ name, copies: all }) => all.map((copy) => ({ ...copy, name }))),
    ({ machine }) => machine,
  );

  // An agent only knows the paths that a container has mounted, and a restore can fill a path before that.
  for (const target of targets) {
    const { machine } = copyHostOf(swarm, { name: target.name, id: '' });
    const paths = unscannedPaths(data.get(target.name), copies.get(machine ?? '') ?? []);
    if (paths.length === 0) continue;
    for (const [name, own] of await readData(swarm, [target], workload, ws.signal, paths)) data.set(name, own);
  }

  return names.map((name) => {
    const host = copyHostOf(swarm, { name, id: nodes.get(name)?.id ?? '' });
    const own = (copies.get(host.machine ?? '') ?? []).filter(
      (copy) => copy.nodeId === host.nodeId || isOnMachine(copy, host),
    );
    // The copies of a machine that has left the swarm are recorded as lost.
    const expected = own.filter(({ state }) => state !== 'lost' || !nodes.has(name));
    const local = expected.filter((copy) => currentDisk(copy.name, { disks }) === undefined);
    const found = withRecordedCopies(data.get(name) ?? NO_DATA, local);
    return {
      name,
      dockerId: nodes.get(name)?.dockerId ?? null,
      // Without a manager, nothing shows that a node has lost its disk.
      data: rows.length === 0 ? found : withDiskItems(name, found, { disks }),
      superseded: own.filter(({ state }) => state === 'superseded').map((copy) => copy.name),
      backups: new Map(
        own.flatMap((copy) => (copy.state === 'current' && copy.backup ? [[copy.name, copy.backup]] : [])),
      ),
    };
  });
}

function unscannedPaths(data: NodeData | undefined, copies: readonly { readonly name: string }[]): string[] {
  if (data?.source !== 'live') return [];
  return copies
    .map(({ name }) => name)
    .filter((name) => isBindPath(name) && !data.items.some((item) => item.name === name));
}

/** The `names` that never were nodes. Asks the managers, because a controller or colleague may have joined them. */
async function neverJoined(swarm: Swarm, names: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
  if (names.length === 0 || swarm.cache.managers.length === 0) return names;

  const unreported = await neverReported(swarm, names, signal);
  if (unreported.length === 0) return unreported;

  // A restored swarm has no reports from a surviving machine that it has yet to reach.
  if ((await swarm.survey()).leader === null) {
    const record = await readDataRecord(lastKnownRecords(swarm));
    const holders = new Set([...record.values()].flatMap(({ copies }) => copies.map(({ node }) => node)));
    return unreported.filter((name) => !holders.has(name));
  }

  const { cluster, data } = await readRestores(swarm);
  // A machine of unknown age may be older than the restore.
  const createdAt = (name: string): number => Date.parse(swarm.machine(name)?.createdAt ?? '') || 0;
  const isSurvivor = (name: string): boolean =>
    data.some(({ node }) => node === name) && createdAt(name) < (cluster?.startedAt ?? 0);
  return unreported.filter((name) => !isSurvivor(name));
}

/** As much of the workload as the managers report. Without quorum, that is the last known list of nodes. */
export async function readClusterWorkload(swarm: Swarm): Promise<ClusterWorkload> {
  if (swarm.cache.managers.length === 0) return { rows: [], workload: null };
  const list = await listNodes(swarm).catch(unlessInterrupted);
  const rows = list?.nodes ?? [];
  // Docker takes half a minute to report that it has no quorum.
  const isReadable = list?.stale === null && rows.some(({ dockerId }) => dockerId !== null);
  return { rows, workload: isReadable ? await readWorkload(swarm).catch(unlessInterrupted) : null };
}

function unlessInterrupted(error: unknown): null {
  if (!isBeltError(error) || error.code === 'interrupted') throw error;
  return null;
}

/** Whether any of `names` could have an engine. If not, nothing has to be contacted. */
export function mayHoldData(cluster: ClusterView, names: readonly string[]): boolean {
  if (!cluster.exists || names.every((name) => cluster.state.machines[name]?.driver === 'local')) return false;
  const cache = agentCache(cluster.files);
  return cache.managers.length > 0 || names.some((name) => cache.keyOf(name) !== undefined);
}

/** Like {@link inspectMachines}, without the nodes whose agent and engine are down. A scan of a hung one takes 30 s. */
export function inspectRunning(ws: WorkspaceView, names: readonly string[]): Promise<Inspection> {
  if (!mayHoldData(ws.cluster(), names)) return Promise.resolve({ rows: [], workload: null, hosts: [] });
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const found = await readClusterWorkload(swarm);
    const hasLeft = ({ dockerId }: NodeRow): boolean =>
      found.workload?.nodes.some(({ id, ready }) => id === dockerId && !ready) === true;
    const down = new Set(found.rows.flatMap((row) => (isAgentDown(row) && hasLeft(row) ? row.name : [])));
    const running = names.filter((name) => !down.has(name));
    return { ...found, hosts: await inspectHosts(ws, swarm, found, running) };
  });
}

/** Reads the workload and the data on `names` over a connection of its own. Null stands for all machines and nodes. */
export function inspectMachines(ws: WorkspaceView, names: readonly string[] | null): Promise<Inspection> {
  const cluster = ws.cluster();
  const machines = Object.keys(cluster.state.machines);
  if (!mayHoldData(cluster, names ?? machines)) return Promise.resolve({ rows: [], workload: null, hosts: [] });
  return withSwarm(ws, cluster, async (swarm) => {
    const workload = await readClusterWorkload(swarm);
    const requested = names ?? [...new Set([...workload.rows.map(({ name }) => name), ...machines])];
    return { ...workload, hosts: await inspectHosts(ws, swarm, workload, requested) };
  });
}
