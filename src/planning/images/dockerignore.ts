/** Adds belt's patterns to the text of a `.dockerignore` file. Pure. */

/** Precedes each pattern that belt adds, so that belt can repeat the pattern for other build contexts. */
const MARK = '# belt: keep cluster secrets out of images';

export const BELT_FOLDERS = '**/.belt';

const linesOf = (text: string): string[] => text.split('\n').map((line) => line.trim());

/** A pattern for a path. Docker's builders differ in their escapes, so `?` replaces each special character. */
export const patternFor = (file: string): string => file.replace(/^[!#\s]|[*[\]\\^$+(){}|\n\r]|\s$/g, '?');

/** Whether a result of {@link patternFor} matches a path or one of its folders. */
export const coversPath = (pattern: string, file: string): boolean =>
  `${file}/`[pattern.length] === '/' && pattern.split('').every((letter, at) => letter === '?' || letter === file[at]);

/** The patterns that belt has added for single files and folders. */
export const markedPatterns = (text: string): string[] =>
  linesOf(text).filter((line, at, lines) => lines[at - 1] === MARK && line !== BELT_FOLDERS && /^[^!#]/.test(line));

/** Whether belt has written every line. */
export const hasOnlyOwnLines = (text: string): boolean =>
  linesOf(text).every((line, at, lines) => line === '' || line === MARK || lines[at - 1] === MARK);

/** The last matching line wins, so only the patterns after the last exception (`!`) are certain to apply. */
export function missingPatterns(text: string, patterns: readonly string[]): string[] {
  const lines = linesOf(text);
  const certain = lines.slice(lines.findLastIndex((line) => line.startsWith('!')) + 1);
  const isExcepted = (pattern: string): boolean => pattern !== BELT_FOLDERS && lines.includes(`!${pattern}`);
  return [...new Set(patterns)].filter((pattern) => !certain.includes(pattern) && !isExcepted(pattern));
}

export function withPatterns(text: string, patterns: readonly string[]): string {
  const separator = text === '' || text.endsWith('\n') ? '' : '\n';
  return text + separator + patterns.map((pattern) => `${MARK}\n${pattern}\n`).join('');
}

const WILDCARDS: Readonly<Record<string, string>> = { '**/': '(.*/)?', '**': '.*', '*': '[^/]*', '?': '[^/]' };

function matches(pattern: string, file: string): boolean {
  const source = pattern
    .replaceAll(/^(\.?\/)+|\/+$/g, '')
    .replaceAll(
      /\*\*\/?|\[\^?(?:\w|a-z|A-Z|0-9)+\]|\W/g,
      (token) => WILDCARDS[token] ?? (token.length > 1 ? token : `\\${token}`),
    );
  return new RegExp(`^${source}(/|$)`).test(file);
}

const lastMatch = (text: string, file: string): string | undefined =>
  linesOf(text).findLast((line) => /^[^#]/.test(line) && matches(line.replace(/^!\s*/, ''), file));

/** Whether a build leaves out `file`, which is relative to its context. */
export const isIgnored = (text: string, file: string): boolean => lastMatch(text, file)?.startsWith('!') === false;

/** Whether an exception names the env file itself. One for its directory does not show that it belongs in an image. */
export const allowsEnvFile = (text: string, file: string): boolean =>
  /^!(.*\/)?[^/]*\.env[^/]*$/.test(lastMatch(text, file) ?? '');
