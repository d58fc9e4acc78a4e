/** Builds the table of commands. */
import type { CommandEntry, CommandGroup } from './args/command.ts';
import type { Command } from './command.ts';

type Load = CommandEntry<Command>['load'];

/** The commands that pass arguments on to another program. */
const REST: Readonly<Record<string, CommandEntry['rest']>> = {
  docker: 'all',
  ssh: 'after-name',
  exec: 'after-dashes',
  'service exec': 'after-dashes',
  'service run': 'after-dashes',
  completion: 'after-dashes',
};

/**
 * Each row is `PATH SYNOPSIS`, two spaces, and a summary. The path is the lower-case words.
 *
 */
export function commandGroup(title: string, rows: Readonly<Record<string, Load>>): CommandGroup<Command> {
  const entries = Object.entries(rows).map(([row, load]): CommandEntry<Command> => {
    const [usage = '', summary = ''] = row.split('  ');
    const path = /^[a-z-]+( [a-z-]+(?= |$))?/.exec(usage)?.[0] ?? '';
    const rest = REST[path];
    const synopsis = usage.slice(path.length + 1);
    return { path, synopsis, summary, ...(rest === undefined ? {} : { rest }), load };
  });
  return { title, entries };
}

/** Loads the commands of a module that exports several, by export name. */
export function verbsOf<Verb extends string>(
  load: () => Promise<Readonly<Record<Verb, Command>>>,
): (verb: Verb) => Load {
  return (verb) => async () => ({ command: (await load())[verb] });
}
