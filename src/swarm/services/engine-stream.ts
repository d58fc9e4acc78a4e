/** Streams from a node's own engine, for logs and exec. */
import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';

import { interruption } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, cmd, isBeltError } from '../../errors.ts';
import { requestOn } from '../../swarm-agent/protocol/images.ts';
import { quoteMachine } from '../client/agent-errors.ts';
import { responseOf } from '../client/relay-client.ts';
import type { Swarm } from '../client/swarm.ts';

export type OutputStream = 'stdout' | 'stderr';

/** The error for a failed connection to a node's engine. */
export function engineFailure(machine: string, error: unknown, signal: AbortSignal): BeltError {
  if (signal.aborted && signal.reason?.name !== 'TimeoutError') return interruption(signal);
  if (isBeltError(error)) return error;
  const isTimeout = signal.aborted || (error instanceof Error && error.name === 'AbortError');
  const why = isTimeout ? 'timed out' : asBeltError(error).message;
  return new BeltError('unreachable', `Docker Engine on ${machine} is unreachable: ${why}`, {
    machine,
    cause: error,
    hint: cmd`belt swarm nodes`,
  });
}

/** The `reason` if the container is gone, or if its log driver cannot be read. */
export const UNAVAILABLE = 'unavailable';
/** The `reason` if the engine fails within a log, for example in a file that a power loss has torn. */
export const DAMAGED = 'damaged';

/** The error for a response of status 400 or higher. */
export async function engineRejection(
  machine: string,
  response: Readable & Pick<IncomingMessage, 'statusCode'>,
): Promise<BeltError> {
  let text = '';
  for await (const part of response.setEncoding('utf8') as AsyncIterable<string>) {
    text += part;
    if (text.length > 4096) break;
  }
  const message = /"message":\s*"(.*)"/.exec(text)?.[1] ?? `HTTP ${response.statusCode}`;
  const isUnavailable = response.statusCode === 404 || response.statusCode === 501;
  return new BeltError('engine', quoteMachine(machine, message), {
    machine,
    ...(isUnavailable && { reason: UNAVAILABLE }),
  });
}

/** Sends a GET request to the machine's engine. `idleMs` of 0 waits indefinitely. Throws `unreachable` and `engine`. */
export async function openEngineStream(
  swarm: Pick<Swarm, 'connect'>,
  machine: string,
  path: string,
  options: { readonly signal: AbortSignal; readonly idleMs: number },
): Promise<IncomingMessage> {
  try {
    const response = await requestOn(await swarm.connect(machine, 'engine', options.signal), {
      method: 'GET',
      path,
      ...options,
    });
    if ((response.statusCode ?? 500) >= 400) throw await engineRejection(machine, response);
    return response;
  } catch (error) {
    throw engineFailure(machine, error, options.signal);
  }
}

/** Like {@link openEngineStream} for a short response, over the open connection to a manager. Null if there is none. */
export async function relayEngineStream(
  swarm: Partial<Pick<Swarm, 'relay'>>,
  machine: string,
  path: string,
  signal: AbortSignal,
): Promise<Readable | null> {
  try {
    const relayed = await swarm.relay?.(machine, { to: 'engine', method: 'GET', path }, signal);
    if (relayed == null) return null;
    if (relayed.status >= 400) throw await engineRejection(machine, responseOf(relayed));
    return responseOf(relayed);
  } catch (error) {
    throw engineFailure(machine, error, signal);
  }
}

/** `engine` has an error that occurred after the status was sent, such as that of a damaged log file. */
type FrameStream = OutputStream | 'engine';
export type Frame = readonly [FrameStream, Buffer];

const FRAME_STREAMS: Readonly<Record<number, FrameStream>> = { 1: 'stdout', 3: 'engine' };
const HEADER_BYTES = 8;
const EMPTY = Buffer.alloc(0);

/** Returns a function that splits Docker's multiplexed stream. A container with a terminal has one raw stream instead. */
export function frameSplitter(isTerminal: boolean): (received: Buffer) => Frame[] {
  let header: Buffer = EMPTY;
  let frame: { stream: FrameStream; left: number } = { stream: 'stdout', left: isTerminal ? Infinity : 0 };

  return (received) => {
    const pieces: Frame[] = [];
    for (let at = 0; at < received.length;) {
      const part = received.subarray(at, at + (frame.left > 0 ? frame.left : HEADER_BYTES - header.length));
      at += part.length;
      if (frame.left > 0) {
        frame.left -= part.length;
        pieces.push([frame.stream, part]);
        continue;
      }

      header = header.length === 0 ? part : Buffer.concat([header, part]);
      if (header.length < HEADER_BYTES) continue;
      frame = { stream: FRAME_STREAMS[header.readUInt8(0)] ?? 'stderr', left: header.readUInt32BE(4) };
      header = EMPTY;
    }
    return pieces;
  };
}

export async function* demultiplex(
  source: AsyncIterable<Buffer>,
  isTerminal: boolean,
): AsyncIterable<readonly [OutputStream, Buffer]> {
  const split = frameSplitter(isTerminal);
  for await (const chunk of source)
    for (const [stream, piece] of split(chunk)) yield [stream === 'engine' ? 'stderr' : stream, piece];
}
