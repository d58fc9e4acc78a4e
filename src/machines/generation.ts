/**
 * Generations tell a recovered cluster from the one that it replaces. Both have the same ID, names and credentials, and
 * the former one may return with its controller. A recovery therefore tags the machines that it and its cluster create.
 * Pure.
 */
import type { Machine } from './machine.ts';

export interface Generation {
  /** The time at which the recovery began, in seconds since 1970, or higher if that is necessary to be the newest. */
  readonly number: number;
  /** Whether the machines have other names in their cloud (provision/cloud-names.ts). */
  readonly hasAliases: boolean;
}

/** The generation of a cluster that was never recovered, and of every machine without the tag. */
export const FIRST_GENERATION: Generation = { number: 1, hasAliases: false };

export const GENERATION_TAG = 'belt.generation';
const ALIAS_TAG = 'belt.alias';

type Tagged = Pick<Machine, 'tags'>;

export const hasAlias = ({ tags }: Tagged): boolean => tags[ALIAS_TAG] !== undefined;

export function generationOf(machine: Tagged): Generation {
  const text = machine.tags[GENERATION_TAG] ?? '';
  return /^[1-9]\d{0,14}$/.test(text) ? { number: Number(text), hasAliases: hasAlias(machine) } : FIRST_GENERATION;
}

export function generationTags({ number, hasAliases }: Generation): Record<string, string> {
  if (number === FIRST_GENERATION.number) return {};
  const tags = { [GENERATION_TAG]: String(number) };
  return hasAliases ? { ...tags, [ALIAS_TAG]: '1' } : tags;
}

/** The highest number. Aliases stay in use, because the cluster that they protect against may return at any time. */
export function newestGeneration(all: readonly Generation[]): Generation {
  return {
    number: all.reduce((highest, { number }) => Math.max(highest, number), FIRST_GENERATION.number),
    hasAliases: all.some(({ hasAliases }) => hasAliases),
  };
}

/** The generation that all of these machines have at least. The first one if there are none. */
export function oldestGeneration(machines: readonly Tagged[]): Generation {
  const [oldest = FIRST_GENERATION] = machines.map(generationOf).sort((a, b) => a.number - b.number);
  return oldest;
}

/** The number is a time, because a count would repeat that of a recovery whose region is down and cannot be listed. */
export function nextGeneration(known: Generation, nowMs: number, options: Pick<Generation, 'hasAliases'>): Generation {
  return {
    number: Math.max(known.number + 1, Math.floor(nowMs / 1000)),
    hasAliases: known.hasAliases || options.hasAliases,
  };
}
