/** Reads a secret from stdin. */
import { getStreamAsBuffer, MaxBufferError } from 'get-stream';

import { BeltError } from '../errors.ts';
import { decodeBytes } from './user-text.ts';

/** Reads all of stdin as text, in the encodings of a file. Throws `usage` if stdin is a terminal or exceeds `bytesMax`. */
export async function readStdin(bytesMax: number): Promise<string> {
  if (process.stdin.isTTY)
    throw new BeltError('usage', 'Refusing to read a secret from the terminal, which would echo it', {
      hint: 'Pipe the secret to stdin, or pass a file with mode 0600 as @FILE.',
    });
  try {
    return decodeBytes(await getStreamAsBuffer(process.stdin, { maxBuffer: bytesMax }));
  } catch (error) {
    if (!(error instanceof MaxBufferError)) throw error;
    throw new BeltError('usage', 'stdin is too long for a secret', { hint: 'Pipe only the secret.' });
  }
}
