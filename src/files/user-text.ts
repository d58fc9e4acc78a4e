/** Reads and writes user-edited files, with the encodings and line endings that editors and shells produce. */
import { chmodSync, closeSync, existsSync, openSync, readSync, realpathSync, statSync } from 'node:fs';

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

function encodingOf(bytes: Buffer): 'utf-16le' | 'utf-16be' | 'utf-8' {
  const bom = bytes.subarray(0, 2).toString('hex');
  return bom === 'fffe' ? 'utf-16le' : bom === 'feff' ? 'utf-16be' : 'utf-8';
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

export const decodeBytes = (bytes: Buffer): string => new TextDecoder(encodingOf(bytes)).decode(bytes);

export const decodeUserText = (bytes: Buffer): string => decodeBytes(bytes).replace(/\r\n?/g, '\n');

/** Encodes `text` like the file that it replaces. Unchanged lines keep their exact bytes and line endings. */
function encodeLike(old: Buffer, text: string): Buffer {
  const encoding = encodingOf(old);
  const isWide = encoding !== 'utf-8';
  // For UTF-8, one character of `raw` is one byte, so bytes that are not valid UTF-8 survive.
  const raw = isWide ? new TextDecoder(encoding, { ignoreBOM: true }).decode(old) : old.toString('latin1');
  const bom = /^(\ufeff|\xef\xbb\xbf)/.exec(raw)?.[0] ?? '';
  const ending = /\r\n?|\n/.exec(raw)?.[0] ?? '\n';
  const linesOf = (content: string): string[] => content.split(/(?<=\n|\r(?!\n))/);
  const decoded = (line: string): string =>
    (isWide ? line : Buffer.from(line, 'latin1').toString()).replace(/\r\n?$/, '\n');
  const known = Map.groupBy(linesOf(raw.slice(bom.length)).toReversed(), decoded);
  const lines = linesOf(text).map(
    (line) => known.get(line)?.pop() ?? (isWide ? line : Buffer.from(line).toString('latin1')).replace('\n', ending),
  );
  const bytes = Buffer.from(bom + lines.join(''), isWide ? 'utf16le' : 'latin1');
  return encoding === 'utf-16be' ? bytes.swap16() : bytes;
}

/** Writes a user-edited file. Follows symlinks and preserves the file's permissions. */
export function writeUserText(file: string, text: string): void {
  const exists = existsSync(file);
  const real = exists ? realpathSync(file) : file;
  const mode = exists ? statSync(real).mode & 0o777 : 0o666 & ~process.umask();
  replaceFileSync(real, exists ? encodeLike(readHead(real, LIMITS.fileBytes.max), text) : text);
  chmodSync(real, mode);
}
