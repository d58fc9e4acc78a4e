/** Builds belt commands for hints and messages. Pure. */
import { type Command, formatCommand, type Hint } from '../../hint.ts';

/** `belt` with these arguments, quoted for a shell. For messages; hints use `cmd`. */
export const beltCommand = (args: readonly string[]): string => formatCommand(['belt', ...args]);

/** A hint that suggests exactly this command. */
export const verbatim = (command: Command): Hint => ({ commands: [command], verbatim: true });

/**
 * The command that the user typed, with `wrong` replaced by `right`: as an argument, a flag's value, an element of a
 * comma-separated list, or the text before `:` or `=`. Null if `wrong` does not occur.
 */
export function corrected(typed: readonly string[], wrong: string, right: string): Command | null {
  const part = (text: string): string => {
    if (text === wrong) return right;
    if (text.startsWith(`${wrong}:`) || text.startsWith(`${wrong}=`)) return right + text.slice(wrong.length);
    return text
      .split(',')
      .map((one) => (one === wrong ? right : one))
      .join(',');
  };
  const args = typed.map((arg) => {
    const [, flag, value] = /^(--[a-z-]+=)(.*)$/s.exec(arg) ?? [];
    return flag === undefined ? part(arg) : flag + part(value ?? '');
  });
  return args.every((arg, at) => arg === typed[at]) ? null : ['belt', ...args];
}
