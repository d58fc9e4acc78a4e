/**
 * Closes Docker's swarm ports on existing servers to everything but the swarm's nodes. The mesh has its own rules.
 *
 * The rules are installed when belt starts a swarm, and by `belt network secure`. From then on the servers are their record:
 * a swarm has rules if one of its servers does, so an interrupted command, a restore or a new adoption cannot lose track of
 * them. Before machines join, the rules admit all of the cluster's machines, because joins overlap and machines pass Node.js
 * to each other on port 2377. When the nodes have changed, the rules are narrowed to the nodes.
 */
import { hash } from 'node:crypto';

import { within } from '../../concurrency/clock.ts';
import { together } from '../../concurrency/together.ts';
import { BeltError, cmd, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError, throwFailure } from '../../machines/outcome-error.ts';
import { dockerAddresses, memberList, recordedAddresses, swarmPorts } from '../../planning/network/members.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { isAgentDown, isAgentReady } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { HostShell } from '../../swarm/adoption/inspect-host.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import {
  digestOf,
  type HostRules,
  type InstalledRules,
  readRules,
  writeRules,
} from '../../swarm/network/host-rules.ts';
import { hostRulesRecord } from '../../swarm/records/host-rules.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { agentCache, engineSpec } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { machineShell, onHosts } from './host-shells.ts';

const SCRIPT_MS = 60_000;
/** How many servers are asked whether the swarm has rules. */
const SAMPLE = 3;
/** The record's digest while the rules may admit machines that are not nodes. */
const WIDENED = 'widened';

/** A server on loopback is this computer. */
export async function serversAmong(ws: WorkspaceView, machines: readonly Machine[]): Promise<Machine[]> {
  if ((await engineSpec(ws)).kind === 'none') return [];
  return machines.filter((one) => usesOwnServers(one.driver) && operatorAddress(one)?.startsWith('127.') !== true);
}

const machinesOf = (ws: WorkspaceView): Machine[] => Object.values(ws.cluster().state.machines);

function onServers<T>(
  ws: WorkspaceView,
  servers: readonly Machine[],
  act: (shell: HostShell) => Promise<T>,
): Promise<Outcome<T>[]> {
  return onHosts(ws, servers, (server) => {
    const signal = within(SCRIPT_MS, ws.signal);
    return act(machineShell(ws, server, signal)).catch((error: unknown) => {
      throw signal.aborted ? new BeltError('timeout', `Timed out waiting for ${server.name}`) : error;
    });
  });
}

const valuesOf = <T>(outcomes: readonly Outcome<T>[]): T[] => outcomes.flatMap((one) => (one.ok ? [one.value] : []));

async function rulesFor(ws: WorkspaceView, addresses: readonly string[]): Promise<HostRules> {
  const { dataPathPort, memberBlocks } = networkSettings(await ws.settings()).rules;
  return { ports: swarmPorts(dataPathPort), members: memberList([...addresses, ...memberBlocks]) };
}

async function write(ws: WorkspaceView, servers: readonly Machine[], rules: HostRules): Promise<Outcome[]> {
  return onServers(ws, servers, async (shell) => {
    await writeRules(shell, rules).catch((cause: unknown) => {
      if (!isBeltError(cause, 'remote_command')) throw cause;
      throw new BeltError(cause.code, `Failed to close Docker's ports with iptables: ${cause.message}`, { cause });
    });
    return undefined;
  });
}

/** Installs the rules on the servers among `machines`, before Docker's swarm starts there. */
export async function closeSwarmPorts(ws: WorkspaceView, machines: readonly Machine[]): Promise<void> {
  const servers = await serversAmong(ws, machines);
  if (servers.length === 0) return;

  // A server that is restored may still have the addresses of the surviving nodes.
  const installed = valuesOf(await onServers(ws, servers, (shell) => readRules(shell, { withMembers: true })));
  const rules = await rulesFor(ws, [
    ...installed.flatMap(({ members, addresses }) => [...members, ...addresses]),
    ...[...machinesOf(ws), ...machines].flatMap(recordedAddresses),
  ]);
  throwFailure(await write(ws, servers, rules));
}

interface Members {
  readonly rows: readonly NodeRow[];
  readonly machines: readonly Machine[];
  /** The managers come first. */
  readonly running: readonly Machine[];
  readonly down: readonly Machine[];
}

async function readMembers(ws: WorkspaceView, swarm: Swarm): Promise<Members> {
  const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
  const managersFirst = rows.toSorted((a, b) => Number(b.role === 'manager') - Number(a.role === 'manager'));
  const machines = managersFirst.flatMap(({ name }) => swarm.machine(name) ?? []);
  const servers = await serversAmong(ws, machines);

  const down = new Set(rows.filter(isAgentDown).map(({ name }) => name));
  return {
    rows,
    machines,
    running: servers.filter(({ name }) => !down.has(name)),
    down: servers.filter(({ name }) => down.has(name)),
  };
}

