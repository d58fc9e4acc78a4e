/** Reads a blob from whichever manager has it. */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';

import { type ImageRequest, requestOn } from '../protocol/images.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';

/** Passes a manager's response to `use`. Resolves with false if no reachable manager has the blob. */
export type FetchBlob = (
  digest: string,
  request: Pick<ImageRequest, 'method' | 'headers' | 'signal'>,
  use: (response: IncomingMessage) => Promise<void>,
) => Promise<boolean>;

/** A manager closes a worker's oldest connection, which is its session, when the worker has more than 16. */
const TRANSFERS_MAX = 4;
const WAITING_MAX = 256;
/** How long a manager that could not be reached is tried last. */
const SUSPECT_MS = 60_000;

export interface FetchOptions {
  readonly managers: () => readonly ManagerAddress[];
  readonly dial: (manager: ManagerAddress) => Promise<Duplex>;
  readonly random: () => number;
  readonly monotonic: () => number;
}

export function blobFetcher({ managers, dial, random, monotonic }: FetchOptions): FetchBlob {
  const waiting: (() => void)[] = [];
  const suspectUntil = new Map<string, number>();
  let transfers = 0;
  const fetchFromAny: FetchBlob = async (digest, request, use) => {
    // A random order spreads the nodes over the managers.
    const rank = ({ id }: ManagerAddress): number => random() + ((suspectUntil.get(id) ?? 0) > monotonic() ? 1 : 0);
    const ranked = managers().map((manager) => ({ manager, rank: rank(manager) }));
    for (const { manager } of ranked.toSorted((a, b) => a.rank - b.rank)) {
      const response = await dial(manager)
        .then((socket) => requestOn(socket, { ...request, path: `/blobs/${digest}` }))
        .catch(() => null);
      if (response === null) suspectUntil.set(manager.id, monotonic() + SUSPECT_MS);
      try {
        if (response?.statusCode !== 200 && response?.statusCode !== 206) continue;
        await use(response);
        return true;
      } catch (error) {
        suspectUntil.set(manager.id, monotonic() + SUSPECT_MS);
        throw error;
      } finally {
        response?.destroy();
      }
    }
    return false;
  };
  return async (digest, request, use) => {
    if (waiting.length >= WAITING_MAX) throw new Error('too many concurrent image requests');
    if (transfers < TRANSFERS_MAX) transfers += 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await fetchFromAny(digest, request, use);
    } finally {
      const next = waiting.shift();
      if (next === undefined) transfers -= 1;
      else next();
    }
  };
}
