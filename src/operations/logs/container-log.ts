/** Reads a container's log from the engine of its node. */
import type { Readable } from 'node:stream';

import { BeltError } from '../../errors.ts';
import { noteSpent } from '../../files/spent-buffers.ts';
import type { LiveTask } from '../../planning/stacks/live.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import {
  DAMAGED,
  engineFailure,
  type Frame,
  frameSplitter,
  type OutputStream,
  openEngineStream,
  relayEngineStream,
} from '../../swarm/services/engine-stream.ts';
import type { ServiceContainer } from '../engines/find-service.ts';
import { EARLIEST, type LineBatches, lineSequence, type RawLine, secondsBefore } from './log-line.ts';

/** A longer line is split, bytes. */
const LINE_MAX = 64 * 1024;
const STAMP = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z /;
const STAMP_LENGTH = 31;
/** Docker sends nothing while it scans a large log for the first line of a period. */
const IDLE_MS = 30_000;
const KEEP_ALIVE_MS = 10_000;
/** A relayed response is held in memory, and an entry has up to 16 KiB. */
const RELAYED_ENTRIES_MAX = 256;

const stampOf = (raw: string): string => (STAMP.test(raw) ? raw.slice(0, STAMP_LENGTH) : '');

/** Docker stores a long line in parts of 16 KiB, and repeats the line's timestamp before each, even within a character. */
export class LineSplitter {
  /** One character for each byte. */
  readonly #pending = { stdout: '', stderr: '' };
  readonly #decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };

  /** Returns the lines that `pieces` complete. They do not depend on how the network has divided the output. */
  push(pieces: readonly (readonly [OutputStream, Buffer])[]): RawLine[] {
    const lines: RawLine[] = [];
    for (const [stream, piece] of pieces) {
      let rest = this.#pending[stream] + piece.toString('latin1');
      for (let end = rest.indexOf('\n'); end >= 0; end = rest.indexOf('\n')) {
        const raw = this.#shorten(stream, rest.slice(0, end), lines);
        lines.push(this.#decode(stream, raw.endsWith('\r') ? raw.slice(0, -1) : raw, { continues: false }));
        rest = rest.slice(end + 1);
      }
      this.#pending[stream] = this.#shorten(stream, rest, lines);
    }
    return lines;
  }

  /** Returns the output after the last line break. */
  end(): RawLine[] {
    const unfinished = (['stdout', 'stderr'] as const).filter((stream) => this.#pending[stream] !== '');
    return this.push(unfinished.map((stream) => [stream, Buffer.from('\n')]));
  }

  /** Moves the beginning of an overlong line to `lines`, and returns the remainder. */
  #shorten(stream: OutputStream, raw: string, lines: RawLine[]): string {
    let rest = raw;
    while (rest.length > LINE_MAX + STAMP_LENGTH) {
      const cut = rest.lastIndexOf(stampOf(rest), LINE_MAX) || LINE_MAX;
      lines.push(this.#decode(stream, rest.slice(0, cut), { continues: true }));
      rest = rest.slice(cut);
    }
    return rest;
  }

  #decode(stream: OutputStream, raw: string, { continues }: { readonly continues: boolean }): RawLine {
    const stamp = stampOf(raw);
    const bytes = raw.slice(stamp.length).replaceAll(stamp, '');
    const isAscii = !/[\x80-\xff]/.test(bytes);
    const text = isAscii ? bytes : this.#decoders[stream].decode(Buffer.from(bytes, 'latin1'), { stream: continues });
    return { stream, time: stamp.slice(0, -1), text };
  }
}

/** Fails if the sender stalls. Unlike a socket's timeout, this ignores the time that a slow consumer takes. */
export async function* unlessStalled(source: Readable): AsyncIterable<Buffer> {
  const watch = () => setTimeout(() => source.destroy(new Error(`no data for ${IDLE_MS / 1000}s`)), IDLE_MS);
  let timer = watch();
  try {
    for await (const chunk of source as AsyncIterable<Buffer>) {
      clearTimeout(timer);
      noteSpent(chunk.length);
      yield chunk;
      timer = watch();
    }
  } finally {
    clearTimeout(timer);
  }
}

export interface ReadOptions {
  /** A few earlier lines may be returned too. */
  readonly since?: string;
  /** Read only this many entries from the end. A long line takes several. */
  readonly tail?: number | null;
  readonly follow?: boolean;
  /** Leave out a last line that the container is still writing. */
  readonly wholeLines?: boolean;
  readonly signal: AbortSignal;
}

type Container = Pick<ServiceContainer, 'name' | 'node' | 'path'> & { readonly task: Pick<LiveTask, 'ID' | 'Spec'> };

async function openLog(...args: Parameters<typeof openEngineStream>): Promise<Readable> {
  const response = await openEngineStream(...args);
  response.socket.setKeepAlive(true, KEEP_ALIVE_MS);
  response.socket.setTimeout(0);
  return response;
}

const isOutput = (frame: Frame): frame is readonly [OutputStream, Buffer] => frame[0] !== 'engine';

/** Throws `unreachable` and `engine`. */
export async function* readContainerLog(
  swarm: Pick<Swarm, 'connect'> & Partial<Pick<Swarm, 'relay'>>,
  { name, node, path, task }: Container,
  { since = EARLIEST, tail, follow = false, wholeLines = false, signal }: ReadOptions,
): LineBatches {
  const range = `follow=${Number(follow)}&tail=${tail ?? 'all'}&since=${secondsBefore(since)}`;
  const url = `${path}/logs?stdout=1&stderr=1&timestamps=1&${range}`;
  const isShort = !follow && tail != null && tail <= RELAYED_ENTRIES_MAX;
  const relayed = isShort ? await relayEngineStream(swarm, node, url, signal) : null;
  const response = relayed ?? (await openLog(swarm, node, url, { signal, idleMs: follow ? 0 : IDLE_MS }));

  const splitFrames = frameSplitter(task.Spec.ContainerSpec['TTY'] === true);
  const splitter = new LineSplitter();
  const complete = lineSequence({ task: name, id: task.ID, node });
  try {
    for await (const chunk of follow ? response : unlessStalled(response)) {
      const frames = splitFrames(chunk);
      yield splitter.push(frames.filter(isOutput)).map(complete);

      const [, failure] = frames.find((frame) => !isOutput(frame)) ?? [];
      if (failure === undefined) continue;
      throw new BeltError('engine', quoteMachine(node, String(failure).trim()), { machine: node, reason: DAMAGED });
    }
    if (!wholeLines) yield splitter.end().map(complete);
  } catch (error) {
    throw engineFailure(node, error, signal);
  }
}
