/** Reads a backup or an export from a file or pipe. Anything else is refused from its first bytes. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { exceeds, LIMITS } from '../../input/limits.ts';
import { isEncrypted } from '../../swarm/recovery/backup-keys.ts';

const CHUNK_BYTES = 1024 * 1024;

/** `source` is a path or a descriptor. Throws `usage` for a large file that is no backup, or one above its limit. */
export function readBackupBytes(source: string | number, shown: string): Buffer {
  const descriptor = typeof source === 'number' ? source : openSync(source, 'r');
  const refuse = (why: string): BeltError =>
    new BeltError('usage', `${shown} ${why}`, { hint: cmd`belt backup ls`, reason: 'not_backup' });
  try {
    const chunks = [readChunk(descriptor)];
    const [head = Buffer.alloc(0)] = chunks;
    // A short file is left to the decoder, which has more precise messages.
    if (head.length < CHUNK_BYTES) return head;
    const isPlain = /^\s*\{\s*"(format|belt)"/.test(head.subarray(0, 100).toString());
    if (!isPlain && !isEncrypted(head))
      throw refuse('is not a backup or an export: it does not start like an age file');
    const limit = isPlain ? 'plainBackupBytes' : 'backupBytes';
    const { size } = fstatSync(descriptor);
    for (let length = head.length; chunks.at(-1)?.length === CHUNK_BYTES; length += CHUNK_BYTES) {
      if (Math.max(size, length) > LIMITS[limit].max) throw refuse(exceeds(limit));
      chunks.push(readChunk(descriptor));
    }
    return Buffer.concat(chunks);
  } finally {
    if (typeof source === 'string') closeSync(descriptor);
  }
}

function readChunk(descriptor: number): Buffer {
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  let length = 0;
  for (let read = 1; read > 0 && length < CHUNK_BYTES; length += read)
    read = readSync(descriptor, chunk, length, CHUNK_BYTES - length, null);
  return chunk.subarray(0, length);
}
