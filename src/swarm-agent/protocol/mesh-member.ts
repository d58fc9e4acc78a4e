/** The wire formats of a mesh member: JSON, and a packed form for thousands of members. */
import * as v from 'valibot';

import { isIpv4 } from '../../net/addresses.ts';
import { ShortText } from '../../schemas/shapes.ts';

/** WireGuard's public key, base64 of 32 bytes. */
export const Key = v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/));
export const Ipv4 = v.pipe(v.string(), v.ipv4());

/** A member and its addresses. A null `key` means that the mesh address is no longer in use. */
export const MeshMember = v.object({
  address: Ipv4,
  key: v.nullable(Key),
  network: v.nullable(v.pipe(v.string(), v.maxLength(512))),
  privateIpv4: v.nullable(ShortText),
  publicIpv4: v.nullable(ShortText),
});
export type MeshMember = v.InferOutput<typeof MeshMember>;

/** The maximum length of a packed list, which fits the most members that one response may hold. */
const TEXT_MAX = 8 * 1024 * 1024;

/** The byte offsets of a packed member's fields. A missing address is all zeros. */
const OFFSET = { address: 0, key: 4, privateIpv4: 36, publicIpv4: 40, inUse: 44 } as const;
/** The size of a packed member in bytes. Its base64 has no padding, so encoded members can be concatenated. */
export const MEMBER_BYTES = 45;

/** Any content decodes to addresses and keys, so only the length can be invalid. */
const isPacked = (text: string): boolean => text.length % ((MEMBER_BYTES / 3) * 4) === 0;

/** Members of one network, or of none, packed in base64 at a tenth of the cost of JSON. */
const PackedMembers = v.object({
  network: v.nullable(v.pipe(v.string(), v.maxLength(512))),
  packed: v.pipe(v.string(), v.maxLength(TEXT_MAX), v.check(isPacked, 'must be a list of members')),
});
export type PackedMembers = v.InferOutput<typeof PackedMembers>;
export const PackedByNetwork = v.array(PackedMembers);
export type PackedByNetwork = v.InferOutput<typeof PackedByNetwork>;

/** Packs one member. Omits addresses that are not valid IPv4. */
export function packMember(member: MeshMember): PackedMembers {
  const bytes = Buffer.alloc(MEMBER_BYTES);
  bytes.write(member.key ?? '', OFFSET.key, OFFSET.privateIpv4 - OFFSET.key, 'base64');
  for (const field of ['address', 'privateIpv4', 'publicIpv4'] as const)
    if (isIpv4(member[field] ?? '')) bytes.set((member[field] as string).split('.').map(Number), OFFSET[field]);
  bytes[OFFSET.inUse] = member.key === null ? 0 : 1;
  return { network: member.network, packed: bytes.toString('base64') };
}

/** Concatenates individually packed members into one string per network. */
export function byNetwork(members: Iterable<PackedMembers>): PackedByNetwork {
  const texts = new Map<string | null, string[]>();
  for (const { network, packed } of members) {
    const known = texts.get(network);
    if (known === undefined) texts.set(network, [packed]);
    else known.push(packed);
  }
  return Array.from(texts, ([network, all]) => ({ network, packed: all.join('') }));
}

/** Decodes packed members into an unpooled buffer, because nodes keep the buffer for a long time. */
export function unpacked({ packed }: PackedMembers): Buffer {
  const bytes = Buffer.allocUnsafeSlow((packed.length / 4) * 3);
  return bytes.fill(0, bytes.write(packed, 'base64'));
}

/** Returns the address of the member at offset `at`, as a number. */
export const addressAt = (bytes: Buffer, at: number): number => bytes.readUInt32BE(at + OFFSET.address);

/** Whether the address of the entry at offset `at` is no longer in use. */
export const isGoneAt = (bytes: Buffer, at: number): boolean => bytes[at + OFFSET.inUse] === 0;

/** Decodes the member at offset `at`, which must not be a removed member. */
export function memberAt(
  bytes: Buffer,
  at: number,
): Pick<MeshMember, 'address' | 'privateIpv4' | 'publicIpv4'> & { readonly key: string } {
  const ipv4 = (from: number): string => bytes.subarray(at + from, at + from + 4).join('.');
  const orNull = (from: number): string | null => (bytes.readUInt32BE(at + from) === 0 ? null : ipv4(from));
  return {
    address: ipv4(OFFSET.address),
    key: bytes.toString('base64', at + OFFSET.key, at + OFFSET.privateIpv4),
    privateIpv4: orNull(OFFSET.privateIpv4),
    publicIpv4: orNull(OFFSET.publicIpv4),
  };
}
