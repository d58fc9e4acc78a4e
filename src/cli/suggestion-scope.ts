/**
 * Makes the commands that belt suggests act on the same cluster and cluster file as the typed command.
 *
 * Commands in hints and problems are data. Some sentences also name a command, so the CLI still adds `--cluster` to its
 * own text when it prints it. That skips quotations, and decides nothing.
 *
 * Pure.
 */
import { quoted } from '../hint.ts';
import type { Selection } from '../workspace/workspace.ts';

/** A value in shell quotes or an escaped character, which both stay as they are, or the program name. */
const PROGRAM = /\\.|(?<!\w)'[^'\n]*'|(?<![\w./-])belt((?: --[a-z-]+ \S+)*) ([a-z][\w-]*)(?=( [a-z][a-z-]*)?)/g;
/** Text of a user, machine or container, which messages put in double quotes after a colon, or on lines after `|`. */
const QUOTATION = /(: "[^"]*"|^ *\| .*$)/m;
/** A command up to its end, in a shell line or in a sentence. */
const COMMAND = /^(?:(?<!\w)'[^'\n]*'|(?! (?:&&|\||--|#|belt) |[.,;] ).)*/;
/** These commands name their cluster themselves, or use none. */
const UNSCOPED = /^(cluster (new|ls|use|import|rm)|use|topology|completion)$/;
const TAKES_FILE = /^(plan|apply)$/;

/** Adds `--cluster` and `-f` to belt's own commands in `text`, and never to a quotation. `paths` lists all commands. */
export function withSelection(text: string, selection: Selection, paths: ReadonlySet<string>): string {
  if (selection.cluster === undefined && selection.file === undefined) return text;
  // Every second part is a quotation.
  return text
    .split(QUOTATION)
    .map((part, at) => (at % 2 === 0 ? completed(part, selection, paths) : part))
    .join('');
}

function completed(text: string, { cluster, file }: Selection, paths: ReadonlySet<string>): string {
  return text.replace(PROGRAM, (match, flags: string | undefined, word: string, second: string = '', at: number) => {
    const path = [word + second, word].find((one) => paths.has(one));
    if (flags === undefined || path === undefined || UNSCOPED.test(path)) return match;
    const [command = ''] = COMMAND.exec(text.slice(at)) ?? [];
    if (/ --help\b/.test(command)) return match;
    const before = cluster === undefined || / --cluster\b/.test(command) ? '' : ` --cluster ${quoted(cluster)}`;
    const lacksFile = file !== undefined && TAKES_FILE.test(path) && !/ (-f|--file)\b/.test(command);
    return `belt${before}${flags} ${word}${lacksFile ? ` -f ${quoted(file)}` : ''}`;
  });
}

/** The value of `--cluster` among belt's own arguments, also if they cannot be parsed. */
export function typedCluster(args: readonly string[]): string | undefined {
  const own = args.slice(0, args.includes('--') ? args.indexOf('--') : undefined);
  const value = own.find((arg, at) => own[at - 1] === '--cluster' || arg.startsWith('--cluster='));
  return value?.replace(/^--cluster=/, '') || undefined;
}
