/** Expands the host names of an Ansible inventory. Pure. */
import { NAMES_MAX } from '../../range/names.ts';

export class InventoryError extends Error {}

/** Runs `read`, and puts the file and line in front of its error. */
export function readingAt<T>(place: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof InventoryError ? new InventoryError(`${place}: ${error.message}`) : error;
  }
}

const PATTERN_MAX = 1_024;
const RANGE = /\[(\d*|[a-z]):(\d+|[a-z])(?::(\d+))?\]/i;
const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';

/** `web[01:03]`, `db-[a:c]` or `node[0:8:2]`. A start with a leading zero sets the width. */
function expandRanges(pattern: string): string[] {
  const match = RANGE.exec(pattern);
  if (match === null) return [pattern];

  const [whole, from = '', to = '', step = '1'] = match;
  const isLetters = /[a-z]/i.test(from) && /[a-z]/i.test(to);
  const first = isLetters ? LETTERS.indexOf(from) : Number(from);
  const last = isLetters ? LETTERS.indexOf(to) : Number(to);
  const count = Math.floor((last - first) / Number(step)) + 1;
  if (!(count >= 1 && count <= NAMES_MAX)) throw new InventoryError(`Invalid range ${whole} in ${pattern}`);

  const width = from.startsWith('0') ? from.length : 0;
  const textOf = (value: number): string => (isLetters ? LETTERS.charAt(value) : String(value).padStart(width, '0'));
  const head = pattern.slice(0, match.index);
  const tails = expandRanges(pattern.slice(match.index + whole.length));
  if (count * tails.length > NAMES_MAX) throw new InventoryError(`${pattern} has more than ${NAMES_MAX} hosts`);
  const values = Array.from({ length: count }, (_, at) => textOf(first + at * Number(step)));
  return values.flatMap((value) => tails.map((tail) => head + value + tail));
}

/** A pattern may end with a port. An IPv6 address then has brackets. */
export function expandPattern(pattern: string): { readonly names: string[]; readonly port: string | undefined } {
  if (pattern.length > PATTERN_MAX) throw new InventoryError(`A host name has more than ${PATTERN_MAX} characters`);

  const [, ipv6, ipv6Port] = /^\[([\da-f.]*:[\da-f.]*:[\da-f.:]*)\]:(\d+)$/i.exec(pattern) ?? [];
  if (ipv6 !== undefined) return { names: [ipv6], port: ipv6Port };

  const [, host = pattern, port] = /^((?:[^:[\]]|\[[^\]]*\])+):(\d+)$/.exec(pattern) ?? [];
  return { names: expandRanges(host), port };
}
