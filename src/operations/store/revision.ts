/**
 * One revision of a cluster's store, and who vouches for it.
 *
 * Anyone who can write to the bucket can encrypt a bundle to the members, so encryption proves nothing. Each revision is
 * signed with `store.key`, which only operators have. An operator vouches for that key with a code for each member, which
 * is derived from the two members' age keys (X25519). Only those two can compute it. The `members` of the cluster file
 * are therefore the pin: a member accepts a signing key if an operator in the file has vouched for it.
 */
import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hash,
  hkdfSync,
  sign,
  verify,
} from 'node:crypto';
import { fromBech32 } from '@exodus/bytes/bech32.js';
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { allKeys } from '../../planning/members/members.ts';
import { STORE_HEADER, unlistedAmong } from '../../schemas/key-store.ts';

const Encrypted = v.pipe(v.string(), v.base64());

const Revision = v.object({
  ...STORE_HEADER,
  /** The SHA-256 of the revision before this one. Null in a store's first revision, and in those of belt 0.9. */
  previous: v.optional(v.nullable(v.string()), null),
  cluster: v.string(),
  clusterId: v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/)),
  /** The cluster was destroyed or detached. Its keys stay, because they open its backups. */
  isRemoved: v.boolean(),
  /** The store that has replaced this one, or `off`. */
  movedTo: v.nullable(v.string()),
  /** Lets anyone see whether a backup's CA and SSH key are still the current ones. */
  publicKeys: v.string(),
  /** The codes of each vouching operator for each member, both by public key. */
  vouchers: v.record(v.string(), v.record(v.string(), v.string())),
  /** A bundle for the operators. */
  keys: Encrypted,
  /** A bundle for all members (location.ts). */
  location: Encrypted,
  /** A bundle with a certificate for each reader, by name. */
  readers: v.record(v.string(), Encrypted),
  /** The same for the operators, so that the number of certificates does not grow with their checkouts. */
  operators: v.optional(v.record(v.string(), Encrypted), {}),
});
export type Revision = Readonly<v.InferOutput<typeof Revision>>;

/** A revision as it was read from a store. */
export interface Head extends Revision {
  readonly hash: string;
  /** The version of its format. */
  readonly format: number;
}

export const hashOf = (text: string | Buffer): string => hash('sha256', text);

const Signed = v.object({ version: v.picklist([1, 2]), content: v.unknown(), signature: Encrypted });

/** A member's own age key. */
export interface MemberKey {
  readonly secret: string;
  readonly recipient: string;
}

export const newSigningKey = (): string =>
  generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();

export const signerOf = (signingKey: string): string => createPublicKey(signingKey).export({ format: 'jwk' }).x ?? '';

export function encodeRevision(revision: Revision, signingKey: string): Buffer {
  const content = v.parse(Revision, revision);
  const signature = sign(null, Buffer.from(JSON.stringify(content)), signingKey).toString('base64');
  return Buffer.from(`${JSON.stringify({ version: 2, content, signature })}\n`);
}

function isSigned({ content, signature }: v.InferOutput<typeof Signed>, signer: string): boolean {
  if (!/^[\w-]{43}$/.test(signer)) return false;

  const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x: signer }, format: 'jwk' });
  return verify(null, Buffer.from(JSON.stringify(content)), key, Buffer.from(signature, 'base64'));
}

/** Checks the signature, but not whose it is. Throws `state_damaged` and `state_newer`. */
export function decodeRevision(text: string, file: string, expected: Pick<Revision, 'cluster' | 'revision'>): Head {
  refuseNewerJson(text, 2, file);
  const damaged = (why: string): BeltError =>
    new BeltError('state_damaged', `${file} ${why}`, {
      hint: 'Find out who can write to the store. Then delete that file, so that belt uses the revision before it.',
    });

  const signed = v.safeParse(v.pipe(v.string(), v.parseJson(), Signed), text);
  const parsed = v.safeParse(Revision, signed.success ? signed.output.content : null);
  if (!signed.success || !parsed.success) throw damaged('is damaged');
  if (!isSigned(signed.output, parsed.output.signer)) throw damaged('was modified after it was signed');

  const { cluster, revision } = parsed.output;
  if (cluster !== expected.cluster || revision !== expected.revision)
    throw damaged(`is a copy of revision ${revision} of cluster ${cluster}`);

  const head = { ...parsed.output, hash: hashOf(text), format: signed.output.version };
  return head.format === 1 ? { ...head, unlisted: unlistedAmong(head.members) } : head;
}

const coordinate = (ageKey: string): string =>
  Buffer.from(fromBech32(ageKey.toLowerCase()).bytes).toString('base64url');

type Subject = Pick<Revision, 'cluster' | 'signer'>;

function voucherCode(own: MemberKey, { cluster, signer }: Subject, by: string, to: string): string {
  const curve = { kty: 'OKP', crv: 'X25519' };
  const other = by === own.recipient ? to : by;
  const secret = diffieHellman({
    privateKey: createPrivateKey({
      key: { ...curve, d: coordinate(own.secret), x: coordinate(own.recipient) },
      format: 'jwk',
    }),
    publicKey: createPublicKey({ key: { ...curve, x: coordinate(other) }, format: 'jwk' }),
  });

  const statement = `belt-store-voucher ${cluster} ${signer} ${by} ${to}`;
  return Buffer.from(hkdfSync('sha256', secret, '', statement, 32)).toString('base64url');
}

/** Whether a secret can be shared with this public key. A few values, such as all zeros, give the same one to everybody. */
export function isUsableKey(recipient: string): boolean {
  try {
    const publicKey = createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x: coordinate(recipient) }, format: 'jwk' });
    diffieHellman({ privateKey: generateKeyPairSync('x25519').privateKey, publicKey });
    return true;
  } catch {
    return false;
  }
}

type Vouched = Subject & Pick<Revision, 'members' | 'vouchers'>;

/** The revision's vouchers, with this operator's code for every member. */
export function withVoucher(revision: Vouched, own: MemberKey): Revision['vouchers'] {
  const codes = allKeys(revision.members).map((key) => [key, voucherCode(own, revision, own.recipient, key)]);
  return { ...revision.vouchers, [own.recipient]: Object.fromEntries(codes) };
}

export const hasVouchedForAll = ({ members, vouchers }: Vouched, own: MemberKey): boolean =>
  allKeys(members).every((key) => vouchers[own.recipient]?.[key] !== undefined);

/** Whether this member, or one of the `trusted` public keys, has vouched for the revision's signing key. */
export function isVouchedFor(revision: Vouched, own: MemberKey, trusted: readonly string[]): boolean {
  return [own.recipient, ...trusted].some((by) => {
    const code = revision.vouchers[by]?.[own.recipient];
    return code !== undefined && code === voucherCode(own, revision, by, own.recipient);
  });
}
