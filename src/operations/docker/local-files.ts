/** Handles local paths in a remote docker command. A Compose file is sent; other files cause a warning. */
import { readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';

import { BeltError, cmd } from '../../errors.ts';
import { quoted } from '../../hint.ts';

/** Flags of `docker stack deploy` that name Compose files, with a value that is attached or follows. */
const COMPOSE = /^(?:-c=?|--compose-file(?:=|$))(.*)$/;

/** Each use of the flag: its position, the number of words that it takes, and its files. */
function composeFlags(words: readonly string[]): { at: number; length: number; files: string[] }[] {
  const verb = words.indexOf('stack');
  if (verb < 0 || !['deploy', 'up', 'config'].includes(words[verb + 1] ?? '')) return [];
  if (words.slice(0, verb).some((word, at) => !word.startsWith('-') && !words[at - 1]?.startsWith('-'))) return [];
  return words.flatMap((word, at) => {
    const attached = at > verb ? COMPOSE.exec(word)?.[1] : undefined;
    if (attached === undefined) return [];
    return [{ at, length: attached === '' ? 2 : 1, files: (attached || words[at + 1] || '').split(',') }];
  });
}

/** The Compose files that a `stack deploy` or `stack config` names; `-` is stdin. */
export function composeFiles(words: readonly string[]): string[] {
  return composeFlags(words).flatMap(({ files }) => files);
}

export interface DockerInput {
  readonly words: readonly string[];
  /** A replacement for the operator's stdin, or null to use that stdin. */
  readonly stdin: Readable | null;
}

/** Rewrites `stack deploy` to read its one local Compose file from stdin. Throws `usage` if that is unreadable. */
export function withComposeFile(words: readonly string[], cwd: string): DockerInput {
  const unchanged = { words, stdin: null };
  const [flag] = composeFlags(words);
  const [file = '', ...more] = composeFiles(words);
  if (flag === undefined || more.length > 0 || !isFile(file, cwd)) return unchanged;
  const { at } = flag;
  const rest = words.slice(at + flag.length);
  return { words: [...words.slice(0, at), '-c', '-', ...rest], stdin: Readable.from([readWhole(file, cwd)]) };
}

/** Reads the whole file before sending it, because docker would deploy a partial file. */
function readWhole(file: string, cwd: string): Buffer {
  try {
    return readFileSync(path.resolve(cwd, file));
  } catch (cause) {
    throw new BeltError('usage', `Failed to read ${file}: ${(cause as Error).message}`, {
      cause,
      hint: cmd`ls -l ${file}`,
    });
  }
}

/** Commands whose arguments name files inside a container, except for the values of a few flags. */
const IN_CONTAINER = /^((container|service) )?(create|exec|run|update) /;
const FILE_FLAG = /^--(env|label)-file\b/;

/** Returns the first argument or flag value that is a local file. */
export function findLocalFile(words: readonly string[], cwd: string): string | null {
  const candidates = IN_CONTAINER.test(words.join(' '))
    ? words.filter((word, at) => FILE_FLAG.test(word) || FILE_FLAG.test(words[at - 1] ?? ''))
    : words;
  return candidates.map((word) => word.replace(/^--?[a-z-]+=/, '')).find((word) => isFile(word, cwd)) ?? null;
}

/** Returns a hint for a failed command that named a local file, which docker looked for on the machine. */
export function localFileHint(words: readonly string[], machine: string, cwd: string): string | null {
  const file = findLocalFile(words, cwd);
  const command = ['docker', ...words].map(quoted).join(' ');
  const workaround = `eval $(belt env ${machine}) && ${command}`;
  return file === null
    ? null
    : `belt: docker ran on ${machine}, but ${file} is on this computer. To use the local file, run: ${workaround}`;
}

export function isFile(word: string, cwd: string): boolean {
  if (word === '' || word === '-') return false;
  return statSync(path.resolve(cwd, word), { throwIfNoEntry: false })?.isFile() === true;
}
