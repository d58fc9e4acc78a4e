/** Only one lab can run on a host, because its addresses, routes and names are global to the host. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';

const FILE = '/run/belt-lab.pid';

/** Returns the PID of the lab's owner, or null if no lab is running. Guards against PID reuse. */
export function holder(): number | null {
  try {
    const [pid = '', startedAt = ''] = readFileSync(FILE, 'utf8').split(' ');
    return startTimeOf(pid) === startedAt ? Number(pid) : null;
  } catch {
    return null;
  }
}

/** Claims the lab for this process. Throws if another process owns it. */
export function claim(): void {
  const other = holder();
  if (other !== null && other !== process.pid)
    throw new Error(`A lab is already running (process ${other}): npm run suite -- lab down`);
  writeFileSync(FILE, `${process.pid} ${startTimeOf('self')}`);
}

export function release(): void {
  rmSync(FILE, { force: true });
}

/** Returns a process's start time in kernel ticks. */
function startTimeOf(pid: string): string {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  return stat.slice(stat.lastIndexOf(')')).split(' ')[20] ?? '';
}
