/** Reads small files from a container, as `docker cp` does. The container need not run. */
import path from 'node:path';
import { getStreamAsBuffer, MaxBufferError } from 'get-stream';

import { within } from '../../concurrency/clock.ts';
import { isBeltError } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { engineFailure, openEngineStream, UNAVAILABLE } from '../../swarm/services/engine-stream.ts';

const ARCHIVE = { bytesMax: 4 << 20, timeoutMs: 60_000 } as const;

interface Place {
  readonly node: string;
  readonly container: string;
  /** A file or a directory. */
  readonly target: string;
}

/** The files at a path, by their absolute paths. Null if they are larger than any config. Throws `engine` and `unreachable`. */
export async function readContainerFiles(
  swarm: Swarm,
  { node, container, target }: Place,
  outer: AbortSignal,
): Promise<Map<string, Uint8Array> | null> {
  const signal = within(ARCHIVE.timeoutMs, outer);
  const request = `/containers/${encodeURIComponent(container)}/archive?path=${encodeURIComponent(target)}`;
  try {
    const stream = await openEngineStream(swarm, node, request, { signal, idleMs: ARCHIVE.timeoutMs });
    const archive = await getStreamAsBuffer(stream, { maxBuffer: ARCHIVE.bytesMax });

    const entries = await (await import('modern-tar')).unpackTar(archive);
    const files = entries.filter(({ header }) => header.type !== 'directory');
    return new Map(
      files.map(({ header, data }) => [path.posix.join(target, '..', header.name), data ?? new Uint8Array()]),
    );
  } catch (error) {
    if (error instanceof MaxBufferError) return null;
    if (isBeltError(error) && error.reason === UNAVAILABLE) return new Map();
    throw engineFailure(node, error, signal);
  }
}
