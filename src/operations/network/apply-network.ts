/**
 * Updates firewall rules and agent endpoints from the clouds' lists. Rules come first, because agents may be
 * unreachable without them.
 */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { BeltError, isBeltError, type Outcome, cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import type { StateStore } from '../../state/store.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { RuleChange } from '../../provision/firewall.ts';
import { compressNames } from '../../range/compress.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { pushEndpoints, recordNodeAddresses } from '../../swarm/network/update-endpoints.ts';
import { openPaths, syncServicePortsWithLock } from '../../workspace/network/network-plan.ts';
import { syncFirewalls } from '../../workspace/sync-firewalls.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { agentCache, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { requireSwarmPort } from '../../workspace/network/data-path-port.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { shareConfigIfPossible } from '../controller/share-config.ts';

export interface AppliedNetwork {
  readonly rules: readonly RuleChange[];
  /** Nodes whose new addresses were recorded. */
  readonly moved: readonly string[];
  /** Machines whose agents did not receive the managers' addresses. */
  readonly untold: readonly string[];
}

/** Throws `config` if a cloud would reject the rules, `refused` if they would break overlays, or an agent's error. */
export async function applyNetwork(ws: Workspace, bootMs?: number): Promise<AppliedNetwork> {
  const cluster = ws.cluster();
  // The engines of booting machines cannot be queried yet.
  if (bootMs === undefined) await requireSwarmPort(ws, networkSettings(await ws.settings()).rules.dataPathPort);
  const rules = await syncFirewalls(ws);
  const hasSwarm = agentCache(cluster.files).managers.length > 0;
  if (!hasSwarm) return { rules, moved: [], untold: [] };
  const outcomes = await notifyAgents(ws, bootMs);
  await shareConfigIfPossible(ws);
  // Managers that were unreachable until the rules changed may report different labels.
  return { rules: [...rules, ...(await syncServicePortsWithLock(ws))], ...outcomes };
}

/** Sends the managers' addresses to the agents. Throws if no agent received them. */
function notifyAgents(ws: Workspace, bootMs?: number): Promise<Pick<AppliedNetwork, 'moved' | 'untold'>> {
  return withSwarmAccess(ws, async (access, { store }) => {
    const machines = runningNodes(access, store);
    const all = await ws.during('tell', 'updating agents', machines.length, (report) =>
      pushEndpoints(access, machines, report, bootMs),
    );
    ws.signal.throwIfAborted();
    const outcomes = await withoutRemovedNodes(access.swarm, all);
    const failure = outcomeError(outcomes, 'updated');
    if (failure !== null && outcomes.every(({ ok }) => !ok))
      throw new BeltError(failure.code, failure.message, {
        hint: {
          commands: [cmd`belt ls`, cmd`belt network apply`],
          text: 'Check that the machines are running, then apply the network again.',
        },
      });
    if (failure !== null) ws.tell('agent_problem', failure.message);
    const untold = outcomes.filter(({ ok }) => !ok).map(({ name }) => name);
    const moved = await recordNodeAddresses(access, machines);
    // An agent reads its own private address and network from a file that only a bootstrap writes.
    const hosts = compressNames(moved.filter((name) => usesOwnServers(store.state.machines[name]?.driver)));
    if (hosts !== '')
      ws.tell(
        'host_moved',
        `The address of ${hosts} changed. To update the agent configuration, run ${formatCommand(cmd`belt bootstrap ${hosts}`)}`,
      );
    return { moved, untold };
  });
}

/** Machines with agents, except those that are known to be off. */
function runningNodes({ swarm }: SwarmAccess, { state }: StateStore): Machine[] {
  const nodes = new Set(swarm.cache.bootstrapped);
  return Object.values(state.machines).filter(({ name, status }) => nodes.has(name) && status !== 'off');
}

/** A former node has no agent or a revoked certificate, and requires no managers until it rejoins. */
async function withoutRemovedNodes(swarm: SwarmAccess['swarm'], outcomes: readonly Outcome[]): Promise<Outcome[]> {
  if (outcomes.every(({ ok }) => ok)) return [...outcomes];
  const { nodes } = await swarm.cluster('cluster.nodes', {}).catch((error: unknown) => {
    if (!isBeltError(error)) throw error;
    return { nodes: null };
  });
  return outcomes.filter((one) => one.ok || nodes === null || nodes.some(({ name }) => name === one.name));
}

/** How long machines that were just started may take to accept connections, ms. */
const BOOT_MS = 90_000;

/** Like {@link syncAddresses}, for an operation that holds the cluster lock. Throws the agents' errors. */
export async function syncAddressesLocked(
  ws: WorkspaceView,
  access: SwarmAccess,
  store: StateStore,
  before: ReadonlyMap<string, string | null>,
): Promise<void> {
  const { machines } = store.state;
  const isMoved = ([name, address]: [string, string | null]): boolean =>
    (machines[name]?.publicIpv4 ?? address) !== address;
  if (![...before].some(isMoved)) return;
  await openPaths(ws, store, {});
  const running = runningNodes(access, store);
  const failure = outcomeError(await pushEndpoints(access, running, () => undefined, BOOT_MS), 'updated');
  if (failure !== null) throw failure;
  await recordNodeAddresses(access, running);
}

/**
 * After a start, propagates changed public addresses to rules, agents and the cluster, and returns whether any changed.
 * A failure is only a warning, because the machines are running.
 */
export async function syncAddresses(ws: Workspace, before: ReadonlyMap<string, string | null>): Promise<boolean> {
  const { state, files } = ws.cluster();
  const nodes = new Set(agentCache(files).bootstrapped);
  const moved = [...before].filter(([name, address]) => {
    const current = state.machines[name]?.publicIpv4 ?? null;
    return nodes.has(name) && current !== null && current !== address;
  });
  if (moved.length === 0) return false;
  try {
    await applyNetwork(ws, BOOT_MS);
  } catch (error) {
    ws.signal.throwIfAborted();
    if (!isBeltError(error)) throw error;
    const movedNames = moved.map(([name]) => name).join(', ');
    ws.tell(
      'agent_problem',
      `The address of ${movedNames} changed, but updating the cluster failed: ${error.message}. Run belt network apply to retry.`,
    );
  }
  return true;
}
