/** Chooses an address pool for Docker's overlay networks that does not overlap other networks. Pure. */
import { type Cidr, cidr, formatCidr, freeBlocks, requireCidr, overlaps, parseCidr } from './cidr.ts';
import { parseAddress } from './addresses.ts';

/** Docker's default pool for overlay networks. */
const DEFAULT = requireCidr('10.0.0.0/8');
/** Largest first: a /12 has room for 4,096 networks of 254 addresses. */
const PREFIXES = [12, 14, 16] as const;
/** The assumed prefix around a known address. Cloud networks are usually a /16, and only the machine knows its own. */
const ASSUMED_PREFIX = 16;

/** Chooses an address pool that avoids these routes. Null if Docker's default works, undefined if none is free. */
export function choosePool(routes: readonly string[], addresses: readonly string[]): string | null | undefined {
  const taken = [
    ...routes.flatMap((route) => parseCidr(route) ?? []),
    ...addresses.flatMap((text): Cidr[] => {
      const address = parseAddress(text);
      return address === null ? [] : [cidr(address, ASSUMED_PREFIX)];
    }),
  ].filter((block) => overlaps(block, DEFAULT));
  if (taken.length === 0) return null;
  for (const prefix of PREFIXES) {
    const [free] = freeBlocks(DEFAULT, prefix, taken);
    if (free !== undefined) return formatCidr(free);
  }
  return undefined;
}
