/** Reads group sizes: `web=50`, `managers=5/3`. Pure. */
import * as v from 'valibot';

import { BeltError, cmd, type HintInput } from '../../errors.ts';
import { GroupEntry } from '../../planning/groups/specification.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';

/** Returns the sizes by group name. Throws `usage` and `topology`. */
export function readSizes(args: readonly string[]): Record<string, string> {
  const sizes = args.map((text) => {
    const [, name, size] = /^([a-z][a-z0-9-]*)=(\d+(?:[/+]\d+)*)$/.exec(text) ?? [];
    if (name === undefined || size === undefined)
      throw new BeltError('usage', `Invalid argument '${text}': expected GROUP=NUMBER`, { hint: suggestion(args) });
    // An invalid number is reported here, so that the error does not blame the cluster file.
    if (/\D/.test(size)) parseTopology(size);
    else {
      const [issue] = v.safeParse(GroupEntry.entries.count, Number(size)).issues ?? [];
      if (issue !== undefined) throw new BeltError('usage', `${text}: ${issue.message}`, { hint: cmd`belt group ls` });
    }
    return [name, size] as const;
  });
  return Object.fromEntries(sizes);
}

/** `web 5` and `web:5` → `web=5`. */
function suggestion(args: readonly string[]): HintInput {
  const [, name, size] = /^([a-z][a-z0-9-]*) ?[ :=] ?(\d+(?:[/+]\d+)*)$/.exec(args.join(' ')) ?? [];
  return name === undefined ? cmd`belt group ls` : verbatim(cmd`belt group scale ${name}=${size ?? ''}`);
}
