/** Reads a secret from stdin. */
import { BeltError } from '../errors.ts';
import { decodeBytes } from './user-text.ts';

/** Reads all of stdin as text, in the encodings of a file. Throws `usage` if stdin is a terminal or exceeds `bytesMax`. */
export async function readStdin(bytesMax: number): Promise<string> {
  if (process.stdin.isTTY)
    throw new BeltError('usage', 'Refusing to read a secret from the terminal, which would echo it', {
      hint: 'Pipe the secret to stdin, or pass a file with mode 0600 as @FILE.',
    });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax)
      throw new BeltError('usage', 'stdin is too long for a secret', { hint: 'Pipe only the secret.' });
    chunks.push(chunk);
  }
  return decodeBytes(Buffer.concat(chunks));
}
