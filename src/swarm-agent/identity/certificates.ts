/** What a node asks to have signed, and the id that its key gives it. */
import { createPrivateKey, hash } from 'node:crypto';

import { createCsr } from '../../certs/csr.ts';

/** A request for the agent's key (PKCS #8 PEM). */
export function makeCsr(keyPem: string, label: string): string {
  return createCsr(createPrivateKey(keyPem), label);
}

/** The id of the node with that key (SubjectPublicKeyInfo, DER): another nonce, another node. */
export function nodeIdOf(cluster: string, publicKey: Buffer, nonce: string): string {
  const digest = hash('sha256', publicKey);
  return hash('sha256', `${cluster}/${digest}/${nonce}`).slice(0, 32);
}
