/** Moves a running swarm to the mesh before its engines would use public addresses, and repairs one that is exposed. */
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort } from '../../net/addresses.ts';
import type { Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists } from '../../state/cluster.ts';
import { readDockerNodes, readServices } from '../../swarm/tasks/read-workload.ts';
import { networkDecision } from '../../workspace/network/network-decision.ts';
import { DryRun, endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { machinesFor } from '../hosts/check-ports.ts';
import { requireFitJoiners } from '../hosts/fit-joiners.ts';
import { listedHosts } from '../hosts/host-list.ts';
import { serversAmong, syncHostRules } from '../hosts/host-rules.ts';
import { type OwnLogin, ownLogin } from '../hosts/host-shells.ts';
import { requireMeshPort } from '../hosts/mesh-port.ts';
import { ownRoute } from '../hosts/routes.ts';
import { migrateNetwork } from './migrate-network.ts';
import { describeMigrationOutage } from './migration-outage.ts';
import { SSH_PORT } from '../../net/ports.ts';
import { describeUnencrypted } from '../../planning/network/kind.ts';

export interface MeshMigration {
  readonly steps: readonly Step[];
  readonly nodes: readonly Machine[];
  /** The servers that join afterwards, as far as they are known. */
  readonly joiners: readonly Machine[];
}

const MOVE =
  "encrypt the traffic between public addresses: migrate to the WireGuard mesh, which restarts each node's tasks";

export const isMigration = (step: Step): boolean => step.do === 'move' && step.why === MOVE;

async function readNetwork(ws: Workspace) {
  return withSwarm(ws, requireCluster(ws), async (swarm) => {
    const { network } = await swarm.cluster('cluster.status', {});
    const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
    const nodes = rows.flatMap(({ name }) => swarm.machine(name) ?? []);
    return { current: network.kind, isEntering: network.phase === 'entering', rows, nodes };
  });
}

/** The machines of these names. A name without a machine becomes its entry of `generic.hosts`, or any unnamed entry. */
async function joinersNamed(ws: Workspace, names: readonly string[]): Promise<Machine[]> {
  const { machines } = ws.cluster().state;
  const recorded = names.flatMap((name) => machines[name] ?? []);
  const missing = names.filter((name) => machines[name] === undefined);
  if (missing.length === 0) return recorded;

  const listed = await listedHosts(ws);
  const claimed = new Set(Object.values(machines).map(({ id }) => id));
  const free = listed.filter(
    ({ name, address, port = SSH_PORT }) => !name && !claimed.has(joinHostPort(address, port)),
  );
  const entries = missing.flatMap((name) => {
    const entry = listed.find((one) => one.name === name) ?? free.shift();
    return entry === undefined ? [] : { ...entry, name };
  });
  return [...recorded, ...(await machinesFor(ws, entries))];
}

const migrationOf = (nodes: readonly Machine[], joiners: readonly Machine[]): MeshMigration => ({
  steps: stepOn(
    'move',
    nodes.map(({ name }) => name),
    MOVE,
  ),
  nodes,
  joiners,
});

/** The migration that must precede the join of `names`, or null. A name may belong to a machine that is not known yet. */
export async function planMeshMigration(ws: Workspace, names: readonly string[]): Promise<MeshMigration | null> {
  if (names.length === 0 || !clusterExists(ws.home, ws.clusterName)) return null;
  const { files, state } = ws.cluster();
  const hasServers = Object.values(state.machines).some(({ driver }) => usesOwnServers(driver));
  if (!hasServers || agentCache(files).managers.length === 0) return null;

  const { current, isEntering, rows, nodes } = await readNetwork(ws);
  const strangers = names.filter((name) => !rows.some((row) => row.name === name));
  const joiners = await joinersNamed(ws, strangers);
  const unknownJoiners = strangers.length - joiners.length;
  const { migrates, isExposed, why } = await networkDecision(ws, { current, nodes, joiners, unknownJoiners });
  if (isExposed) ws.tell('ports_exposed', `${describeUnencrypted(why)}. Run: belt network secure`);
  return migrates || (isEntering && strangers.length > 0) ? migrationOf(nodes, joiners) : null;
}

export async function warnOfMigration(ws: Workspace, { nodes }: MeshMigration): Promise<void> {
  const names = nodes.map(({ name }) => name);
  const outage = await describeMigrationOutage(ws, names);
  if (outage !== null) ws.tell('work_moves', outage);
}

/** The user's own logins on the joiners that do not have the cluster's key yet. */
async function loginsOn(ws: Workspace, joiners: readonly Machine[]): Promise<Map<string, OwnLogin>> {
  const logins = new Map<string, OwnLogin>();
  for (const { name, sshUser, id } of joiners.filter((one) => !(one.name in ws.cluster().state.machines))) {
    const route = await ownRoute(ws, `${sshUser}@${id}`).catch(failureIn);
    if (!isBeltError(route)) logins.set(name, ownLogin(ws, route));
  }
  return logins;
}

/** Docker's ports close outside the mesh, which would cut off a node that belt cannot move. */
async function refuseNodesWithoutAgent(ws: Workspace): Promise<void> {
  const strangers = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const ids = new Set(nodes.map(({ dockerId }) => dockerId));
    return (await readDockerNodes(swarm)).filter(
      ({ id, ready, labels }) => ready && !ids.has(id) && !labels['belt.driver'],
    );
  });
  if (strangers.length === 0) return;

  const names = compressNames(strangers.map(({ hostname }) => hostname));
  throw new BeltError('refused', `Cannot migrate to the mesh, because ${names} has no agent`, {
    hint: cmd`belt swarm adopt ${agentCache(ws.cluster().files).managers[0]?.name ?? { placeholder: 'manager' }}`,
  });
}

