/**
 * A volume archive of belt 0.8 or earlier: a compressed tar archive that is encrypted with age, and a signed manifest with the archive's
 * checksum. `age -d FILE | tar xz` extracts it. The signature is needed because anyone can encrypt to a public key.
 */
import { createHash, hash } from 'node:crypto';
import * as v from 'valibot';

import { BeltError, isBeltError } from '../../errors.ts';
import { noteSpent } from '../../files/spent-buffers.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { type SignatureTrust, verifySignature } from '../recovery/backup-archive.ts';
import type { Identities } from '../recovery/backup-keys.ts';
import { Consistency } from '../../planning/volumes/consistency.ts';

export const MANIFEST_BYTES_MAX = 1024 * 1024;

const Amount = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

const Manifest = v.object({
  clusterId: v.string(),
  volume: v.string(),
  node: v.string(),
  takenAt: v.pipe(v.string(), v.isoTimestamp()),
  /** The volume's Docker labels. */
  labels: v.record(v.string(), v.string()),
  /** The disk space that the volume took. */
  kb: Amount,
  /** The size and checksum of the encrypted archive. */
  bytes: Amount,
  sha256: v.string(),
  /** Set in version 2, which is only written for a copy without a pause. */
  consistency: v.optional(Consistency),
});
export type Manifest = v.InferOutput<typeof Manifest>;

const Signed = v.object({
  version: v.picklist([1, 2]),
  manifest: Manifest,
  certificate: v.string(),
  signature: v.string(),
});

/** The text is part of every signature. Parsing puts the keys in the order of the schema. */
export const digestOf = (manifest: Manifest): Buffer =>
  hash('sha256', ['belt', 'volume backup', JSON.stringify(v.parse(Manifest, manifest))].join(' '), 'buffer');

export const damagedVolumeBackup = (file: string, why: string, cause?: unknown): BeltError =>
  new BeltError('state_damaged', `${file} is not a usable backup: ${why}`, { cause, hint: 'Specify another backup.' });

/** Throws `state_damaged`, `state_newer`, and `refused` without a valid signature. `trust` is null to accept any. */
export function readManifest(text: string, file: string, clusterId: string, trust: SignatureTrust | null): Manifest {
  refuseNewerJson(text, 2, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Signed), text);
  if (!parsed.success) throw damagedVolumeBackup(file, 'its manifest is invalid');
  const { manifest } = parsed.output;
  if (trust !== null) verifySignature(text, digestOf(manifest), { takenAt: manifest.takenAt, clusterId }, file, trust);
  return manifest;
}

/** Measures the bytes that pass through. */
export class Checksum {
  bytes = 0;
  readonly #hash = createHash('sha256');

  async *of(chunks: AsyncIterable<Uint8Array>, onChunk?: (bytes: number) => void): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#hash.update(chunk);
      this.bytes += chunk.length;
      noteSpent(chunk.length);
      onChunk?.(this.bytes);
      yield chunk;
    }
  }

  get sha256(): string {
    return this.#hash.copy().digest('hex');
  }
}

export async function* encrypt(plain: AsyncIterable<Uint8Array>, recipients: readonly string[]) {
  const { Encrypter } = await import('age-encryption');
  const encrypter = new Encrypter();
  for (const recipient of new Set(recipients)) encrypter.addRecipient(recipient);
  yield* await encrypter.encrypt(webStream(plain));
}

/** Throws `config` if no key matches, and `state_damaged` if the archive is truncated or modified. */
export async function* decrypt(ciphertext: AsyncIterable<Uint8Array>, identities: Identities, file: string) {
  const { Decrypter } = await import('age-encryption');
  const decrypter = new Decrypter();
  for (const key of identities.keys) decrypter.addIdentity(key);
  const plain = await decrypter.decrypt(webStream(ciphertext)).catch((cause: unknown) => {
    if (isBeltError(cause)) throw cause;
    const message = `Failed to decrypt ${file}: it is damaged, or no key in ${identities.file} matches`;
    throw new BeltError('config', message, { cause, hint: 'Pass the matching key file with --identity.' });
  });
  try {
    yield* plain;
  } catch (cause) {
    throw isBeltError(cause) ? cause : damagedVolumeBackup(file, 'it is truncated or was modified', cause);
  }
}

function webStream(chunks: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await iterator.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: async () => void (await iterator.return?.()),
  });
}
