/** The nodes as the cluster knows them now, or as a manager last knew them when there is no quorum. */
import type { Pace } from '../../concurrency/clock.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { Availability, NodeRow } from '../../schemas/shapes.ts';
import { isAgentUnknown } from '../../planning/nodes/liveness.ts';
import { compareViews } from '../../planning/swarm/survey.ts';
import type { Swarm } from './swarm.ts';

export type { Availability, NodeRow };

/** How long a running node may take to find a new leader. It pauses for up to 5 s between attempts. */
const RECONNECT_MS = 6_000;

export interface NodeList {
  readonly nodes: readonly NodeRow[];
  /**
   * Null: this is how it is now. Else why that cannot be told, and since when the list is old (ISO 8601; null: not
   * knows).
   */
  readonly stale: { readonly error: BeltError; readonly asOf: string | null } | null;
}

/** Throws `unknown_machine` for the names that are none of `nodes`, before anything is done. */
export function requireAmong(names: readonly string[], nodes: readonly { readonly name: string }[]): void {
  const known = new Set(nodes.map(({ name }) => name));
  const absent = names.filter((name) => !known.has(name));
  if (absent.length === 0) return;
  const message = `Node ${compressNames(absent)} not found in the swarm. Nothing was changed.`;
  throw new BeltError('unknown_machine', message, { hint: cmd`belt swarm nodes` });
}

/**
 * The nodes. Without a quorum the best-informed manager's last list, every status `unknown`; rejects with `no_quorum`
 * where no manager answers at all.
 */
export async function listNodes(swarm: Swarm): Promise<NodeList> {
  try {
    return { nodes: (await swarm.cluster('cluster.nodes', {})).nodes, stale: null };
  } catch (error) {
    if (!isBeltError(error, 'no_quorum') && !isBeltError(error, 'outcome_unknown')) throw error;
    const known = await lastKnown(swarm);
    if (known === null) throw error;
    const nodes = known.nodes.map((node): NodeRow => ({ ...node, status: 'unknown', managerStatus: null }));
    return { nodes, stale: { error, asOf: known.asOf } };
  }
}

/** Like {@link listNodes}, but waits briefly after an election, when the new leader lists running nodes as `unknown`. */
export function listSettledNodes(swarm: Swarm, signal: AbortSignal, pace?: Pace): Promise<NodeList> {
  const isSettled = ({ nodes, stale }: NodeList): boolean => stale !== null || !nodes.some(isAgentUnknown);
  return pollUntil(() => listNodes(swarm), isSettled, { forMs: RECONNECT_MS, everyMs: 500, pace }, signal);
}

async function lastKnown(swarm: Swarm): Promise<CallResult<'node.cluster'> | null> {
  const { reachable } = await swarm.survey();
  const answers = await swarm.healths(reachable);
  const views = answers.flatMap(({ machine, health }) =>
    health?.raft == null ? [] : [{ machine, raft: health.raft }],
  );
  for (const { machine } of views.toSorted((a, b) => compareViews(b.raft, a.raft))) {
    try {
      return await swarm.node(machine, 'node.cluster', {}, { timeoutMs: 1000 });
    } catch (error) {
      if (!isBeltError(error, 'unreachable') && !isBeltError(error, 'timeout')) throw error;
    }
  }
  return null;
}
