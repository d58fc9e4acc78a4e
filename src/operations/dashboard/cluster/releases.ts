/** Reads each stack's releases, and names what changed between them. */
import { isDeepStrictEqual } from 'node:util';

import type { StackFile } from '../../../planning/stacks/compose.ts';
import { definitionOf } from '../../../planning/stacks/diff.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readReleases } from '../../../swarm/stacks/releases.ts';
import type { Release, ReleaseView } from '../model.ts';
import { boundedEngine } from './read-swarm.ts';

/** Only names and keys, because any value may be a secret. */
function changesBetween(before: StackFile | undefined, after: StackFile): string[] {
  return Object.keys({ ...before?.services, ...after.services }).flatMap((name) => {
    const [old, next] = [before, after].map((file) => file?.services[name] && definitionOf(file, file.services[name]));
    if (old === undefined || next === undefined) return `${name}: ${old === undefined ? 'added' : 'removed'}`;
    const keys = Object.keys({ ...old, ...next }).filter((key) => !isDeepStrictEqual(old[key], next[key]));
    return keys.length === 0 ? [] : `${name}: ${keys.join(', ')}`;
  });
}

export async function readStacks(swarm: Swarm, signal: AbortSignal): Promise<ReleaseView[]> {
  const stacks = Map.groupBy(await readReleases(boundedEngine(swarm, signal), null), ({ stack }) => stack);
  return [...stacks].flatMap(([name, own]) => {
    const views = own.map(({ number, status, createdAt, by, file }, at): Release => {
      const base = own.slice(0, at).findLast((one) => one.status === 'deployed');
      const isKnown = base !== undefined || own[0]?.number === 1;
      return {
        number,
        status,
        by,
        at: Date.parse(createdAt),
        changes: isKnown ? changesBetween(base?.file, file) : null,
      };
    });
    const [last, ...earlier] = views.toReversed();
    return last === undefined ? [] : { ...last, name, earlier };
  });
}
