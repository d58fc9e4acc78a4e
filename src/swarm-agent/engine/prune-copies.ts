/** Deletes old copies of Docker's Swarm state on this machine, because they contain the swarm's secrets. */
import { existsSync, lstatSync } from 'node:fs';
import { readdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';

import type { Clock } from '../../concurrency/clock.ts';
import { asBeltError } from '../../errors.ts';
import type { Log } from '../ports.ts';

/** How long the swarm must stay healthy first, ms. A rebuild that lost something looks healthy at once. */
const HEALTHY_MS = 3_600_000;
/** A longer pause between the leader's answers says nothing about the swarm's health, ms. */
const GAP_MS = 120_000;
/** No copy takes this long, ms. */
const COPYING_MS = 3_600_000;

const PARTIAL = '.partial';

interface SwarmCopy {
  readonly folder: string;
  readonly isComplete: boolean;
  /** When it was written, ms since 1970. */
  readonly at: number;
}

/**
 * Returns all but the newest complete copy, and the incomplete ones that were abandoned. A copy with a future time is
 * kept, and does not count as the newest, because the clock was wrong then or is now.
 */
function copiesToPrune(copies: readonly SwarmCopy[], now: number): SwarmCopy[] {
  const newestAt = Math.max(...copies.filter(({ isComplete, at }) => isComplete && at <= now).map(({ at }) => at));
  return copies.filter(({ isComplete, at }) => at < (isComplete ? newestAt : now - COPYING_MS));
}

async function foldersIn(parent: string, prefix: string): Promise<{ folder: string; at: number }[]> {
  if (!existsSync(parent)) return [];

  const entries = await readdir(parent, { withFileTypes: true });
  const own = entries.filter((entry) => entry.isDirectory() && entry.name.startsWith(prefix));
  return own.map(({ name }) => path.join(parent, name)).map((folder) => ({ folder, at: lstatSync(folder).mtimeMs }));
}

/** The copies from before a rebuild, a leave or a reset, and what an interrupted backup has left. */
async function listCopies(state: string): Promise<SwarmCopy[]> {
  const saved = await foldersIn(path.join(state, 'backup'), 'docker-swarm-');
  const staged = await foldersIn(state, 'swarm.copy.d.');
  return [
    ...saved.map((copy) => ({ ...copy, isComplete: !copy.folder.endsWith(PARTIAL) })),
    ...staged.map((copy) => ({ ...copy, isComplete: false })),
  ];
}

async function removeCopy({ folder, isComplete }: SwarmCopy): Promise<void> {
  // Deleting files changes the folder's time. After a crash, the rest would pass for the newest copy.
  const doomed = isComplete ? `${folder}.pruned${PARTIAL}` : folder;
  await rename(folder, doomed);
  await rm(doomed, { recursive: true, force: true });
}

export interface CopyPrunerOptions {
  /** The agent's state directory. */
  readonly state: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** Prunes once for each hour in which the leader has reported a healthy swarm without interruption. */
export class CopyPruner {
  readonly #options: CopyPrunerOptions;
  /** The first and the latest of the consecutive healthy reports, monotonic ms. */
  #healthy: { readonly since: number; readonly until: number } | null = null;

  constructor(options: CopyPrunerOptions) {
    this.#options = options;
  }

  /** Never rejects. A failure is logged, and the next hour tries again. */
  async observe({ isHealthy }: { readonly isHealthy: boolean }): Promise<void> {
    const now = this.#options.clock.monotonic();
    const before = this.#healthy;
    const since = before !== null && now - before.until <= GAP_MS ? before.since : now;
    const isDue = isHealthy && now - since >= HEALTHY_MS;
    this.#healthy = isHealthy ? { since: isDue ? now : since, until: now } : null;
    if (isDue) await this.#prune();
  }

  async #prune(): Promise<void> {
    const { state, clock, log } = this.#options;
    try {
      for (const copy of copiesToPrune(await listCopies(state), clock.now())) {
        await removeCopy(copy);
        log(`engine: deleted ${copy.folder}, an old copy of Docker's Swarm state`);
      }
    } catch (error) {
      log(`engine: failed to delete old copies of Docker's Swarm state: ${asBeltError(error).message}`);
    }
  }
}
