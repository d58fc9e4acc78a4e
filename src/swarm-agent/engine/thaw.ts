import { readFileSync } from 'node:fs';

/**
 * Resumes a Docker daemon that a backup has left paused. Agents of belt 0.8 paused it themselves, and the process that
 * would resume it dies when such an agent is replaced.
 */
export function thawEngine(): void {
  try {
    const pid = Number(readFileSync('/run/docker.pid', 'utf8'));
    const state = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.[0];
    if (pid > 1 && state === 'T') process.kill(pid, 'SIGCONT');
  } catch {
    // The daemon is not running, or this process may not signal it.
  }
}
