/**
 * Encrypts a private key with a passphrase. scrypt (RFC 7914) costs 128 MiB and most of a second per guess. The
 * ciphertext is authenticated, so a wrong passphrase or a damaged file is detected.
 */
import { createCipheriv, createDecipheriv, randomBytes, scryptSync } from 'node:crypto';
import * as v from 'valibot';

import { BeltError } from '../errors.ts';

/** The scrypt parameters for new keys. Each attempt uses N · r · 128 bytes of memory, and p multiplies the work. */
const COST = { N: 2 ** 17, r: 8, p: 1 } as const;
/** The maximum memory that a key file's parameters may require, in bytes. */
const MEMORY_MAX = 512 * 2 ** 20;

const LABEL = 'BELT WRAPPED KEY';
const ARMOUR = new RegExp(`^-----BEGIN ${LABEL}-----\\s+([A-Za-z0-9+/=\\s]+)-----END ${LABEL}-----\\s*$`);

const base64 = v.pipe(v.string(), v.base64());
const Wrapped = v.object({
  version: v.literal(1),
  N: v.pipe(
    v.number(),
    v.integer(),
    v.check((n) => n >= 2 ** 14 && Number.isInteger(Math.log2(n))),
  ),
  r: v.pipe(v.number(), v.integer(), v.minValue(8), v.maxValue(32)),
  p: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(16)),
  salt: base64,
  iv: base64,
  tag: base64,
  data: base64,
});

const NewerWrapped = v.pipe(v.string(), v.parseJson(), v.object({ version: v.pipe(v.number(), v.minValue(2)) }));

/** Whether `text` is a passphrase-encrypted key. */
export function isWrapped(text: string): boolean {
  return text.includes(`-----BEGIN ${LABEL}-----`);
}

/** Encrypts `pem` with the passphrase and a random salt. */
export function wrapKey(pem: string, passphrase: string): string {
  const [salt, iv] = [randomBytes(16), randomBytes(12)];
  const cipher = createCipheriv('aes-256-gcm', derive(passphrase, { ...COST, salt }), iv);
  const data = Buffer.concat([cipher.update(pem, 'utf8'), cipher.final()]);
  const encode = (bytes: Buffer): string => bytes.toString('base64');
  const body = JSON.stringify({
    version: 1,
    ...COST,
    salt: encode(salt),
    iv: encode(iv),
    tag: encode(cipher.getAuthTag()),
    data: encode(data),
  });
  const lines =
    Buffer.from(body)
      .toString('base64')
      .match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${LABEL}-----\n${lines.join('\n')}\n-----END ${LABEL}-----\n`;
}

/** Decrypts a key to PEM, or reports whether the text or the passphrase is invalid. Throws `state_newer`. */
export function unwrapKey(text: string, passphrase: string): { pem: string } | { wrong: 'text' | 'passphrase' } {
  const read = parse(text);
  if (read === null) return { wrong: 'text' };
  const [salt, iv, tag, data] = [read.salt, read.iv, read.tag, read.data].map((part) => Buffer.from(part, 'base64'));
  try {
    const key = derive(passphrase, { N: read.N, r: read.r, p: read.p, salt: salt as Buffer });
    const decipher = createDecipheriv('aes-256-gcm', key, iv as Buffer, { authTagLength: 16 });
    decipher.setAuthTag(tag as Buffer);
    return { pem: Buffer.concat([decipher.update(data as Buffer), decipher.final()]).toString('utf8') };
  } catch {
    return { wrong: 'passphrase' };
  }
}

function parse(text: string): v.InferOutput<typeof Wrapped> | null {
  const [, body] = ARMOUR.exec(text) ?? [];
  if (body === undefined) return null;
  const json = Buffer.from(body, 'base64').toString('utf8');
  if (v.is(NewerWrapped, json))
    throw new BeltError('state_newer', 'The encrypted CA key was written by a newer version of belt', {
      hint: 'Upgrade belt.',
    });
  try {
    const read = v.parse(Wrapped, JSON.parse(json));
    return memoryOf(read) <= MEMORY_MAX ? read : null;
  } catch {
    return null;
  }
}

function memoryOf({ N, r, p }: { readonly N: number; readonly r: number; readonly p: number }): number {
  return 128 * r * (N + p + 2);
}

function derive(passphrase: string, cost: { N: number; r: number; p: number; salt: Buffer }): Buffer {
  const { N, r, p, salt } = cost;
  return scryptSync(passphrase.normalize('NFC'), salt, 32, { N, r, p, maxmem: memoryOf(cost) + 2 ** 20 });
}