async function readSample(ws: WorkspaceView, { running }: Members): Promise<InstalledRules[]> {
  const outcomes = await onServers(ws, running.slice(0, SAMPLE), (shell) => readRules(shell, { withMembers: true }));
  return valuesOf(outcomes).filter(({ isInstalled }) => isInstalled);
}

/** If the swarm has rules, admits the joiners on every server, and installs the rules on them. Returns their failures. */
export async function admitJoiners(ws: WorkspaceView, swarm: Swarm, joiners: readonly Machine[]): Promise<Outcome[]> {
  if ((await serversAmong(ws, machinesOf(ws))).length === 0) return [];

  const members = await readMembers(ws, swarm);
  const sample = await readSample(ws, members);
  if (sample.length === 0 && (await hostRulesRecord.value(swarm)).digest === null) return [];

  const servers = await serversAmong(ws, joiners);
  const own = valuesOf(await onServers(ws, servers, readRules));
  const rules = await rulesFor(ws, [
    ...sample.flatMap((one) => one.members),
    ...[...sample, ...own].flatMap(({ addresses }) => addresses),
    ...[...machinesOf(ws), ...joiners].flatMap(recordedAddresses),
  ]);
  await hostRulesRecord.merge(swarm, (record) => ({ ...record, digest: WIDENED }), ws.signal);

  const isAdmitted = sample.length > 0 && sample.every(({ digest }) => digest === digestOf(rules));
  const nodes = isAdmitted ? [] : members.running.filter(({ name }) => !servers.some((one) => one.name === name));
  const outcomes = await write(ws, [...servers, ...nodes], rules);

  // The update after the join tries these nodes again, and fails the command.
  const failure = outcomeError(outcomes.slice(servers.length), 'opened to the new nodes');
  if (failure !== null) ws.tell('network_refusal', failure.message);
  return outcomes.slice(0, servers.length).filter(({ ok }) => !ok);
}

async function membersDigest(ws: WorkspaceView, { machines }: Members): Promise<string> {
  const names = machines.map(({ name }) => name).sort();
  return hash('sha256', JSON.stringify([names, await rulesFor(ws, machines.flatMap(recordedAddresses))])).slice(0, 16);
}

/** During a migration, some engines are outside the mesh. */
async function isInMesh(swarm: Swarm): Promise<boolean> {
  const { kind, phase = 'used' } = (await swarm.cluster('cluster.status', {})).network;
  return kind === 'mesh' && phase === 'used';
}

export interface OutdatedRules {
  /** The running servers that require an update, if the nodes or settings have changed since the last one. */
  readonly changed: readonly string[];
  /** The running servers that have missed the last update. */
  readonly behind: readonly string[];
}

/** Compares the record with the nodes. It logs in nowhere. */
export async function findOutdatedRules(ws: WorkspaceView, swarm: Swarm): Promise<OutdatedRules> {
  const [record, isMesh, members] = await Promise.all([
    hostRulesRecord.value(swarm),
    isInMesh(swarm),
    readMembers(ws, swarm),
  ]);
  if (record.digest === null || isMesh) return { changed: [], behind: [] };

  const running = members.running.map(({ name }) => name);
  const missed = new Set(record.behind === '' ? [] : expandRanges([record.behind]));
  return {
    changed: record.digest === (await membersDigest(ws, members)) ? [] : running,
    behind: running.filter((name) => missed.has(name)),
  };
}

interface ServerRules {
  /** One outcome for each running server. */
  readonly read: readonly Outcome<InstalledRules>[];
  /** What every server should have. */
  readonly rules: HostRules;
  /** Docker did not list its nodes, so the rules may admit former ones. */
  readonly isWidened: boolean;
}

async function readServers(
  ws: WorkspaceView,
  swarm: Swarm,
  members: Members,
  { withMembers = false } = {},
): Promise<ServerRules> {
  const { rows, machines, running } = members;
  const [read, listed] = await together(
    onServers(ws, running, (shell) => readRules(shell, { withMembers })),
    readDockerNodes(swarm).catch(failureIn),
  );
  // Docker may require the update to regain its quorum. Without its list, no address can be dropped.
  const others = isBeltError(listed)
    ? (await readSample(ws, members)).flatMap((one) => one.members)
    : dockerAddresses(listed, new Set(rows.map(({ dockerId }) => dockerId)));
  const rules = await rulesFor(ws, [
    ...machines.flatMap(recordedAddresses),
    ...valuesOf(read).flatMap(({ addresses }) => addresses),
    ...others,
  ]);
  return { read, rules, isWidened: isBeltError(listed) };
}

export interface AlteredRules {
  /** The servers whose rules were flushed, removed or edited. */
  readonly altered: readonly string[];
  /** The running servers that did not answer. */
  readonly unread: readonly string[];
}

