/** Reads each stack's releases, and names what changed between them. */
import { isDeepStrictEqual } from 'node:util';

import { cmd } from '../../../errors.ts';
import { formatCommand } from '../../../hint.ts';
import { DOMAIN_LABEL } from '../../../planning/domains/label.ts';
import type { StackFile } from '../../../planning/stacks/compose.ts';
import { definitionOf } from '../../../planning/stacks/diff.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readReleases } from '../../../swarm/stacks/releases.ts';
import type { Release, ReleaseView } from '../model.ts';
import { boundedEngine } from './read-swarm.ts';

type Fields = Readonly<Record<string, unknown>>;

const fieldsOf = (value: unknown): Fields => (typeof value === 'object' && value !== null ? (value as Fields) : {});

function changedKeys(before: unknown, after: unknown): string[] {
  const old = fieldsOf(before);
  const next = fieldsOf(after);
  return Object.keys({ ...old, ...next }).filter((key) => !isDeepStrictEqual(old[key], next[key]));
}

/** Names what changed under one key of a service, such as `replicas` or `domain` under `deploy`. */
function describeChange(key: string, before: unknown, after: unknown): string[] {
  const inner = changedKeys(before, after);
  if (key === 'environment' && inner.length > 0) return [`environment (${inner.join(', ')})`];
  if (key === 'labels') return inner.map((label) => (label.startsWith(DOMAIN_LABEL) ? 'domain' : 'labels'));
  if (key !== 'deploy') return [key];
  return inner.flatMap((name) => describeChange(name, fieldsOf(before)[name], fieldsOf(after)[name]));
}

function variablesOf(file: StackFile | undefined): ReleaseView['variables'] {
  return Object.entries(file?.services ?? {})
    .map(([name, service]) => [name, Object.keys(fieldsOf(service['environment'])).sort()] as const)
    .filter(([, names]) => names.length > 0);
}

/** Only names and keys, because any value may be a secret. */
function changesBetween(before: StackFile | undefined, after: StackFile): string[] {
  return Object.keys({ ...before?.services, ...after.services }).flatMap((name) => {
    const [old, next] = [before, after].map((file) => file?.services[name] && definitionOf(file, file.services[name]));
    if (old === undefined || next === undefined) return `${name}: ${old === undefined ? 'added' : 'removed'}`;
    const keys = new Set(changedKeys(old, next).flatMap((key) => describeChange(key, old[key], next[key])));
    return keys.size === 0 ? [] : `${name}: ${[...keys].sort().join(', ')}`;
  });
}

export async function readStacks(swarm: Swarm, signal: AbortSignal): Promise<ReleaseView[]> {
  const stacks = Map.groupBy(await readReleases(boundedEngine(swarm, signal), null), ({ stack }) => stack);
  return [...stacks].flatMap(([name, own]) => {
    const views = own.map(({ number, status, createdAt, by, file, commit = null }, at): Release => {
      const base = own.slice(0, at).findLast((one) => one.status === 'deployed');
      const isKnown = base !== undefined || own[0]?.number === 1;
      return {
        number,
        status,
        by,
        commit,
        at: Date.parse(createdAt),
        changes: isKnown ? changesBetween(base?.file, file) : null,
      };
    });
    const [last, ...earlier] = views.toReversed();
    if (last === undefined) return [];

    const variables = variablesOf(own.findLast(({ status }) => status === 'deployed')?.file);
    const commands: ReleaseView['commands'] = [
      ['List the releases', formatCommand(cmd`belt stack history ${name}`)],
      ['Preview a rollback', formatCommand(cmd`belt stack rollback ${name} --dry-run`)],
    ];
    return { ...last, name, earlier, variables, commands };
  });
}
