/** Checks mounts as the Compose files write them, because Compose's output hides these mistakes. Pure. */
import path from 'node:path';

import { requiredIn, type VariableUsage } from './usage.ts';
import type { ComposeProject } from '../stacks/compose.ts';

/** Compose drops any other option without a message. */
const OPTION = /^(ro|rw|z|Z|nocopy|r?(private|shared|slave)|cached|delegated|consistent)$/;

interface WrittenMount {
  readonly source: string;
  readonly target: string;
  readonly options: readonly string[];
}

/** Splits `SOURCE:TARGET:OPTIONS`, except at the colon in `${NAME:-default}`. */
function fieldsOf(text: string): string[] {
  const fields: string[] = [];
  let field = '';
  let depth = 0;
  for (const [token] of text.matchAll(/\$[${]|./gs)) {
    if (token === '${') depth += 1;
    if (token === '}' && depth > 0) depth -= 1;

    if (token === ':' && depth === 0) {
      fields.push(field);
      field = '';
    } else field += token;
  }
  return [...fields, field];
}

function parseMount(written: unknown): WrittenMount {
  if (typeof written !== 'string') {
    const { source = '', target = '' } = Object(written);
    return { source: String(source), target: String(target), options: [] };
  }

  const fields = fieldsOf(written);
  const [source = '', target = source, options = ''] = fields;
  return {
    source: fields.length > 1 ? source : '',
    target,
    options: options.includes('$') ? [] : options.split(',').filter(Boolean),
  };
}

const placeOf = ({ target }: { readonly target: string }): string => path.posix.resolve('/', target);

/** The mounts of a service that no later file replaces or removes. */
function effectiveMounts(project: ComposeProject, usage: VariableUsage, service: string): WrittenMount[] {
  const written = (usage.services.get(service)?.settings ?? []).flatMap(({ volumes }) => volumes ?? []).map(parseMount);
  const mounted = new Set(project.services[service]?.volumes.map(placeOf));
  const latest = new Map(written.map((mount) => [placeOf(mount), mount]));
  return [...latest].flatMap(([place, mount]) => (mounted.has(place) || place.includes('$') ? mount : []));
}

/** The reasons not to deploy. `unset` are the variables that Compose has replaced with an empty string. */
export function mountRefusals(project: ComposeProject, usage: VariableUsage, unset: readonly string[]): string[] {
  const refusals: string[] = [];
  // Without its variable, `${DATA}/etc` would be the node's /etc.
  const requireVariables = (subject: string, template: string): void => {
    for (const name of new Set(requiredIn(template).filter((one) => unset.includes(one))))
      refusals.push(`${subject} uses the variable ${name}, which is not set. Set it, or give it a default.`);
  };

  for (const service of Object.keys(project.services))
    for (const { source, target, options } of effectiveMounts(project, usage, service)) {
      requireVariables(`Service ${service}: the source of the mount at ${target}`, source);
      for (const option of options.filter((one) => !OPTION.test(one)))
        refusals.push(
          `Service ${service} mounts ${target} with the unknown option ${option}. Remove it, or use ro for a read-only mount.`,
        );
    }

  for (const volume of Object.keys(project.volumes))
    for (const { key, template } of usage.references)
      if (key === `volumes.${volume}`) requireVariables(`Volume ${volume}: driver_opts.device`, template);
  return refusals;
}
