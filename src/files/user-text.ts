/** Reads and writes user-edited files, with the encodings and line endings that editors and shells produce. */
import { isUtf8 } from 'node:buffer';
import { chmodSync, closeSync, existsSync, openSync, readSync, realpathSync, statSync } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

import { BeltError, cmd } from '../errors.ts';
import { exceeds, LIMITS } from '../input/limits.ts';
import { replaceFileSync } from './atomic-file.ts';

/** The first bytes of a file, pipe or device. */
export function readHead(file: string, bytesMax: number): Buffer {
  const buffer = Buffer.allocUnsafe(bytesMax);
  const descriptor = openSync(file, 'r');
  try {
    let length = 0;
    for (let read = 1; read > 0 && length < bytesMax; length += read)
      read = readSync(descriptor, buffer, length, bytesMax - length, null);
    return buffer.subarray(0, length);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Reads UTF-8, or UTF-16 with a byte-order mark (Windows shells). Throws `config` above the size limit. Normalizes line
 * endings, because YAML treats a lone "\r" as part of a comment, which would swallow the following lines.
 */
export function readUserText(file: string): string {
  const bytes = readHead(file, LIMITS.fileBytes.max + 1);
  if (bytes.length > LIMITS.fileBytes.max)
    throw new BeltError('config', `${file} ${exceeds('fileBytes')}`, {
      // A pipe such as /dev/fd/63 no longer exists when the user reads the hint.
      hint: statSync(file).isFile()
        ? { commands: [cmd`ls -lL ${file}`], verbatim: true }
        : 'Check the command that prints it.',
    });
  return decodeUserText(bytes);
}

export const decodeBytes = (bytes: Buffer): string => legacyHookDecode(bytes);

export const decodeUserText = (bytes: Buffer): string => decodeBytes(bytes).replace(/\r\n?/g, '\n');

const hasCrlf = (file: string): boolean => legacyHookDecode(readHead(file, LIMITS.fileBytes.max)).includes('\r\n');

/** The text to write in place of a user-edited file, with that file's CRLF line endings. Throws `config` if it is lossy. */
export function editedText(file: string, text: string): string {
  if (!existsSync(file)) return text;

  // Reading has replaced each invalid byte with U+FFFD, so writing the text back would lose those characters.
  if (text.includes('\uFFFD') && !isUtf8(readHead(file, LIMITS.fileBytes.max)))
    throw new BeltError('config', `Cannot edit ${file}, because it is not valid UTF-8`, {
      hint: { rerun: true, text: 'Save the file as UTF-8, and rerun the command.' },
    });
  return hasCrlf(file) ? text.replace(/\r?\n/g, '\r\n') : text;
}

/** Writes a user-edited file as UTF-8. Follows symlinks, and preserves the file's permissions and its CRLF line endings. */
export function writeUserText(file: string, text: string): void {
  const exists = existsSync(file);
  const real = exists ? realpathSync(file) : file;
  const mode = exists ? statSync(real).mode & 0o777 : 0o666 & ~process.umask();
  replaceFileSync(real, editedText(real, text));
  chmodSync(real, mode);
}
