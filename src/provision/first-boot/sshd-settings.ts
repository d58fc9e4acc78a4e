/** Finds the settings that a cloud-config gives sshd, in its files and in commands such as `sed` and `echo`. Pure. */
import { commandsOf, type Mapping, type Source, writtenFiles } from './cloud-config.ts';

export interface SshdSetting {
  /** The top-level key of the cloud-config. */
  readonly key: string;
  readonly words: readonly string[];
  /** Whether a `Match` block limits the setting to some connections. */
  readonly isConditional: boolean;
}

const CONFIG_FILE = /^\/etc\/ssh\/sshd_config(\.d\/.*\.conf)?$/;

/** Returns every value of the keyword, in no particular order. */
export function sshdSettings(config: Mapping, keyword: string): SshdSetting[] {
  const files = writtenFiles(config).filter(({ path }) => CONFIG_FILE.test(path));
  const commands = commandsOf(config).filter(({ text }) => text.includes('sshd_config'));
  const inFile = new RegExp(`^\\s*${keyword}[\\s=]+([^#]+)`, 'i');

  return [
    ...files.flatMap((file) => settingsIn(file, (line) => inFile.exec(line)?.[1]?.replaceAll('"', ''))),
    ...commands.flatMap((command) => settingsIn(command, (line) => valueInCommand(line, keyword))),
  ];
}

function settingsIn({ key, text }: Source, valueIn: (line: string) => string | undefined): SshdSetting[] {
  const lines = text.split(/\n|\\n/);
  const firstMatch = lines.findIndex((line) => /(^|['"])\s*Match\s/i.test(line));

  return lines.flatMap((line, at) => {
    const value = valueIn(line)?.trim();
    return value ? { key, words: value.split(/[\s,]+/), isConditional: firstMatch !== -1 && at >= firstMatch } : [];
  });
}

/** The last mention counts, because a `sed` expression has the old value before the new one. */
function valueInCommand(line: string, keyword: string): string | undefined {
  const mentions = [...line.matchAll(new RegExp(`(#\\s*)?(?<![A-Za-z]{2})${keyword}\\b`, 'g'))];
  const last = mentions.at(-1);
  if (last === undefined || last[1] !== undefined) return undefined;

  const [, value, rest = ''] = /^[ \t]+([^'"|;>#\\/]+)(.*)$/.exec(line.slice(last.index + last[0].length)) ?? [];
  // Only flags follow the replacement of a sed expression. Anything else means that the value is its pattern.
  const isPattern = value?.includes('.*') === true || /^\/(?![gI]*(['"; ]|$))/.test(rest);
  return isPattern ? undefined : value;
}
