/** Gives a new leader time to hear from the nodes, so that a report does not mistake an election for a failure. */
import type { Pace } from '../../concurrency/clock.ts';
import { pausePoll, pollUntil } from '../../concurrency/poll.ts';
import { isAgentUnknown } from '../../planning/nodes/liveness.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import { readNodeRows } from '../engines/node-readings.ts';
import { readAbsentWorkers } from './absent-workers.ts';
import { readElectionProblemIds } from './problems.ts';

/** How long a report waits for nodes to find a new leader. The workers of a frozen leader need up to 10 s. */
const RECONNECTION = { forMs: 5_000, everyMs: 250 };

/** Whether each worker counts as ready or is down. */
async function knowsWorkers({ status: { workers }, read }: CheckContext): Promise<boolean> {
  const { down } = await read(readAbsentWorkers);
  return workers.ready + down.length >= workers.total;
}

/** A new leader counts a manager as unreachable until its first reply. Only the list of nodes shows if it is down. */
async function knowsManagers({ status, read }: CheckContext): Promise<boolean> {
  const unheard = status.managers.filter(({ lastContactMs }) => lastContactMs === null).map(({ name }) => name);
  if (unheard.length === 0) return true;

  const rows = (await read(readNodeRows)).filter(({ name }) => unheard.includes(name));
  // A manager that is reachable in this later answer has replied in between.
  return !rows.some((row) => isAgentUnknown(row) || row.managerStatus === 'reachable');
}

async function knowsNodes(context: CheckContext): Promise<boolean> {
  try {
    return (await knowsWorkers(context)) && (await knowsManagers(context));
  } catch {
    // The node check reports a failure to list the nodes.
    return true;
  }
}

/** Repeats `look` while nodes reconnect after an election. Returns the last result, also if the time is up. */
async function awaitNodes(look: () => Promise<CheckContext>, signal: AbortSignal, pace?: Pace): Promise<CheckContext> {
  const lookAtNodes = async (): Promise<{ context: CheckContext; isKnown: boolean }> => {
    const context = await look();
    const isKnown = await knowsNodes(context);
    return { context, isKnown };
  };
  const { context } = await pollUntil(lookAtNodes, ({ isKnown }) => isKnown, { ...RECONNECTION, pace }, signal);
  return context;
}

/**
 * Runs `examine` once the nodes have found the leader. Starts over once if an election began meanwhile, so that `look`
 * finds the new leader, or throws `no_quorum`.
 */
export async function examineSettled<T>(
  look: () => Promise<CheckContext>,
  examine: (context: CheckContext) => Promise<T>,
  signal: AbortSignal,
  pace?: Pace,
): Promise<{ context: CheckContext; found: T }> {
  const attempt = async (): Promise<{ context: CheckContext; found: T }> => {
    const context = await awaitNodes(look, signal, pace);
    return { context, found: await examine(context) };
  };

  const first = await attempt();
  // The agent check reports a failure to ask the managers.
  const ofElection = await first.context.read(readElectionProblemIds).catch(() => []);
  if (ofElection.length === 0) return first;

  await pausePoll(RECONNECTION.everyMs, signal, pace);
  return attempt();
}
