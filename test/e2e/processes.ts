/** Inspects and kills the processes of container machines from the host. */
import { readdirSync, readFileSync } from 'node:fs';

import { until } from './stage.ts';

function read(file: string): string {
  try {
    return readFileSync(file, 'latin1');
  } catch {
    return '';
  }
}

/** Maps each machine of the cluster to the host PID of the program. */
export function processesOf(clusterId: string, program: 'dockerd' | 'belt-agent'): Map<string, number> {
  const found = new Map<string, number>();
  for (const entry of readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue;
    const [first = '', ...more] = read(`/proc/${entry}/cmdline`).split('\0');
    const matches =
      program === 'dockerd' ? first.endsWith('dockerd') : more.some((word) => word.endsWith('belt-agent.mjs'));
    if (!matches) continue;
    const identity = read(`/proc/${entry}/root/etc/belt/agent.json`);
    if (identity.includes(clusterId)) found.set(/"machine":\s*"([^"]+)"/.exec(identity)?.[1] ?? '', Number(entry));
  }
  return found;
}

const isFrozen = (pid: number): boolean => /\) T /.test(read(`/proc/${pid}/stat`));

/**
 * Waits until an engine is frozen, sends kill -9 to the agents of that machine and of `leader`, and waits until no
 * engine is frozen. Resolves with the frozen machine and the duration of the freeze in ms.
 */
export async function killWhileFrozen(
  clusterId: string,
  leader: string,
): Promise<{ readonly frozen: string; readonly ms: number }> {
  const engines = [...processesOf(clusterId, 'dockerd')];
  const agents = processesOf(clusterId, 'belt-agent');
  const end = Date.now() + 90_000;
  for (;;) {
    const [frozen] = engines.find(([, pid]) => isFrozen(pid)) ?? [];
    if (frozen !== undefined) {
      const startedAt = performance.now();
      const victims = [frozen, leader].map((name) => agents.get(name));
      for (const pid of new Set(victims)) if (pid !== undefined) process.kill(pid, 'SIGKILL');
      await until('no engine is frozen', 20_000, async () => !engines.some(([, pid]) => isFrozen(pid)));
      return { frozen, ms: Math.round(performance.now() - startedAt) };
    }
    if (Date.now() > end) throw new Error('no engine was frozen within 90 s');
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}
