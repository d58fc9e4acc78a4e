/** Stands in for the package `age-encryption`. A file names its recipients in one line, and stays readable. */
import { createPrivateKey } from 'node:crypto';
import { fromBech32, toBech32 } from '@exodus/bytes/bech32.js';

const HEADER = 'age-encryption.org/v1';
let keys = 0;

const X25519_PKCS8 = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** The members of a store have real keys, because belt computes with them. */
function recipientOf(key) {
  if (/\d{58}$/.test(key)) return `age1${key.slice(-58)}`;

  const der = Buffer.concat([X25519_PKCS8, fromBech32(key.toLowerCase()).bytes]);
  const { x } = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' }).export({ format: 'jwk' });
  return toBech32('age', Buffer.from(x, 'base64url'));
}

const collect = async (chunks) => Buffer.concat(await Array.fromAsync(chunks));

export const generateX25519Identity = async () => `AGE-SECRET-KEY-1${String(++keys).padStart(58, '0')}`;
export const identityToRecipient = async (key) => recipientOf(key);
export const plainText = (text) => (text.startsWith(HEADER) ? text.slice(text.indexOf('\n') + 1) : text);

export class Encrypter {
  #words = [HEADER];

  addRecipient(recipient) {
    this.#words.push(recipient);
  }

  async encrypt(plain) {
    if (plain instanceof ReadableStream) return [await this.encrypt(await collect(plain))];
    return Buffer.concat([Buffer.from(`${this.#words.join(' ')}\n`), Buffer.from(plain)]);
  }
}

export class Decrypter {
  #recipients = [];

  addIdentity(key) {
    this.#recipients.push(recipientOf(key));
  }

  async decrypt(file) {
    if (file instanceof ReadableStream) return ReadableStream.from([await this.decrypt(await collect(file))]);
    const end = file.indexOf(10) + 1;
    const header = Buffer.from(file.subarray(0, end));
    if (!this.#recipients.some((recipient) => header.includes(recipient))) throw new Error('no identity matched');
    return new Uint8Array(file.subarray(end));
  }
}
