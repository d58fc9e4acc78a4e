/**
 * Uploads a large file in parts. sshd accepts 2 MB per channel and round trip, which is 10 MB/s at 200 ms, so a distant
 * machine receives the parts over several channels of its connection.
 */
import { createReadStream } from 'node:fs';

import { together } from '../concurrency/together.ts';
import { renderShell } from '../files/template.ts';
import type { Conversation } from './conversation.ts';
import { type Login, openSecondShell, type Streams } from './login.ts';

/** Three channels fill the 4 to 6 MB that Linux keeps in flight on one TCP connection. */
const EXTRA_CHANNELS = 2;
/** Small parts let the channels finish together, although the extra ones start later. */
const DISTANT_PARTS = 16;
/** How long a transfer may take, ms. */
export const TRANSFER_MS = 900_000;

export interface Upload {
  readonly path: string;
  readonly bytes: number;
  readonly machine: Login;
  readonly signal: AbortSignal;
}

interface Part {
  readonly index: number;
  readonly start: number;
  readonly length: number;
}

function splitIntoParts(bytes: number, countMax: number): Part[] {
  const size = Math.ceil(bytes / countMax);
  return Array.from({ length: Math.ceil(bytes / size) }, (_, index) => {
    const start = index * size;
    return { index, start, length: Math.min(size, bytes - start) };
  });
}

/**
 * Returns the number of parts. The conversation's next script finds them in `$trial`, and its next read reports a
 * failure on the conversation's own channel. Rejects if a part fails on an extra channel.
 */
export async function uploadParts(conversation: Conversation, upload: Upload): Promise<number> {
  const { extraChannels } = conversation;
  const queue = splitIntoParts(upload.bytes, extraChannels === undefined ? 1 : DISTANT_PARTS);
  const count = queue.length;

  const emptied = new AbortController();
  const own = sendQueued(conversation, queue, upload).finally(() => emptied.abort());
  let all: Promise<unknown> = own;
  for (let extra = 0; extraChannels !== undefined && extra < EXTRA_CHANNELS; extra += 1)
    all = together(all, sendOnExtraChannel(extraChannels, queue, upload, emptied.signal));
  await all;
  return count;
}

/** Sends parts until the queue is empty, and returns how many. */
async function sendQueued(conversation: Conversation, queue: Part[], { path, signal }: Upload): Promise<number> {
  let sent = 0;
  for (let part = queue.shift(); part !== undefined; part = queue.shift()) {
    const { index, start, length } = part;
    await conversation.send(renderShell('bootstrap/runtime-part.sh', { index, length }));
    for await (const chunk of createReadStream(path, { start, end: start + length - 1, highWaterMark: 262_144 })) {
      signal.throwIfAborted();
      await conversation.raw(chunk as Buffer);
    }
    sent += 1;
  }
  return sent;
}

async function sendOnExtraChannel(
  streams: Streams,
  queue: Part[],
  upload: Upload,
  emptied: AbortSignal,
): Promise<void> {
  const { machine, signal } = upload;
  // A server may allow only one session for each connection. The other channels then send this one's share.
  const shell = await openSecondShell(streams, machine, AbortSignal.any([signal, emptied])).catch(() => null);
  if (shell === null) return;

  try {
    for (let unconfirmed = await sendQueued(shell, queue, upload); unconfirmed > 0; unconfirmed -= 1)
      await shell.until(['stored'], TRANSFER_MS, signal);
  } catch (error) {
    queue.length = 0;
    throw error;
  } finally {
    shell.close();
  }
}
