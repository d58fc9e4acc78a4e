/** Sends changed manager addresses to agents, over SSH if needed. The cluster records them once it has quorum again. */
import { BeltError, isBeltError, type Outcome, cmd } from '../../errors.ts';
import { AGENT_PORT } from '../../net/ports.ts';
import type { Machine } from '../../machines/machine.ts';
import { fanOut } from '../../concurrency/fan-out.ts';
import { lookFor, whileFailing } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { compareNames } from '../../range/compare-names.ts';
import { openBridge } from '../../ssh/bridge.ts';
import type { CallParams } from '../../swarm-agent/protocol/calls.ts';
import { agentAddress } from '../client/agent-address.ts';
import type { Report } from '../../machines/progress.ts';
import type { SwarmAccess } from '../client/access.ts';
import { hasQuorum } from '../../planning/swarm/survey.ts';

/** How long the managers may take to reconnect at their new addresses, and the poll interval, in ms. */
const QUORUM = { forMs: 30_000, everyMs: 500 } as const;
/** The SSH login timeout in ms. A machine that is not already running is skipped. */
const SSH_MS = 5_000;
/** The poll interval for an agent that is not listening yet, in ms. */
const AGENT_POLL_MS = 500;
/** Nodes whose addresses the leader compares at once. */
const ADDRESS_CONCURRENCY = 32;

/** Sends the current addresses to each agent. Returns outcomes in input order. `bootMs` is the SSH login timeout. */
export function pushEndpoints(
  access: SwarmAccess,
  machines: readonly Machine[],
  report: Report,
  bootMs: number = SSH_MS,
): Promise<Outcome[]> {
  const { swarm, signal, limit } = access;
  const byName = new Map(machines.map((machine) => [machine.name, machine]));
  const managers = swarm.cache.managers.flatMap(({ id, name }) => {
    const machine = byName.get(name);
    return machine === undefined ? [] : [{ id, address: agentAddress(machine), privateIpv4: machine.privateIpv4 }];
  });
  return runAll(
    machines,
    async (machine) => {
      const params = { address: agentAddress(machine), publicIpv4: machine.publicIpv4, managers };
      try {
        await swarm.node(machine.name, 'node.endpoints', params);
      } catch (error) {
        if (!isBeltError(error, 'unreachable')) throw error;
        await notifyOverSsh(access, machine, params, bootMs);
      }
    },
    {
      limit,
      signal,
      nameOf: ({ name }) => name,
      onDone: (_outcome, done, failed) => report({ done, failed }),
    },
  );
}

/**
 * Makes the call through SSH. After a start, SSH is up before the agent, so the agent gets the machine's boot timeout.
 * The tunnel stays open for managers and moved nodes, which receive more calls.
 */
async function notifyOverSsh(
  { swarm, connections, signal }: SwarmAccess,
  machine: Machine,
  params: CallParams<'node.endpoints'>,
  bootMs: number,
): Promise<void> {
  const end = performance.now() + bootMs;
  const connection = await connections.connect(machine, signal, bootMs);
  const bridge = await openBridge(() => connection.forward('127.0.0.1', AGENT_PORT));
  const closeTunnel = swarm.detours.open(machine.name, {
    address: bridge.address,
    close: () => void bridge.close().then(() => connection.close()),
  });
  const polling = { forMs: end - performance.now(), everyMs: AGENT_POLL_MS };
  const notify = () => swarm.node(machine.name, 'node.endpoints', params);
  const { changed } = await whileFailing('unreachable', notify, polling, signal);
  if (!changed && !swarm.cache.managers.some(({ name }) => name === machine.name)) closeTunnel();
}

/** Waits for a leader. Throws `no_quorum` if the managers do not reconnect in time. */
async function awaitLeader({ swarm, signal }: SwarmAccess): Promise<void> {
  const findLeader = async (): Promise<string | null> => {
    swarm.forgetSurvey();
    const survey = await swarm.survey();
    return hasQuorum(survey) ? survey.leader : null;
  };
  if ((await lookFor(findLeader, QUORUM, signal)) === null)
    throw new BeltError('no_quorum', 'Timed out waiting for the managers to reconnect to each other', {
      hint: { commands: [cmd`belt network --check`, cmd`belt swarm status`] },
    });
}

/** Waits for quorum, then records the nodes' addresses. Returns the names of the nodes whose addresses changed. */
export async function recordNodeAddresses(access: SwarmAccess, machines: readonly Machine[]): Promise<string[]> {
  const { swarm } = access;
  await awaitLeader(access);
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const known = new Map(nodes.map(({ name, address }) => [name, address]));
  const recordAddress = async (machine: Machine): Promise<string[]> => {
    const { name: node, publicIpv4, privateIpv4, network } = machine;
    const address = agentAddress(machine);
    const { changed } = await swarm.cluster('nodes.place', { node, address, publicIpv4, privateIpv4, network });
    if (!changed && address === known.get(node)) return [];
    // The node's certificate lists its addresses, which the docker client verifies.
    await swarm.node(node, 'node.renew', {}).catch(() => undefined);
    return [node];
  };
  const nodeMachines = machines.filter(({ name }) => known.has(name));
  const isUnchanged = (machine: Machine): boolean => agentAddress(machine) === known.get(machine.name);
  const moved: string[] = [];
  // Raft changes the address of one member at a time.
  for (const machine of nodeMachines) if (!isUnchanged(machine)) moved.push(...(await recordAddress(machine)));
  // The list of nodes has no private addresses: the leader compares them.
  for await (const name of fanOut(nodeMachines.filter(isUnchanged), ADDRESS_CONCURRENCY, recordAddress))
    moved.push(name);
  return moved.sort(compareNames);
}
