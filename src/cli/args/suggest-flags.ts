/** Suggests corrections for unknown flags. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import type { CommandEntry, CommandSpec, OptionSpecs } from './command.ts';
import { DESTRUCTIVE, type Hint } from '../../hint.ts';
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

/** Throws `usage` for Terraform's `-auto-approve` and for `rm --all`, and names belt's equivalent. */
export function refuseHabits(path: string, args: readonly string[], known: readonly string[]): void {
  if (path === 'rm' && args.includes('--all'))
    throw new BeltError('usage', "Unknown flag '--all'. To destroy all machines, use belt destroy.", {
      hint: cmd`belt destroy --dry-run`,
    });

  const approval = args.find((word) => /^--?auto-approve$/.test(word));
  if (approval === undefined || known.includes('auto-approve')) return;
  // The command prompts without the flag, so the suggestion never confirms anything.
  const others = DESTRUCTIVE.has(path) ? ['--help'] : args.filter((word) => word !== approval);
  throw new BeltError('usage', `Unknown flag '${approval}'. Did you mean '--yes'?`, {
    hint: verbatim(cmd`belt ${path.split(' ')} ${others}`),
  });
}

/** Throws `usage` for `-json` and `-out`, which yargs would read as several flags. */
export function refuseOneDash(
  args: readonly string[],
  specs: OptionSpecs,
  usage: (message: string) => BeltError,
  correct: CorrectionHint | null,
): void {
  const letters = Object.values(specs).flatMap(({ alias = [] }) => alias);
  for (const [at, word] of args.entries()) {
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
