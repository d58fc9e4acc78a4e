/** Tells the workers that are down from those that are still looking for a new leader. */
import type { CheckContext } from '../../workspace/problem-check.ts';
import { readNodeRows } from '../engines/node-readings.ts';
import { isAgentDown, isAgentUnknown } from '../../planning/nodes/liveness.ts';

/** The names of the workers without a session. One is `unknown` until it has had time to find a new leader. */
export async function readAbsentWorkers(context: CheckContext): Promise<Record<'down' | 'unknown', string[]>> {
  const { ready, total } = context.status.workers;
  const nodes = ready < total ? await context.read(readNodeRows) : [];
  const named = (is: typeof isAgentDown): string[] =>
    nodes.flatMap((row) => (row.role === 'worker' && is(row) ? row.name : []));
  return { down: named(isAgentDown), unknown: named(isAgentUnknown) };
}
