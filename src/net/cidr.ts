/** CIDR blocks: parsing, containment, overlap and finding free blocks. */
import { BeltError } from '../errors.ts';
import { bitsOf, formatAddress, type IpAddress, parseAddress } from './addresses.ts';

/** A block: its first address and the length of its prefix. */
export interface Cidr {
  readonly family: 4 | 6;
  readonly base: bigint;
  readonly prefix: number;
}

/** Parses a block such as `10.0.0.0/8`, or a single address. Clears the host bits. Returns null if invalid. */
export function parseCidr(text: string): Cidr | null {
  const [host = '', length, ...rest] = text.split('/');
  const address = parseAddress(host);
  if (address === null || rest.length > 0 || (length !== undefined && !/^\d{1,3}$/.test(length))) return null;
  const bits = bitsOf(address.family);
  const prefix = length === undefined ? bits : Number(length);
  return prefix > bits ? null : cidr(address, prefix);
}

/** Like {@link parseCidr}, but throws `config` for an invalid block. */
export function requireCidr(text: string): Cidr {
  const block = parseCidr(text);
  if (block === null)
    throw new BeltError('config', `Invalid network '${text}': expected a CIDR range such as 10.0.0.0/16`);
  return block;
}

/** Returns the block with this `prefix` length that contains the address. */
export function cidr({ family, value }: IpAddress, prefix: number): Cidr {
  const size = 1n << BigInt(bitsOf(family) - prefix);
  return { family, base: value - (value % size), prefix };
}

export function formatCidr({ family, base, prefix }: Cidr): string {
  return `${formatAddress({ family, value: base })}/${prefix}`;
}

/** How many addresses the block has. */
export function sizeOf({ family, prefix }: Cidr): bigint {
  return 1n << BigInt(bitsOf(family) - prefix);
}

/** Whether `outer` contains all of `inner`, which may be a single address. */
export function contains(outer: Cidr, inner: Cidr): boolean {
  return (
    outer.family === inner.family &&
    outer.prefix <= inner.prefix &&
    cidr({ family: inner.family, value: inner.base }, outer.prefix).base === outer.base
  );
}

/** Whether two blocks overlap. CIDR blocks can only overlap if one contains the other. */
export function overlaps(a: Cidr, b: Cidr): boolean {
  return contains(a, b) || contains(b, a);
}

/** Yields the blocks of length `prefix` in `pool` that do not overlap `taken`, lowest first. */
export function* freeBlocks(pool: Cidr, prefix: number, taken: readonly Cidr[]): Generator<Cidr> {
  const step = 1n << BigInt(bitsOf(pool.family) - prefix);
  const end = pool.base + sizeOf(pool);
  for (let base = pool.base; base < end;) {
    const candidate: Cidr = { family: pool.family, base, prefix };
    const conflict = taken.find((other) => overlaps(candidate, other));
    if (conflict === undefined) yield candidate;
    // Skip a larger taken block in one step, to avoid iterating over a pool of 2^24 addresses.
    const past = conflict !== undefined && conflict.prefix < prefix ? conflict.base + sizeOf(conflict) : base + step;
    base = past;
  }
}

/** Normalizes a block as clouds report it: `203.0.113.7/24` → `203.0.113.0/24`. Other text is unchanged. */
export function canonicalCidr(text: string): string {
  const block = parseCidr(text);
  return block === null ? text : formatCidr(block);
}

/** Ranges that are not publicly routable: private networks (RFC 1918) and carrier-grade NAT (RFC 6598). */
const PRIVATE = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'].map(requireCidr);

/** Whether an address is in a private range. False for an invalid address. */
export function isPrivate(address: string): boolean {
  const block = parseCidr(address);
  return block !== null && PRIVATE.some((one) => contains(one, block));
}
