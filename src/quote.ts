/**
 * Words for a POSIX shell. The one place in belt where text becomes part of a command line: who builds a command for a
 * machine goes through here, so that a name with a quote in it stays a name.
 */
import { assert } from './errors.ts';

/** What no POSIX shell reads as more than itself, so that ordinary commands stay readable in logs. */
const PLAIN = /^[A-Za-z0-9_@%+:,./-]+$/;

/**
 * One word, quoted only where it must be. A NUL byte cannot be passed to any program and is a bug of the caller. A
 * leading `=` is quoted as well: zsh expands `=word`.
 */
export function quoteWord(word: string): string {
  assert(!word.includes('\0'), 'a shell word holds no NUL byte');
  if (PLAIN.test(word)) return word;
  return `'${word.replaceAll("'", `'\\''`)}'`;
}

/** A command line that runs exactly these words: `quoteCommand(['echo', "it's"])` is `echo 'it'\''s'`. */
export function quoteCommand(words: readonly string[]): string {
  return words.map(quoteWord).join(' ');
}

/**
 * As {@link quoteCommand}, whatever shell the login has. Within single quotes csh reads `!` and fish a backslash, so
 * these stand outside; a line break gets through csh only by {@link plainShell}.
 */
export function loginCommand(words: readonly string[]): string {
  if (words.some((word) => word.includes('\n'))) return plainShell(`exec ${quoteCommand(words)}`);
  const quote = (word: string): string =>
    /[!\\]/.test(word) ? `'${word.replaceAll(/['!\\]/g, "'\\$&'")}'` : quoteWord(word);
  return words.map(quote).join(' ');
}

/**
 * A command line by which `sh` runs the script, whatever shell the login has. Within single quotes csh takes neither a
 * line break nor `!`, and fish reads `\\` as one: printf puts them there.
 */
export function plainShell(script: string): string {
  if (!/[\n!']|\\(\\|$)/.test(script)) return `sh -c '${script}'`;
  const format = script.replaceAll(/[\n!'"$`%\\]/g, (sign) =>
    sign === '%' ? '%%' : `\\${sign.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  return `sh -c 'eval "$(printf "${format}")"'`;
}

/** What goes before the input of a script of {@link pastLeadIn}: empty lines for a profile that reads, then a mark. */
export const LEAD_IN = `${'\n'.repeat(20)}belt\n`;

/** The script, run on what follows {@link LEAD_IN}. It is not run where the profile has read more than that. */
export function pastLeadIn(script: string): string {
  const refuse = '{ echo "the profile of the login reads what belt sends" >&2; exit 1; }';
  return `while read -r lead && [ -z "$lead" ]; do :; done; [ "$lead" = belt ] || ${refuse}; ${script}`;
}
