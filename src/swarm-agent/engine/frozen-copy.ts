/** Takes a point-in-time copy of the local engine's Swarm directory. */
import { readFileSync } from 'node:fs';

import { BeltError } from '../../errors.ts';
import { type FolderCopy, readFolderCopy } from '../protocol/encrypted-archive.ts';
import { tryProgram } from '../../concurrency/subprocess.ts';

/** The copy script, embedded in the bundle. */
declare const BELT_COPY_SWARM: string | undefined;

/** The timeout for a copy in ms, and the maximum size of its base64 output in bytes. */
const COPY = { ms: 120_000, bytes: 400 * 1024 * 1024 } as const;

function script(): string {
  if (typeof BELT_COPY_SWARM === 'string') return BELT_COPY_SWARM;
  return readFileSync(new URL('../../../templates/engine/copy-swarm.sh', import.meta.url), 'utf8');
}

/** Copies the directory. `staging` is a writable scratch directory. Rejects with `engine` and the script's message. */
export async function copyFrozen(staging: string): Promise<FolderCopy> {
  const env = { ...process.env, BELT_ASIDE: staging };
  const options = { env, encoding: 'latin1', timeoutMs: COPY.ms, maxBytes: COPY.bytes } as const;
  const { stdout, stderr, failure } = await tryProgram('sh', ['-c', script()], options);
  const copy = failure === null ? readFolderCopy(stdout) : null;
  if (copy !== null) return copy;
  const why = failure ?? (stderr.trim().split('\n').at(-1) || 'no reason given');
  throw new BeltError('engine', `Failed to copy Docker's Swarm state: ${why}`);
}

/** Resumes a daemon that a crashed agent left frozen. The process that would resume it may have died with the agent. */
export function thawEngine(): void {
  try {
    const pid = Number(readFileSync('/run/docker.pid', 'utf8'));
    const state = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.[0];
    if (pid > 1 && state === 'T') process.kill(pid, 'SIGCONT');
  } catch {
    // The daemon is not running, or this process may not signal it.
  }
}
