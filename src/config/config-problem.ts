/** What is wrong with a configuration, in sentences. */
import type { BaseIssue } from 'valibot';

import { BeltError, type Slip, cmd, type HintInput } from '../errors.ts';
import { isSecretKey, redact } from '../input/secrets.ts';

export { isSecretKey };

/** One mistake; `place` is `file:line`, a variable or a flag. */
export interface ConfigProblem {
  readonly place: string;
  readonly message: string;
  /** The word of the line that is wrong, with what was meant. */
  readonly slip?: Slip | undefined;
}

/** The name that messages use for a file from standard input. */
export const STDIN_NAME = 'stdin';

/** Whether a path names an open file descriptor, as the shell's `<(…)` does. */
export const isDescriptor = (file: string): boolean => /^\/(dev\/stdin|(dev|proc\/self)\/fd\/\d+)$/.test(file);

/** Mistakes shown at most: a file that is no configuration has one in each line, and its first ones tell it. */
const SHOWN_MAX = 20;

/** All mistakes as one error. */
export function configError(problems: readonly ConfigProblem[]): BeltError {
  const lines = [...new Set(problems.map(({ place, message }) => `${place}: ${message}`))];
  const shown = lines.slice(0, SHOWN_MAX);
  if (lines.length > SHOWN_MAX) shown.push(`and ${lines.length - SHOWN_MAX} more`);
  const text =
    lines.length === 1
      ? (lines[0] ?? '')
      : `Found ${lines.length} errors in the configuration:\n${shown.map((line) => `  ${line}`).join('\n')}`;
  return new BeltError('config', redact(text), {
    slip: problems.length === 1 ? problems[0]?.slip : undefined,
    hint: problems.map(({ place }) => wayOut(place)).find((hint) => hint !== null),
  });
}

/** The line that opens the file with the mistake, or takes back the variable; null for flags, which are typed anew. */
function wayOut(place: string): HintInput | null {
  const [, variable] = /^\$(\w+)$/.exec(place) ?? [];
  if (variable !== undefined) return cmd`unset ${variable}`;
  const [, file] = /^([\w@%+,./-]+):\d+(?::\d+)?$/.exec(place) ?? [];
  return file === undefined || file === STDIN_NAME || isDescriptor(file) ? null : cmd`\${EDITOR:-vi} ${file}`;
}

/** `http://user:password@proxy`. */
const holdsPassword = (value: unknown): boolean => typeof value === 'string' && /:\/\/[^/\s]*@/.test(value);

/**
 * The value of `key` with `instead` for each secret, also for those within its blocks and lists: `log-opts` of an
 * engine may have a token. Where `instead` is left out they are taken away, and undefined is left of a secret.
 */
export function withoutSecrets(key: string, value: unknown, instead?: string): unknown {
  if (value !== undefined && (isSecretKey(key) || holdsPassword(value))) return instead;
  if (typeof value !== 'object' || value === null) return value;
  const kept = Object.entries(value).flatMap(([name, one]) => {
    const shown = withoutSecrets(Array.isArray(value) ? '' : name, one, instead);
    return shown === undefined ? [] : [[name, shown] as const];
  });
  return Array.isArray(value) ? kept.map(([, one]) => one) : Object.fromEntries(kept);
}

/**
 * What a schema says is wrong with the value of `key`, as one of belt's sentences. What was given is shown where it is
 * no secret and no text of the schema's own.
 */
export function complaint(key: string, issue: { readonly message: string }): string {
  const [, expected, received] =
    /^Invalid [^:]+: Expected (.+) but received ([^]+)$/.exec(issue.message) ??
    /^Invalid ([^:]+): Received ([^]+)$/.exec(issue.message) ??
    [];
  if (expected === 'never') return 'unknown key';
  if (received === 'undefined' && expected?.startsWith('"') === true) return 'is required';
  if (expected === undefined) return issue.message;
  const called = (type = ''): string => TYPES[type] ?? type;
  const wanted = `must be ${called(expected.replace(/^\((.*) \| undefined\)$/, '$1'))}`;
  return isSecretKey(key) ? wanted : `${wanted}, not ${called(received)}`;
}

/** A union without a message of its own would hide the mistakes inside a mapping or a list. */
export function innermost(issue: BaseIssue<unknown>): BaseIssue<unknown>[] {
  const inner = issue.issues?.filter(({ path }) => path !== undefined) ?? [];
  if (inner.length === 0 || !issue.message.startsWith('Invalid type')) return [issue];
  return inner.flatMap((one) =>
    innermost({ ...one, path: issue.path === undefined ? one.path : [...issue.path, ...(one.path ?? [])] }),
  );
}

/** What people write, by the names that the schemas' library has for it. */
const TYPES: Readonly<Record<string, string>> = {
  Array: 'a list',
  Object: 'a mapping',
  boolean: 'true or false',
};

/** What came along from a page or a chat that the text was copied from: one cause of many mistakes. */
export function strayIn(content: string, isBroken: boolean): { readonly at: number; readonly message: string } | null {
  const blank = /^([^#'"\n]*?)(?:[^\S \t\n]|\u200b)/m.exec(content);
  if (blank !== null) {
    const message = 'found a non-breaking or invisible space. Replace it with a normal space.';
    return { at: blank.index + (blank[1]?.length ?? 0), message };
  }
  const fence = isBroken ? /^ *(```|~~~)/m.exec(content) : null;
  return fence && { at: fence.index, message: `${fence[1]} is a Markdown code fence. Remove this line.` };
}