/** Throws before any task restarts if a joiner is unfit, or the mesh's port is closed on a machine. Safe to rerun. */
export async function migrateToMesh(ws: Workspace, { nodes, joiners }: Omit<MeshMigration, 'steps'>): Promise<void> {
  await refuseNodesWithoutAgent(ws);
  const [hub] = nodes;
  if (hub !== undefined && joiners.length > 0)
    await requireMeshPort(ws, { hub, others: joiners, logins: await loginsOn(ws, joiners) });
  await requireFitJoiners(ws, { machines: joiners, usesMesh: true });

  await migrateNetwork(ws, { to: 'mesh', parallel: '1' }, { allowQuorumLoss: nodes.length < 3 });
}

/** Asks only if a service would restart. */
async function confirmMigration(ws: Workspace, migration: MeshMigration): Promise<void> {
  await warnOfMigration(ws, migration);
  if ((await withSwarm(ws, ws.cluster(), readServices)).length === 0) return;

  const names = compressNames(migration.nodes.map(({ name }) => name));
  const message = `The engines would use public addresses. Migrate to the WireGuard mesh, and restart the tasks on ${names}?`;
  await ws.ask({ code: 'apply', message, default: false });
}

/** For a command that admits `names` later. A dry run only reports the migration. */
export async function migrateBeforeJoin(ws: Workspace, names: readonly string[]): Promise<void> {
  const migration = await planMeshMigration(ws, names);
  if (migration === null) return;

  ws.tell(
    'network_kind',
    'The swarm first migrates to the WireGuard mesh, because its engines would use public addresses.',
  );
  if (ws.choice.dryRun) return warnOfMigration(ws, migration);
  await confirmMigration(ws, migration);
  await migrateToMesh(ws, migration);
}

/** Runs an operation that joins some of `names`. Its dry run validates it, and names the joiners, before any migration. */
export async function joinSecurely<T>(
  ws: Workspace,
  names: readonly string[],
  join: (ws: Workspace) => Promise<T>,
): Promise<T> {
  const recorded = clusterExists(ws.home, ws.clusterName) ? ws.cluster().state.machines : {};
  const known = names.filter((name) => name in recorded);
  // The operation explains a lost quorum itself.
  const migration = await planMeshMigration(ws, known).catch(failureIn);
  if (migration === null || isBeltError(migration, 'no_quorum')) return join(ws);
  if (isBeltError(migration)) throw migration;

  const steps = await join(ws.with({ dryRun: true })).then(
    () => [],
    (error: unknown) => (error instanceof DryRun ? error.preview.steps : Promise.reject(error)),
  );
  await migrateBeforeJoin(ws, joinersIn(steps));
  return join(ws);
}

export const joinersIn = (steps: readonly Step[]): string[] =>
  steps.flatMap((step) => (step.do === 'join' ? step.on : []));

/** `belt network secure`. Returns the steps that it has run. */
export async function secureNetwork(ws: Workspace): Promise<readonly Step[]> {
  const { current, isEntering, nodes } = await readNetwork(ws);
  const { isExposed } = await networkDecision(ws, { current, nodes });
  const migration = isExposed || isEntering ? migrationOf(nodes, []) : null;

  const servers = current === 'mesh' && !isEntering ? [] : await serversAmong(ws, nodes);
  const closing = stepOn(
    'close',
    servers.map(({ name }) => name),
    "admit only the nodes to Docker's swarm ports",
  );
  const steps = [...closing, ...(migration?.steps ?? [])];
  if (migration !== null && ws.choice.dryRun) await warnOfMigration(ws, migration);
  endDryRun(ws, steps);
  if (steps.length === 0) return steps;

  if (migration !== null) await confirmMigration(ws, migration);
  await propose(ws, steps);
  await withLeasedSwarm(ws, (leased, swarm) =>
    leased.during('change', "closing Docker's ports", null, () => syncHostRules(leased, swarm, 'install')),
  );
  if (migration !== null) await migrateToMesh(ws, migration);
  return steps;
}
