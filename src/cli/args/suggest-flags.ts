/** Suggests corrections for unknown flags. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import type { CommandEntry, CommandSpec, OptionSpecs } from './command.ts';
import { type Command, DESTRUCTIVE, type Hint } from '../../hint.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';

/** Builds a hint with the typed command, with one argument replaced. */
export type CorrectionHint = (invalid: string, replacement: string) => Hint;

/** Throws `usage` for Docker's `exec -it NAME bash`, and suggests `belt ssh`. */
export function refuseTerminal(args: readonly string[], rest: readonly string[]): void {
  const invalid = args.find((word) => /^-(it?|ti?)$/.test(word));
  if (invalid === undefined) return;
  const hint = verbatim(cmd`belt ssh -t ${args.filter((word) => word !== invalid)} ${rest}`);
  throw new BeltError('usage', `Unknown flag '${invalid}'. Use belt ssh for an interactive terminal.`, { hint });
}

/** A flag of Terraform, Ansible or Docker that belt's commands lack. */
interface Habit {
  readonly paths: readonly string[];
  readonly flag: RegExp;
  readonly advice: string;
  /** `value` is the flag's value, or the argument that follows it. */
  readonly next: (value: string | undefined) => Command;
}

const HABITS: readonly Habit[] = [
  {
    paths: ['rm'],
    flag: /^--all$/,
    advice: 'To destroy all machines, use belt destroy.',
    next: () => cmd`belt destroy --dry-run`,
  },
  {
    paths: ['plan', 'apply'],
    flag: /^--?destroy$/,
    advice: 'To destroy the cluster, use belt destroy.',
    next: () => cmd`belt destroy --dry-run`,
  },
  {
    paths: ['plan'],
    flag: /^--?out$/,
    advice: 'Plans are not saved. belt apply plans again, and asks before it changes anything.',
    next: () => cmd`belt plan`,
  },
  {
    paths: ['plan', 'apply'],
    flag: /^--?(target|limit)$/,
    advice: 'The whole cluster file is always applied.',
    next: () => cmd`belt plan`,
  },
  {
    paths: ['init', 'plan', 'apply'],
    flag: /^(-i|--inventory(-file)?)$/,
    advice: 'To import an inventory, use belt init --inventory.',
    next: (file) => (file === undefined ? cmd`belt init --help` : cmd`belt init --inventory ${file}`),
  },
];

/** Throws `usage` for a flag of another tool, and names belt's equivalent. */
export function refuseHabits(path: string, args: readonly string[], known: readonly string[]): void {
  for (const [at, word] of args.entries()) {
    const [flag = '', value = args[at + 1]] = word.split(/=(.*)/s);
    const habit = HABITS.find((one) => one.paths.includes(path) && one.flag.test(flag));
    if (habit !== undefined && !known.includes(flag.slice(2)))
      throw new BeltError('usage', `Unknown flag '${flag}'. ${habit.advice}`, { hint: habit.next(value) });
  }

  const approval = args.find((word) => /^--?auto-approve$/.test(word));
  if (approval === undefined || known.includes('auto-approve')) return;
  // The command prompts without the flag, so the suggestion never confirms anything.
  const others = DESTRUCTIVE.has(path) ? ['--help'] : args.filter((word) => word !== approval);
  throw new BeltError('usage', `Unknown flag '${approval}'. Did you mean '--yes'?`, {
    hint: verbatim(cmd`belt ${path.split(' ')} ${others}`),
  });
}

/** Throws `usage` for `belt apply FILE` and `belt destroy NAME`, which other tools accept. */
export function refuseHabitualArgument(path: string, argument: string): void {
  const unexpected = `Unexpected argument '${argument}' for belt ${path}`;
  if (['plan', 'apply'].includes(path) && /\.(ya?ml|json)$/.test(argument))
    throw new BeltError('usage', `${unexpected}. Specify a cluster file with --file.`, {
      hint: cmd`belt plan --file ${argument}`,
    });
  if (path === 'destroy')
    throw new BeltError('usage', `${unexpected}. Select a cluster with --cluster, or destroy machines with belt rm.`, {
      hint: cmd`belt destroy --help`,
    });
}

/** Throws `usage` for `-json` and `-region=fra1`, which yargs would read as several flags. */
export function refuseOneDash(
  args: readonly string[],
  specs: OptionSpecs,
  usage: (message: string) => BeltError,
  correct: CorrectionHint | null,
): void {
  const letters = Object.values(specs).flatMap(({ alias = [] }) => alias);
  for (const [at, word] of args.map((one) => one.replace(/=.*/s, '')).entries()) {
    const name = /^-([a-z][a-z-]+)$/i.exec(word)?.[1]?.toLowerCase() ?? '';
    // `-512mb` is a size with a stray dash, unless it is the value of a flag.
    const isSize = /^-\d+[a-z]/i.test(word) && !args[at - 1]?.startsWith('-');
    if (!isSize && !Object.hasOwn(specs, name)) {
      if ([...name].every((letter) => letters.includes(letter))) continue;
      throw usage(`Unknown flag '${word}'`);
    }
    const replacement = isSize ? word.slice(1) : `--${name}`;
    const message = `Unknown flag '${word}'. Did you mean '${replacement}'?`;
    throw correct === null ? usage(message) : new BeltError('usage', message, { hint: correct(word, replacement) });
  }
}

/**
 * Throws `usage` for a negation that would be misread: yargs reads `--no-region` as a region called false, and the flag
 * closest to `--nowait` is its opposite.
 */
export function refuseNegatedFlag(
  args: readonly string[],
  specs: OptionSpecs,
  usage: (message: string) => BeltError,
  correct: CorrectionHint | null,
): void {
  const switches = Object.keys(specs).filter((name) => specs[name]?.type === 'boolean');
  const normalize = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, '');
  for (const word of args) {
    const [, dash, name = ''] = /^--no(-?)([\w-]+)/i.exec(word) ?? [];
    if (dash === undefined || switches.includes(dash === '' ? word.slice(2) : name)) continue;
    const suggestion =
      switches.find((one) => normalize(one) === normalize(name)) ?? (dash === '' ? null : closest(name, switches));
    // `--nodes` is not a negation.
    if (suggestion === null && dash === '') continue;
    const message = `Unknown flag '${word}'${suggestion === null ? '' : `. Did you mean '--no-${suggestion}'?`}`;
    throw suggestion === null || correct === null
      ? usage(message)
      : new BeltError('usage', message, { hint: correct(word, `--no-${suggestion}`) });
  }
}

/** Suggests `region=sgp1` for `--region sgp1`, after `--define` (`cluster new`) or `--filter` (`ls`), or null. */
export function flagAsAssignment(
  { path }: CommandEntry,
  { positionals, options }: CommandSpec,
  args: readonly string[],
  flag: string,
  value: string,
): Hint | null {
  const assignmentFlag = ['define', 'filter'].find((name) => Object.hasOwn(options, name));
  const prefix = Object.hasOwn(positionals, 'assignments')
    ? []
    : assignmentFlag === undefined
      ? null
      : [`--${assignmentFlag}`];
  if (prefix === null || value === '' || !flag.startsWith('--')) return null;
  const key = flag.slice(2).replaceAll('-', assignmentFlag === 'filter' ? '-' : '_');
  const word = [...prefix, `${key}=${/token|secret|password/.test(key) ? '-' : value}`];
  const words = args.flatMap((one, at) => {
    if (one === flag || one === `${flag}=${value}`) return word;
    return args[at - 1] === flag && one === value ? [] : one;
  });
  return verbatim(cmd`belt ${path.split(' ')} ${words}`);
}
