/** Finds mismatches between a swarm and its machines by querying the agents, Docker and unlisted machines. */
import { runAll } from '../../concurrency/run-all.ts';
import { failureIn } from '../../errors.ts';
import { hostOf } from '../../net/addresses.ts';
import type { MachineFleet } from '../../planning/machines/fleet.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { ENGINE_STOPPED } from '../../swarm/client/engine-call.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { readSettledFleet } from '../../swarm/nodes/read-fleet.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { compareLists, type NodeMismatch } from '../../swarm/nodes/node-mismatches.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';
import { warnOfEngines } from '../engines/engine-warnings.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';

/** The number of machines queried concurrently, and the timeout for each in ms. */
const PROBE_LIMITS = { concurrency: 50, ms: 1_500 } as const;

export interface NodesExamined {
  readonly mismatches: readonly NodeMismatch[];
  /** The address of each node by name, or null if unknown. */
  readonly nodes: ReadonlyMap<string, string> | null;
  /** The agents do not answer, so no other check can run. */
  readonly isSilent?: boolean;
}

/**
 * Checks the nodes, or reports an unreachable swarm. If no managers are known, asks the unknown machines, because
 * another operator may have formed a swarm from them.
 */
export async function examineNodes(
  ws: WorkspaceView,
  cluster: ClusterView,
  { machines: listed, strangers }: Pick<MachineFleet, 'machines' | 'strangers'>,
): Promise<NodesExamined> {
  const none = { mismatches: [], nodes: new Map<string, string>() };
  const cache = agentCache(cluster.files);
  const isNew = cache.managers.length === 0;
  if (isNew && strangers.length === 0) return none;
  const machines = new Set(listed.map(({ name }) => name));
  const running = new Set(listed.flatMap(({ name, status }) => (status === 'active' ? [name] : [])));
  const records = Object.fromEntries(listed.map((one) => [one.name, { ...one, tags: { ...one.tags } }]));
  const seen = { ...cluster, state: { ...cluster.state, machines: records } };
  const discovered = isNew ? strangers.map(({ name }) => name) : undefined;
  const inspect = async (swarm: Swarm): Promise<NodesExamined> => {
    if (isNew && !(await swarm.formed())) return none;
    const { rows, workload } = await readSettledFleet(swarm, ws.signal);
    await warnOfEngines(ws, { rows, workload });
    const listed = new Set(rows.map(({ name }) => name));
    const others = cache.bootstrapped.filter((name) => machines.has(name) && !listed.has(name));
    const responses = await runAll(
      others,
      (name) => swarm.former(name, 'node.health', {}, { timeoutMs: PROBE_LIMITS.ms }),
      {
        limit: PROBE_LIMITS.concurrency,
        signal: ws.signal,
        nameOf: (name) => name,
      },
    );
    // A node that was removed while powered off still reports its former role.
    const lost = responses.flatMap((one) => (one.ok && one.value.role !== 'machine' ? [one.name] : []));
    const unreachable = await diagnoseUnreachable(swarm, rows, running, ws.signal);
    const mismatches = compareLists({ machines, nodes: rows, docker: workload?.nodes ?? null, lost, unreachable });
    return { mismatches, nodes: new Map(rows.map(({ name, address }) => [name, hostOf(address)])) };
  };
  try {
    return await withSwarm(ws, seen, inspect, discovered);
  } catch (error) {
    const { code, message, reason } = failureIn(error);
    ws.tell('swarm_unknown', `Failed to check the swarm's nodes: ${message}`);

    const next = reason === ENGINE_STOPPED || code === 'no_quorum' ? 'belt recover' : 'belt swarm status';
    const unreachable = { finding: 'silent swarm', name: cluster.name, id: null, next } as const;
    return { mismatches: [unreachable], nodes: null, isSilent: code !== 'engine' && code !== 'timeout' };
  }
}

/** Returns advice by name for nodes that are down on running machines, such as from clock skew or a dead agent. */
async function diagnoseUnreachable(
  swarm: Pick<Swarm, 'node'>,
  rows: readonly NodeRow[],
  running: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const down = rows.flatMap((row) => (isAgentDown(row) && running.has(row.name) ? [row.name] : []));
  const responses = await runAll(down, (name) => swarm.node(name, 'node.health', {}, { timeoutMs: PROBE_LIMITS.ms }), {
    limit: PROBE_LIMITS.concurrency,
    signal,
    nameOf: (name) => name,
  });
  return new Map(
    responses.map((one): [string, string] => {
      const command = `belt logs ${one.name}`;
      if (!one.ok && one.error.code === 'certificate') return [one.name, `${one.error.message}: ${one.error.next}`];
      if (!one.ok) return [one.name, `belt recover # starts the agent or the machine; for the cause, run ${command}`];

      const [problem] = one.value.problems;
      return [one.name, problem === undefined ? command : `${quoteMachine(one.name, problem)}: ${command}`];
    }),
  );
}
