/**
 * Notices that the hosts of a cluster file already run that cluster, as in a fresh clone of its project. Otherwise
 * `apply` would create a second CA, and could only continue by erasing the hosts' state.
 */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { within } from '../../concurrency/clock.ts';
import { BeltError, cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { joinHostPort, loginText } from '../../net/addresses.ts';
import { AGENT_PORT, SSH_PORT } from '../../net/ports.ts';
import type { Hop } from '../../ssh/bastion.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { clusterExists } from '../../state/cluster.ts';
import { type InspectedHost, inspectHost, membershipOf } from '../../swarm/adoption/inspect-host.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { listedHosts } from './host-list.ts';
import { machineShell, onHosts, ownLogin } from './host-shells.ts';
import { ownRoute, probePort } from './routes.ts';

/** A plan must not wait long for hosts that are off. The bootstrap checks every host again before it changes one. */
const LOOK = { hosts: 50, ms: 10_000 } as const;

interface OccupiedHost {
  /** `USER@HOST[:PORT]` */
  readonly target: string;
  /** Null if the agent's port is open, but no login works. */
  readonly facts: InspectedHost | null;
}

/**
 * For a folder without a swarm. Throws `refused` if a listed host manages a running cluster of the same name, and warns
 * about other hosts that have an agent. Changes nothing.
 */
export async function refuseRunningCluster(ws: WorkspaceView): Promise<void> {
  const occupied = await findOccupiedHosts(ws);
  const managers = occupied.filter(({ facts }) => facts?.isAgentRunning && membershipOf(facts).role === 'manager');

  const own = managers.find(({ facts }) => facts?.clusterName === ws.clusterName);
  if (own !== undefined)
    throw new BeltError(
      'refused',
      `Cluster ${ws.clusterName} is already running on ${own.target}, but this directory does not have its keys. Nothing was changed.`,
      {
        hint: {
          commands: [cmd`belt swarm adopt ${own.target}`],
          text: "Adoption recreates the cluster's folder, and keeps its services and data. To start over, adopt the cluster and then remove it.",
          verbatim: true,
        },
      },
    );
  if (occupied.length === 0) return;

  const adopt = formatCommand(cmd`belt swarm adopt ${managers[0]?.target ?? 'USER@MANAGER'}`);
  ws.tell(
    'another_swarm',
    `An agent that this directory did not install runs on ${listSome(occupied.map(({ target }) => target))}. To manage its cluster from here, run: ${adopt}`,
  );
}

async function findOccupiedHosts(ws: WorkspaceView): Promise<OccupiedHost[]> {
  const cluster = clusterExists(ws.home, ws.clusterName) ? ws.cluster() : null;
  const bootstrapped = cluster === null ? [] : agentCache(cluster.files).bootstrapped;
  const ours = new Set(bootstrapped.map((name) => cluster?.state.machines[name]?.id));
  const options = await ws.driverOptions('generic', await ws.settings());
  const sshUser = String(options['ssh_user'] ?? 'root');
  const hosts = (await listedHosts(ws))
    .map(({ address, user = sshUser, port = SSH_PORT }) => ({
      name: joinHostPort(address, port),
      host: address,
      user,
      port,
    }))
    .filter(({ name }) => !ours.has(name))
    .slice(0, LOOK.hosts);

  const outcomes = await onHosts(ws, hosts, (host) => lookAt(ws, host));
  return outcomes
    .flatMap((one) => (one.ok && one.value !== null ? [one.value] : []))
    .filter(({ facts }) => facts === null || (facts.cluster !== null && facts.cluster !== cluster?.state.cluster.id));
}

/** Null for a host without an agent. A new host gets no login attempt, because sshd penalizes failed ones. */
async function lookAt(
  ws: WorkspaceView,
  { user, host, port }: Pick<Hop, 'user' | 'host' | 'port'>,
): Promise<OccupiedHost | null> {
  const agentPort = await probePort(ws, host, AGENT_PORT);
  if (agentPort === 'closed') return null;

  const target = loginText({ user, host, port });
  const facts = await inspectWithAnyLogin(ws, target, joinHostPort(host, port));
  return facts === null && agentPort === 'filtered' ? null : { target, facts };
}

/** Tries the user's own login, and then the cluster's key if the host is one of its machines. */
async function inspectWithAnyLogin(base: WorkspaceView, target: string, id: string): Promise<InspectedHost | null> {
  const ws = base.with({}, { signal: within(LOOK.ms, base.signal) });
  const facts = await inspectHost(ownLogin(ws, await ownRoute(ws, target)).shell).catch(() => null);
  if (facts !== null || !clusterExists(ws.home, ws.clusterName)) return facts;

  const machine = Object.values(ws.cluster().state.machines).find((one) => usesOwnServers(one.driver) && one.id === id);
  return machine === undefined ? null : inspectHost(machineShell(ws, machine)).catch(() => null);
}
