/** Decides whose key a line of authorized_keys is. Pure. */
import { createPublicKey, hash } from 'node:crypto';

import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { valueDigest } from '../../planning/facts/fact.ts';
import { personalKeyId } from '../../planning/facts/withdrawals.ts';
import { sshKeyId } from '../../workspace/current-keys.ts';
import { type AuthorizedKey, blobOf } from './authorized-keys.ts';

/** Ends the lines that belt appends for `ssh_keys`. On an own server, any other line is its owner's. */
export const PERSONAL_MARK = '(ssh_keys of belt)';

export interface KnownKeys {
  /** The cluster's keys in this folder, in base64. */
  readonly cluster: readonly string[];
  /** The keys of recreated folders, in base64. */
  readonly folders: readonly string[];
  readonly retiredIds: readonly string[];
  /** The lines of `ssh_keys`. */
  readonly listed: readonly string[];
  /** The IDs of the keys that `ssh_keys` has ever listed. */
  readonly formerIds: readonly string[];
  /** The digests of the values of `ssh_key_fingerprint`, now and earlier. */
  readonly account: readonly string[];
  readonly formerAccount: readonly string[];
}

export type KeyOwner = 'cluster' | 'folder' | 'retired' | 'listed' | 'account' | 'removed' | 'foreign';
export type OwnedKey = AuthorizedKey & { readonly owner: KeyOwner };

const withColons = (hex: string): string => hex.replaceAll(/..(?!$)/g, '$&:');

/** EC2 identifies an imported RSA key by the MD5 of this form. Null for any other key. */
function rsaDer(wire: Buffer): Buffer | null {
  const fields: Buffer[] = [];
  for (let at = 0; at + 4 <= wire.length; at += 4 + wire.readUInt32BE(at))
    fields.push(wire.subarray(at + 4, at + 4 + wire.readUInt32BE(at)));

  const [type, e, n] = fields;
  if (String(type) !== 'ssh-rsa' || e === undefined || n === undefined) return null;
  try {
    const key = { kty: 'RSA', e: e.toString('base64url'), n: n.toString('base64url') };
    return createPublicKey({ key, format: 'jwk' }).export({ type: 'spki', format: 'der' });
  } catch {
    return null;
  }
}

export const fingerprintOf = (blob: string): string =>
  `SHA256:${hash('sha256', Buffer.from(blob, 'base64'), 'base64').replace(/=+$/, '')}`;

/** The digests of the values with which `ssh_key_fingerprint` can name this key. */
export function accountDigests(blob: string): string[] {
  const wire = Buffer.from(blob, 'base64');
  const md5s = [wire, rsaDer(wire)].flatMap((bytes) => (bytes === null ? [] : withColons(hash('md5', bytes))));
  return [...md5s, hash('sha256', wire, 'base64')].map(valueDigest);
}

function personalOwner({ blob, comment }: AuthorizedKey, known: KnownKeys, isServer: boolean): KeyOwner {
  if (known.listed.some((line) => blobOf(line) === blob)) return 'listed';

  const isMarked = comment.endsWith(PERSONAL_MARK);
  if (isServer) return isMarked ? 'removed' : 'foreign';

  const digests = known.account.length + known.formerAccount.length === 0 ? [] : accountDigests(blob);
  if (digests.some((digest) => known.account.includes(digest))) return 'account';

  const wasListed = isMarked || known.formerIds.includes(personalKeyId(blob));
  return wasListed || digests.some((digest) => known.formerAccount.includes(digest)) ? 'removed' : 'foreign';
}

function clusterOwner({ blob }: AuthorizedKey, known: KnownKeys): KeyOwner | null {
  if (known.retiredIds.includes(sshKeyId(blob))) return 'retired';
  if (known.cluster.includes(blob)) return 'cluster';
  return known.folders.includes(blob) ? 'folder' : null;
}

/**
 * The keys of belt's login and of root, and belt's own keys of other users. cloud-init gives the personal keys only to
 * users that also get the cluster's key, so the same key in any other account is not belt's.
 */
export function ownedKeys(
  { driver, sshUser }: Pick<Machine, 'driver' | 'sshUser'>,
  keys: readonly AuthorizedKey[],
  known: KnownKeys,
): OwnedKey[] {
  const provisioned = new Set(keys.filter((key) => clusterOwner(key, known) !== null).map(({ user }) => user));

  return keys.flatMap((key) => {
    const owner = clusterOwner(key, known) ?? personalOwner(key, known, usesOwnServers(driver));
    const isOwnLogin = key.user === sshUser || key.user === 'root';
    return isOwnLogin || (provisioned.has(key.user) && owner !== 'foreign') ? { ...key, owner } : [];
  });
}
