/** Statements signed with the CA key. Each is bound to a purpose, so no other CA signature can pass for it. */
import { sign, verify, type KeyObject } from 'node:crypto';
import * as v from 'valibot';

import { readPem } from '../../certs/authority.ts';
import { BeltError } from '../../errors.ts';
import { Revoked } from '../../schemas/revoked.ts';
import type { RevokedWord } from '../../schemas/shapes.ts';

/**
 * `recall` announces that the managers moved to a newer epoch. `revoked` lists revocations. `fence` states that a node
 * was replaced.
 */
export type SignaturePurpose = 'recall' | 'revoked' | 'fence';

const message = (purpose: SignaturePurpose, text: string): Buffer => Buffer.from(`belt: ${purpose}\n${text}`);

/** The signature of the CA's key (PKCS #8) over `text`, base64. */
export function signAsCa(key: KeyObject, purpose: SignaturePurpose, text: string): string {
  return sign('sha256', message(purpose, text), key).toString('base64');
}

/** Whether one of the roots (PEM) signed `text`. */
export function isSignedByCa(
  roots: readonly string[],
  purpose: SignaturePurpose,
  text: string,
  signature: string,
): boolean {
  const bytes = Buffer.from(signature, 'base64');
  return roots.some((root) => verify('sha256', message(purpose, text), readPem(root).publicKey, bytes));
}

const SignedRevocations = v.tuple([v.string(), v.array(Revoked)]);

/** The text to sign for the revocations of `cluster`. */
export function revokedText(cluster: string, entries: readonly Revoked[]): string {
  return JSON.stringify([cluster, entries]);
}

/** Returns the revocations of `cluster`. Throws `certificate` unless one of the roots signed them. */
export function verifiedRevocations(roots: readonly string[], cluster: string, { text, word }: RevokedWord): Revoked[] {
  const refuse = (): BeltError =>
    new BeltError('certificate', "The certificate revocation list is not signed by this cluster's CA");
  if (!isSignedByCa(roots, 'revoked', text, word)) throw refuse();
  const [signedCluster, entries] = v.parse(SignedRevocations, JSON.parse(text));
  if (signedCluster !== cluster) throw refuse();
  return entries;
}

/** The text to sign for a recall, which lists the manager addresses of `cluster` in `epoch`. */
export function recallText(cluster: string, epoch: number, managers: readonly string[]): string {
  return JSON.stringify([cluster, epoch, managers]);
}

/** The text to sign for a node of `cluster` that must stop its tasks. */
export function fenceText(cluster: string, nodeId: string): string {
  return JSON.stringify([cluster, nodeId]);
}