/** Logs in to the servers of a swarm that has rules, and compares the rules that they have loaded. */
export async function findAlteredRules(ws: WorkspaceView, swarm: Swarm): Promise<AlteredRules> {
  const [record, isMesh, members] = await Promise.all([
    hostRulesRecord.value(swarm),
    isInMesh(swarm),
    readMembers(ws, swarm),
  ]);
  if (record.digest === null || isMesh) return { altered: [], unread: [] };

  const { read, rules, isWidened } = await readServers(ws, swarm, members);
  const unread = read.flatMap(({ ok, name }) => (ok ? [] : name));

  // The members include each server's own addresses, so they are only known if every server has answered.
  const areMembersKnown = !isWidened && unread.length + members.down.length === 0;
  const differs = ({ digest }: InstalledRules): boolean =>
    areMembersKnown ? digest !== digestOf(rules) : digest === null;
  return { altered: read.flatMap((one) => (one.ok && differs(one.value) ? one.name : [])), unread };
}

export interface SurplusMembers {
  /** The servers that admit each source, and whether `member_addresses` still lists it. */
  readonly admitted: ReadonlyMap<string, { readonly names: readonly string[]; readonly isWanted: boolean }>;
  /** The servers that are down or did not answer. */
  readonly unread: readonly string[];
}

/** Logs in to the servers of a swarm that has rules, and finds the sources that they admit besides the nodes. */
export async function findSurplusMembers(ws: WorkspaceView, swarm: Swarm): Promise<SurplusMembers> {
  if ((await hostRulesRecord.value(swarm)).digest === null || (await isInMesh(swarm)))
    return { admitted: new Map(), unread: [] };

  const members = await readMembers(ws, swarm);
  const { read, rules } = await readServers(ws, swarm, members, { withMembers: true });
  const unread = [...members.down, ...read.filter(({ ok }) => !ok)].map(({ name }) => name);

  // The members include each server's own addresses, so a source is only known to be surplus if all have answered.
  const listed = new Set((await rulesFor(ws, [])).members);
  const wanted = new Set(rules.members);
  const isShown = (source: string): boolean => listed.has(source) || (unread.length === 0 && !wanted.has(source));
  const found = read.flatMap((one) =>
    one.ok ? one.value.members.filter(isShown).map((source) => ({ source, name: one.name })) : [],
  );

  const admitted = [...Map.groupBy(found, ({ source }) => source)].map(
    ([source, same]) => [source, { names: same.map(({ name }) => name), isWanted: listed.has(source) }] as const,
  );
  return { admitted: new Map(admitted), unread };
}

/** `follow` trusts the record, `repair` compares every server, and `install` also gives rules to a swarm that has none. */
type SyncMode = 'follow' | 'repair' | 'install';

async function isDue(ws: WorkspaceView, swarm: Swarm, members: Members, mode: SyncMode): Promise<boolean> {
  if (mode === 'install') return true;
  if (await isInMesh(swarm)) return false;
  if ((await hostRulesRecord.value(swarm)).digest === null) return (await readSample(ws, members)).length > 0;
  if (mode === 'repair') return true;

  const { changed, behind } = await findOutdatedRules(ws, swarm);
  return changed.length + behind.length > 0;
}

/**
 * Makes every server admit exactly the nodes, and returns the servers that changed. Requires the lease, or it would shut out
 * the machines that another command is joining. A server that is down is left for later. Throws if another one fails.
 */
export async function syncHostRules(ws: WorkspaceView, swarm: Swarm, mode: SyncMode = 'follow'): Promise<string[]> {
  if ((await serversAmong(ws, machinesOf(ws))).length === 0) return [];
  const members = await readMembers(ws, swarm);
  if (members.running.length === 0 || !(await isDue(ws, swarm, members, mode))) return [];

  const { rows, running, down } = members;
  const { read, rules, isWidened } = await readServers(ws, swarm, members);
  const wanted = digestOf(rules);
  const outdated = running.filter((_, at) => read[at]?.ok === true && read[at].value.digest !== wanted);
  const written = await write(ws, outdated, rules);

  const failures = [...read, ...written].filter(({ ok }) => !ok);
  const behind = compressNames([...down, ...failures].map(({ name }) => name));
  const digest = isWidened ? WIDENED : await membersDigest(ws, members);
  await hostRulesRecord.merge(swarm, () => ({ digest, behind }), ws.signal);

  // A new leader does not know yet which nodes are down.
  const ready = new Set(rows.filter(isAgentReady).map(({ name }) => name));
  const failure = outcomeError(
    failures.filter(({ name }) => ready.has(name)),
    'updated',
  );
  if (failure !== null) throw new BeltError(failure.code, failure.message, { hint: cmd`belt network apply` });
  return outdated.map(({ name }) => name);
}

/** Takes the lease, compares every server, and returns those that changed. */
export async function repairHostRules(ws: Workspace): Promise<string[]> {
  const { files, state } = ws.cluster();
  const servers = await serversAmong(ws, Object.values(state.machines));
  if (servers.length === 0 || agentCache(files).network !== 'private') return [];

  const changed = await withLeasedSwarm(ws, (leased, swarm) => syncHostRules(leased, swarm, 'repair')).catch(failureIn);
  if (!isBeltError(changed)) return changed;
  if (changed.code !== 'no_quorum') throw changed;

  // Managers whose addresses have just been updated take some seconds to elect a leader.
  ws.tell(
    'network_refusal',
    "The servers' firewall rules were not compared, because there is no quorum yet. Rerun the command.",
  );
  return [];
}
