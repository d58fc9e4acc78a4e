/** The nodes whose disks are almost full. */
import { cmd } from '../../hint.ts';
import { isAlmostFull } from '../../planning/images/disk-space.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { readController } from '../controller/problems.ts';
import type { Health } from '../../schemas/shapes.ts';

/** Asks every node that has an engine. */
export const readEngineHealths = async ({ ws, swarm }: CheckContext): Promise<(Health & { readonly name: string })[]> =>
  (await import('./disk-pressure.ts')).engineHealths(swarm, ws.signal);

export const fullDisk = (name: string): Problem =>
  warning(`disk/${name}`, `The disk of ${name} is almost full`, cmd`belt image prune --dry-run`, {
    kind: 'node',
    name,
  });

export const DISK_CHECKS: readonly ProblemCheck[] = [
  {
    scopes: ['disk'],
    async run({ swarm, read, isThorough }) {
      // The controller watches the disks, so a quick check asks the nodes only after pruning has failed to free space.
      if (!isThorough && (await read(readController))?.duties['image pruning'] === undefined) return { problems: [] };

      const [healths, { nodes }] = await Promise.all([read(readEngineHealths), swarm.cluster('cluster.nodes', {})]);
      const answered = new Set(healths.map(({ name }) => name));
      const problems = healths.filter(({ storage }) => isAlmostFull(storage)).map(({ name }) => fullDisk(name));
      return { problems, unknown: nodes.flatMap(({ name }) => (answered.has(name) ? [] : `disk/${name}`)) };
    },
  },
];
