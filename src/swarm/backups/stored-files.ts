/** Writes encrypted files to a destination, and reads them back to check them. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { type FileStore, isNotFound } from '../../files/file-store.ts';
import type { StoredFile } from '../../planning/backups/manifest.ts';
import { Checksum, encrypt } from '../volumes/backup-archive.ts';
import type { Destination } from './catalog.ts';
import type { RepositoryFiles } from './repository.ts';

export async function writeEncrypted(
  { store, keys }: Destination,
  file: string,
  plain: AsyncIterable<Uint8Array>,
  expectedBytes: number,
): Promise<StoredFile> {
  const sent = new Checksum();
  await store.write(file, sent.of(encrypt(plain, [keys.recipient])), expectedBytes);
  return { file, bytes: sent.bytes, sha256: sent.sha256 };
}

/** Throws `state_damaged` before the stream ends if the file is not the one that was written. */
export async function* readChecked(
  store: FileStore,
  { file, bytes, sha256 }: StoredFile,
  onRead?: (total: number) => void,
): AsyncGenerator<Uint8Array> {
  const read = new Checksum();
  const damaged = (why: string, cause?: unknown): BeltError =>
    new BeltError('state_damaged', `${store.location}/${file} is damaged: ${why}`, {
      cause,
      hint: 'Specify another backup.',
    });
  try {
    for await (const chunk of read.of(store.read(file), onRead)) {
      if (read.bytes > bytes) throw damaged('it is larger than its manifest says');
      yield chunk;
    }
  } catch (error) {
    throw isNotFound(error) ? damaged('it is missing', error) : error;
  }
  if (read.sha256 !== sha256) throw damaged('its checksum differs from its manifest');
}

/** A file to check. `place` is the file itself, or the repository that it belongs to. */
export type CheckedFile = StoredFile & { readonly place: string };

/** The files of a repository that a restore of `snapshot` may read. restic names each after its checksum. */
export function repositoryChecks(place: string, snapshot: string, files: RepositoryFiles): CheckedFile[] {
  return [...files]
    .filter(([file]) => (file.startsWith('snapshots/') ? file.endsWith(snapshot) : file !== 'config'))
    .map(([file, bytes]) => ({ place, file: `${place}/${file}`, bytes, sha256: file.slice(-64) }));
}

const SAMPLE_FILES_MAX = 32;
/** No sample reads a larger file. */
export const SAMPLE_BYTES_MAX = 64 * 1024 * 1024;

/** Random files that have `bytesMax` in total. */
export function sampleOf<T extends StoredFile>(
  files: readonly T[],
  bytesMax: number,
  { filesMax = SAMPLE_FILES_MAX } = {},
): T[] {
  const sample: T[] = [];
  let left = Math.min(bytesMax, SAMPLE_BYTES_MAX);
  for (const { file } of files.map((one) => ({ file: one, rank: Math.random() })).sort((a, b) => a.rank - b.rank)) {
    if (file.bytes > left || sample.length === filesMax) continue;
    sample.push(file);
    left -= file.bytes;
  }
  return sample;
}

export interface Damage {
  readonly place: string;
  readonly why: string;
  readonly isMissing: boolean;
}

/** Reads the files, and returns the damaged ones. Rejects if the destination fails. */
export async function findDamage(
  store: FileStore,
  files: readonly CheckedFile[],
  onBytes?: (bytes: number) => void,
): Promise<Damage[]> {
  const damage: Damage[] = [];
  const check = async (one: CheckedFile): Promise<void> => {
    try {
      for await (const chunk of readChecked(store, one)) onBytes?.(chunk.length);
    } catch (error) {
      if (!isBeltError(error, 'state_damaged')) throw error;
      damage.push({ place: one.place, why: error.message, isMissing: isNotFound(error.cause) });
    }
  };
  await eachOf(files, check, 4);
  return damage;
}
