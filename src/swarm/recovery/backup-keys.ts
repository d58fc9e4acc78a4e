/** Backup encryption keys. They are age keys (age-encryption.org), so `age -d` decrypts a backup without belt. */
import { linkSync, readFileSync, rmSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { writeTemporary } from '../../files/atomic-file.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { decodeUserText } from '../../files/user-text.ts';

export { encrypt } from './encrypted-archive.ts';

/** The age secret keys that can decrypt a backup. */
export interface Identities {
  /** The key file, for messages. */
  readonly file: string;
  readonly keys: readonly string[];
}

const SECRET = /^AGE-SECRET-KEY-1[0-9A-Z]{58}$/;
const RECIPIENT = /^age1[0-9a-z]+$/;

/** Parses an identity file as written by age-keygen. Throws `config` if it contains anything else. */
export function readIdentities(text: string, file: string): Identities {
  const lines = text.split('\n').map((line) => line.trim());
  const uncommented = lines.filter((line) => line !== '' && !line.startsWith('#'));
  // A password manager may join the lines, which puts the key behind its comment.
  const keys = uncommented.length > 0 ? uncommented : (text.match(/AGE-SECRET-KEY-\w+/g) ?? []);
  if (keys.length === 0 || !keys.every((key) => SECRET.test(key)))
    throw new BeltError(
      'config',
      `Invalid age identity file ${file}: expected lines of AGE-SECRET-KEY-1 followed by 58 characters`,
      {
        hint: 'Copy the original key again. If the file has a passphrase, decrypt it first with age -d.',
      },
    );
  return { file, keys };
}

/** A new key, as age-keygen writes it. */
export async function newIdentityText(): Promise<string> {
  const { generateX25519Identity, identityToRecipient } = await import('age-encryption');
  const key = await generateX25519Identity();
  return `# public key: ${await identityToRecipient(key)}\n${key}\n`;
}

/** Reads an identity file, and creates it if it is missing, after `beforeUse`. Concurrent runs get the same key. */
export async function ownIdentities(file: string, beforeUse?: (text: string) => Promise<void>): Promise<Identities> {
  const read = (): Identities => readIdentities(decodeUserText(readFileSync(file)), file);
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  const text = await newIdentityText();
  await beforeUse?.(text);
  const created = writeTemporary(file, text);
  try {
    linkSync(created, file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  } finally {
    rmSync(created);
  }
  return read();
}

/** Returns the public keys of `identities`. */
export async function recipientsOf({ keys }: Identities): Promise<string[]> {
  const { identityToRecipient } = await import('age-encryption');
  const recipients: string[] = [];
  try {
    for (const key of keys) recipients.push(await identityToRecipient(key));
  } catch {
    // The library's error quotes the key, so it is not kept as the cause.
    throw new BeltError('config', 'Invalid backup key: its checksum does not match, so a character is wrong', {
      hint: 'Copy the original key again, to backup.key or to the file of --identity.',
    });
  }
  return recipients;
}

/** The operator's key and certificate, which sign backups. */
export const signerIn = ({ operatorKey, operatorCertificate }: ClusterFiles) => ({
  key: readFileSync(operatorKey, 'utf8'),
  cert: readFileSync(operatorCertificate, 'utf8'),
});

/** Validates age public keys. Throws `usage` for an invalid one. */
export async function validateRecipients(publicKeys: readonly string[]): Promise<readonly string[]> {
  const { Encrypter } = await import('age-encryption');
  for (const publicKey of publicKeys) {
    const why = RECIPIENT.test(publicKey) ? 'characters are missing or wrong' : 'it must start with age1';
    try {
      if (!RECIPIENT.test(publicKey)) throw new Error(why);
      new Encrypter().addRecipient(publicKey);
    } catch (cause) {
      throw new BeltError('usage', `Invalid age public key '${publicKey.slice(0, 80)}': ${why}`, {
        cause,
        hint: 'Run age-keygen -y FILE to print the public key of an identity file.',
      });
    }
  }
  return publicKeys;
}

const AGE_HEADERS = ['age-encryption.org/v1', '-----BEGIN AGE ENCRYPTED FILE-----'] as const;

/** Whether `bytes` start like an age file, binary or ASCII-armored. */
export function isEncrypted(bytes: Uint8Array): boolean {
  const head = Buffer.from(bytes.subarray(0, 40)).toString('latin1');
  return AGE_HEADERS.some((one) => head.startsWith(one));
}

/**
 * Decrypts the contents of `file`. Throws `config` if no key matches, and `state_damaged` if it is truncated or
 * modified.
 */
export async function decrypt(bytes: Uint8Array, identities: Identities, file: string): Promise<Uint8Array> {
  const { Decrypter, armor } = await import('age-encryption');
  const decrypter = new Decrypter();
  const isText = Buffer.from(bytes.subarray(0, 5)).toString('latin1') === '-----';
  let opened: ReadableStream<Uint8Array>;
  try {
    for (const key of identities.keys) decrypter.addIdentity(key);
    const plain = isText ? armor.decode(Buffer.from(bytes).toString('latin1')) : bytes;
    // Streaming separates a wrong key, found in the header, from a corrupt body.
    opened = await decrypter.decrypt(new Blob([Uint8Array.from(plain)]).stream());
  } catch (error) {
    throw new BeltError('config', `Failed to decrypt ${file}: no key in ${identities.file} matches`, {
      cause: error,
      hint: 'Pass the matching key file with --identity, or use another backup.',
    });
  }
  try {
    return new Uint8Array(await new Response(opened).arrayBuffer());
  } catch (error) {
    throw new BeltError('state_damaged', `Backup ${file} is truncated or was modified`, {
      cause: error,
      hint: { commands: [cmd`belt backup ls`], text: 'Use another backup.' },
    });
  }
}
