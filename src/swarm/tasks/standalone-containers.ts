/** Standalone containers, which Swarm does not reschedule when their node goes away. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import type { Swarm } from '../client/swarm.ts';

export interface StandaloneContainer {
  readonly node: string;
  readonly container: string;
}

const Listed = v.array(
  v.looseObject({
    Names: v.optional(v.nullable(v.array(v.string()))),
    Labels: v.optional(v.nullable(v.record(v.string(), v.string()))),
  }),
);

/** Picks the standalone containers from Docker's list of running containers. An invalid list has none. Pure. */
export function parseStandalone(node: string, list: unknown): StandaloneContainer[] {
  const read = v.safeParse(Listed, list);
  if (!read.success) return [];
  return read.output
    .filter(({ Labels }) => Labels?.['com.docker.swarm.task.id'] === undefined)
    .map(({ Names }) => ({
      node,
      container: Names?.[0]?.replace(/^\//, '') ?? '(unnamed)',
    }));
}

/** How many engines are queried concurrently. */
const CONCURRENCY = 20;

/** Lists the standalone containers running on these nodes. Skips engines that do not respond. */
export async function standaloneContainers(
  swarm: Pick<Swarm, 'engineOn' | 'endpoint'>,
  names: readonly string[],
  signal: AbortSignal,
): Promise<StandaloneContainer[]> {
  const lists = await runAll(
    names,
    async (name) => swarm.engineOn(swarm.endpoint(name), { method: 'GET', path: '/containers/json' }),
    {
      limit: CONCURRENCY,
      signal,
      nameOf: (name) => name,
    },
  );
  return lists.flatMap((list) => (list.ok ? parseStandalone(list.name, list.value) : []));
}

/** Returns one warning for each node with standalone containers. Pure. */
export function standaloneWarnings(containers: readonly StandaloneContainer[]): string[] {
  return [...Map.groupBy(containers, ({ node }) => node)].map(([node, group]) => {
    const names = group.slice(0, 5).map(({ container }) => container);
    const more = group.length > 5 ? ` and ${group.length - 5} more` : '';
    const noun = group.length === 1 ? 'container' : 'containers';
    return `${node} runs standalone ${noun} ${names.join(', ')}${more}, which Swarm will not reschedule`;
  });
}
