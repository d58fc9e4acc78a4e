/** Takes a point-in-time copy of the local engine's Swarm directory. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';

import { BeltError } from '../../errors.ts';
import { type FolderCopy, readFolderCopy } from '../protocol/sealed-archive.ts';

/** The copy script, embedded in the bundle. */
declare const BELT_COPY_SWARM: string | undefined;

/** The timeout for a copy in ms, and the maximum size of its base64 output in bytes. */
const COPY = { ms: 120_000, bytes: 400 * 1024 * 1024 } as const;

function script(): string {
  if (typeof BELT_COPY_SWARM === 'string') return BELT_COPY_SWARM;
  return readFileSync(new URL('../../../templates/engine/copy-swarm.sh', import.meta.url), 'utf8');
}

/** Copies the directory. `aside` is a writable scratch directory. Rejects with `engine` and the script's message. */
export function copyFrozen(aside: string): Promise<FolderCopy> {
  const env = { ...process.env, BELT_ASIDE: aside };
  const options = { env, encoding: 'latin1', timeout: COPY.ms, maxBuffer: COPY.bytes } as const;
  return new Promise((resolve, reject) => {
    execFile('sh', ['-c', script()], options, (error, stdout, stderr) => {
      const copy = error === null ? readFolderCopy(stdout) : null;
      if (copy !== null) return resolve(copy);
      const why = stderr.trim().split('\n').at(-1) || (error?.message ?? 'no reason given');
      reject(new BeltError('engine', `Failed to copy Docker's Swarm state: ${why}`, { cause: error }));
    });
  });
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
