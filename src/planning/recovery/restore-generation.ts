/** Decides the generation of a cluster restore, and what becomes of it if the restore is given up. Pure. */
import { type Generation, generationOf, newestGeneration, nextGeneration } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import type { RestoreGeneration } from '../../schemas/restores.ts';

export interface GenerationInput {
  /** The generations of the folder and of the backup. */
  readonly known: readonly Generation[];
  /** The machines in the backup and in the clouds' lists. */
  readonly machines: readonly Pick<Machine, 'tags'>[];
  /** The generations of unfinished restores, from the folder and from the destination. */
  readonly unfinished: readonly RestoreGeneration[];
  /** Whether an earlier run has already restored the managers. */
  readonly hasLeader: boolean;
  /** Whether machines are declared lost. They may return with a controller that knows no generations. */
  readonly isRelocated: boolean;
  readonly formerOwner: number;
  readonly nowMs: number;
}

/** A rerun keeps its generation, so that it resumes its orders. Undefined if the restored swarm needs no new one. */
export function planGeneration(input: GenerationInput): RestoreGeneration | undefined {
  const newest = newestGeneration([...input.known, ...input.machines.map(generationOf)]);
  const resumed = input.unfinished.filter(({ number }) => number >= newest.number).sort((a, b) => b.number - a.number);

  const [first] = resumed;
  if (first !== undefined)
    return {
      ...first,
      hasAliases: first.hasAliases || input.isRelocated,
      isCommitted: resumed.some(({ isCommitted }) => isCommitted),
    };
  if (input.hasLeader) return undefined;

  const next = nextGeneration(newest, input.nowMs, { hasAliases: input.isRelocated });
  return { ...next, replaces: newest.number, formerOwner: input.formerOwner, isCommitted: false };
}

export type AbandonedGeneration = Pick<RestoreGeneration, 'number' | 'replaces'>;

/**
 * The machines of an abandoned restore keep their tag, so the cluster that it would have replaced takes its number. A
 * cluster that another restore had already replaced does not. Returns the generation with which `own` continues.
 */
export function afterAbandoned(own: Generation, abandoned: readonly AbandonedGeneration[]): Generation {
  let { number } = own;
  for (const one of abandoned.toSorted((a, b) => a.number - b.number))
    if (one.replaces <= number) number = Math.max(number, one.number);
  return { ...own, number };
}
