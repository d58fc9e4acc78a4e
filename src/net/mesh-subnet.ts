/** Chooses a cluster's mesh subnet and numbers its addresses. Pure. */
import { parseAddress, formatAddress } from './addresses.ts';
import { formatCidr, requireCidr, overlaps, parseCidr } from './cidr.ts';

/** The carrier-grade NAT range (RFC 6598), which private networks rarely use. */
const SHARED = requireCidr('100.64.0.0/10');
/** The second octet of 100.100.0.0/16, which some clouds and VPNs use for their own services. */
const RESERVED_OCTET = 100;
/** The number of /16 blocks (65,536 addresses) in each range. */
const BLOCKS = { shared: 64, private: 256 } as const;

/**
 * Chooses a free block for the mesh, or null. The cluster ID seeds the choice, so clusters rarely collide. If a member
 * uses 100.64.0.0/10 (Tailscale drops other traffic from there), the block comes from 10.0.0.0/8.
 */
export function chooseMeshSubnet(clusterId: string, taken: readonly string[]): string | null {
  const blocks = taken.flatMap((text) => parseCidr(text) ?? []);
  const seed = hash(clusterId);
  if (!blocks.some((block) => overlaps(block, SHARED))) {
    const second = 64 + (seed % (BLOCKS.shared - 1));
    return `100.${second >= RESERVED_OCTET ? second + 1 : second}.0.0/16`;
  }
  for (let step = 0; step < BLOCKS.private; step += 1) {
    const block = requireCidr(`10.${(seed + step) % BLOCKS.private}.0.0/16`);
    if (!blocks.some((one) => overlaps(one, block))) return formatCidr(block);
  }
  return null;
}

/** 32-bit FNV-1a, which distributes ids evenly and has no dependencies. */
function hash(text: string): number {
  let value = 0x811c9dc5;
  for (const char of text) value = Math.imul(value ^ (char.codePointAt(0) ?? 0), 0x01000193) >>> 0;
  return value;
}

/** Returns the address with this number, counting from 1, or null if the number is out of range. */
export function meshAddressAt(subnet: string, number: number): string | null {
  const block = parseCidr(subnet);
  if (block === null || number < 1 || BigInt(number) >= (1n << BigInt(32 - block.prefix)) - 1n) return null;
  return formatAddress({ family: 4, value: block.base + BigInt(number) });
}

/** Returns an address's number in the subnet, or null if it is not a host address there. */
export function meshNumberOf(subnet: string, address: string): number | null {
  const block = parseCidr(subnet);
  const parsed = parseAddress(address);
  if (block === null || parsed?.family !== 4) return null;
  const number = Number(parsed.value - block.base);
  return meshAddressAt(subnet, number) === address ? number : null;
}
