/** IP addresses and `host:port` as text and as numbers. */
import { BeltError } from '../errors.ts';

/** An address as a number of 32 (family 4) or 128 bits (family 6). */
export interface IpAddress {
  readonly family: 4 | 6;
  readonly value: bigint;
}

const BITS = { 4: 32, 6: 128 } as const;

/** How many bits an address of the family has. */
export function bitsOf(family: 4 | 6): 32 | 128 {
  return BITS[family];
}

/** Reads `192.0.2.1` or `2001:db8::1` (no zone, no brackets); null for anything else. */
export function parseAddress(text: string): IpAddress | null {
  return text.includes(':') ? parseIpv6(text) : parseIpv4(text);
}

/** Whether the text is an IPv4 address in four decimal parts without leading zeros. */
export function isIpv4(text: string): boolean {
  return parseIpv4(text) !== null;
}

function parseIpv4(text: string): IpAddress | null {
  const parts = text.split('.');
  if (parts.length !== 4 || !parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) <= 255)) return null;
  return { family: 4, value: parts.reduce((sum, part) => sum * 256n + BigInt(part), 0n) };
}

function parseIpv6(text: string): IpAddress | null {
  const halves = text.split('::');
  if (halves.length > 2) return null;
  const [head, tail] = halves.map((half) => (half === '' ? [] : half.split(':')));
  const front = wordsOf(head ?? [], tail === undefined);
  const back = wordsOf(tail ?? [], true);
  if (front === null || back === null) return null;
  const missing = 8 - front.length - back.length;
  if (tail === undefined ? missing !== 0 : missing < 1) return null;
  const words = [...front, ...Array.from({ length: missing }, () => 0), ...back];
  return { family: 6, value: words.reduce((sum, word) => sum * 65_536n + BigInt(word), 0n) };
}

/** Parses the 16-bit words on one side of `::`. The last side may end with an IPv4 address. */
function wordsOf(parts: readonly string[], last: boolean): number[] | null {
  const words: number[] = [];
  for (const [at, part] of parts.entries()) {
    const four = last && at === parts.length - 1 ? parseIpv4(part) : null;
    if (four !== null) words.push(Number(four.value / 65_536n), Number(four.value % 65_536n));
    else if (/^[0-9a-f]{1,4}$/i.test(part)) words.push(Number.parseInt(part, 16));
    else return null;
  }
  return words;
}

/** The canonical text of an address: lower case, the longest run of zero words (of two at least) as `::`. */
export function formatAddress({ family, value }: IpAddress): string {
  if (family === 4) return [24n, 16n, 8n, 0n].map((shift) => (value >> shift) & 255n).join('.');
  const words = Array.from({ length: 8 }, (_, at) => Number((value >> BigInt(112 - at * 16)) & 65_535n));
  const [start, length] = longestZeros(words);
  const hex = (part: readonly number[]): string => part.map((word) => word.toString(16)).join(':');
  return length < 2 ? hex(words) : `${hex(words.slice(0, start))}::${hex(words.slice(start + length))}`;
}

function longestZeros(words: readonly number[]): [start: number, length: number] {
  let best: [number, number] = [0, 0];
  for (let start = 0; start < words.length; start += 1) {
    let length = 0;
    while (words[start + length] === 0) length += 1;
    if (length > best[1]) best = [start, length];
  }
  return best;
}

/** Splits `host:port` into `host` and `port`. IPv6 requires brackets. Returns null for a missing or invalid port. */
export function splitHostPort(text: string): { readonly host: string; readonly port: number } | null {
  const match = /^(?:\[([^[\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port > 65_535 ? null : { host, port };
}

/** Like {@link splitHostPort}, but throws `usage` for an invalid `host:port`. */
export function requireHostPort(text: string): { readonly host: string; readonly port: number } {
  const parts = splitHostPort(text);
  if (parts === null) throw new BeltError('usage', `Invalid address '${text}': expected host:port`);
  return parts;
}

/** Formats `host:port`, with brackets around an IPv6 host. */
export function joinHostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** The host of `host`, `[host]`, `host:port` or `[host]:port`; a bare IPv6 address is a host. */
export function hostOf(text: string): string {
  return splitHostPort(text)?.host ?? text.replace(/^\[([^[\]]+)\]$/, '$1');
}

/** The instance metadata service of EC2 and Azure. */
export const METADATA_ORIGIN = 'http://169.254.169.254';

/** `USER@HOST[:PORT]`, without the default port of SSH. */
export function loginText({
  user,
  host,
  port,
}: {
  readonly user: string;
  readonly host: string;
  readonly port: number;
}): string {
  return `${user}@${joinHostPort(host, port).replace(/:22$/, '')}`;
}
