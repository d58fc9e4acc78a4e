/** Gathers what `diagnoseEngines()` requires. It changes nothing, and works without belt's quorum. */
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { together } from '../../concurrency/together.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { hostOf } from '../../net/addresses.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import type { ObservedEngines, ObservedNode } from '../../planning/engines/findings.ts';
import { isMember, isVoting, type ListedNode, toMember } from '../../planning/engines/members.ts';
import { judgeQuorum } from '../../planning/engines/quorum.ts';
import { isAgentReady, mayAnswer } from '../../planning/nodes/liveness.ts';
import type { EngineFacts } from '../../schemas/engine-facts.ts';
import type { EngineRequest } from '../client/engine-call.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';
import { rewriteNode } from '../nodes/docker-write.ts';

/** Docker blocks for 20 s without a leader. A long list gets more time, and so does an agent whose engine hangs, ms. */
const TIMEOUT_MS = { list: 5_000, write: 10_000, perNode: 1, agent: 12_000 } as const;
/** The number of agents that are asked at once, and in one reading. Managers come first. */
const ASKED = { atOnce: 50, max: 200 } as const;

export interface EngineReading {
  readonly swarm: Swarm;
  readonly signal: AbortSignal;
}

export interface ReadOptions {
  /** Only these nodes are asked for their facts, and the managers if Docker has no quorum. Default: all nodes. */
  readonly nodes?: readonly string[] | undefined;
  /** The nodes that are asked even if Docker lists them as healthy. */
  readonly suspects?: readonly string[] | 'all' | undefined;
  /** belt's nodes, if the caller has them. */
  readonly rows?: readonly NodeRow[] | undefined;
  /** The caller has just failed to get an answer from Docker's managers. */
  readonly isUnlisted?: boolean;
  /** A leader answers reads for up to 20 s after it has lost its followers. With this, its list only counts after a write. */
  readonly provesWrites?: boolean;
  /** The nodes whose agents answer, if the caller knows better than the leader. */
  readonly reachable?: readonly string[] | undefined;
  /** A rebuild has just forced a new cluster. */
  readonly isForced?: boolean | undefined;
}

const toListed = (node: ApiNode): ListedNode => ({
  ...toMember(node),
  hostname: node.Description?.Hostname ?? '',
  role: node.Spec.Role === 'manager' ? 'manager' : 'worker',
  address: node.ManagerStatus?.Addr ? hostOf(node.ManagerStatus.Addr) : (node.Status.Addr ?? ''),
});

/** Null if no manager's engine answers in time. */
async function readListed(
  { swarm, signal }: EngineReading,
  { rows, provesWrites }: ReadOptions,
): Promise<ListedNode[] | null> {
  const size = rows?.length ?? swarm.cache.bootstrapped.length;
  const deadline = within(TIMEOUT_MS.list + size * TIMEOUT_MS.perNode, signal);
  const answer = await swarm.engine({ method: 'GET', path: '/nodes', isProbe: true }, deadline).catch(() => null);
  signal.throwIfAborted();

  const parsed = v.safeParse(v.array(ApiNode), answer);
  const listed = parsed.success ? parsed.output.map(toListed) : null;
  const leader = provesWrites && listed?.find(({ reachability }) => reachability === 'leader');
  if (!leader) return listed;

  const probes = {
    engine: (request: EngineRequest, limit?: AbortSignal) => swarm.engine({ ...request, isProbe: true }, limit),
  };
  const failure = await rewriteNode(probes, leader.id, within(TIMEOUT_MS.write, signal)).catch(() => 'failed');
  return failure === undefined ? listed : null;
}

/** Without belt's quorum, a manager's last known nodes are all that there is. */
async function readRows({ swarm }: EngineReading): Promise<readonly NodeRow[]> {
  const current = await swarm.cluster('cluster.nodes', {}).catch(failureIn);
  if (!isBeltError(current)) return current.nodes;

  const [manager] = current.code === 'no_quorum' ? (await swarm.survey()).reachable : [];
  if (manager === undefined) throw current;
  const { nodes } = await swarm.node(manager, 'node.cluster', {});
  return nodes.map((row) => ({ ...row, status: 'unknown' }));
}

/** Rejects if the agent is unreachable. Null if the machine has no engine. */
export async function readFacts(reading: EngineReading, name: string): Promise<EngineFacts | null> {
  return (await reading.swarm.node(name, 'node.engine', {}, { timeoutMs: TIMEOUT_MS.agent })).facts;
}

/** The nodes whose facts can change the diagnosis. A healthy swarm has none, so it costs one round trip. */
function nodesToAsk(observed: ObservedEngines, { nodes, suspects = [] }: ReadOptions): ObservedNode[] {
  const entries = new Map(observed.listed?.map((entry) => [entry.id, entry]));
  const hasQuorum = judgeQuorum(observed).quorum === 'healthy';
  const wanted = nodes && new Set(nodes);
  const suspected = suspects === 'all' ? null : new Set(suspects);

  const isAsked = ({ name, role, dockerId }: ObservedNode): boolean => {
    if (!hasQuorum && role === 'manager') return true;
    if (wanted?.has(name) === false) return false;
    if (suspected?.has(name) ?? true) return true;

    const entry = entries.get(dockerId ?? '');
    return hasQuorum && (entry?.state !== 'ready' || (isMember(entry) && !isVoting(entry)));
  };
  return observed.nodes
    .filter((node) => node.isReachable && isAsked(node))
    .toSorted((a, b) => Number(b.role === 'manager') - Number(a.role === 'manager'))
    .slice(0, ASKED.max);
}

/** Throws `no_quorum` if no manager's agent answers. */
export async function readEngines(reading: EngineReading, options: ReadOptions = {}): Promise<ObservedEngines> {
  const [rows, listed] = await together(
    options.rows ?? readRows(reading),
    options.isUnlisted ? null : readListed(reading, options),
  );
  const nodes = rows
    .filter(({ engine }) => engine === 'docker')
    .map(({ name, role, dockerId, labels, status }) => ({
      name,
      role,
      dockerId,
      labels,
      isReachable: options.reachable?.includes(name) ?? mayAnswer({ status }),
      facts: null,
    }));

  const names = nodesToAsk({ nodes, listed }, options).map(({ name }) => name);
  const limits = { limit: ASKED.atOnce, signal: reading.signal, nameOf: String };
  const outcomes = await runAll(names, (name) => readFacts(reading, name), limits);
  reading.signal.throwIfAborted();

  const answers = new Map(outcomes.map((outcome) => [outcome.name, outcome]));
  const ready = new Set(rows.flatMap((row) => (isAgentReady(row) ? row.name : [])));
  const withFacts = (node: ObservedNode): ObservedNode => {
    const answer = answers.get(node.name);
    if (answer === undefined) return node;
    // If the leader hears from the agent, Docker's list still counts.
    return answer.ok ? { ...node, facts: answer.value } : { ...node, isReachable: ready.has(node.name) };
  };
  return { nodes: nodes.map(withFacts), listed, isForced: options.isForced };
}
