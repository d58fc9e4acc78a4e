/** Counts machines by status, and waits until enough of them reach a status. */
import { realPace } from '../../concurrency/clock.ts';
import { pollDelayMs } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import type { Machine, MachineStatus } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import { currentFleet } from '../../workspace/inventory/clouds.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { unknownMachines } from '../../workspace/unknown-machines.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { listFleet } from '../../workspace/machines.ts';

/** The statuses in display order. */
export const STATUSES = ['new', 'active', 'off', 'error', 'unknown'] as const satisfies readonly MachineStatus[];

/** The condition to wait for: at least `count` machines have the status, and none is still new. */
export interface WaitCondition {
  readonly status: MachineStatus;
  readonly count: number;
}

/** `active:3`, `ACTIVE=3`, `3` → `active=3`. */
function suggestWait(text: string): string | undefined {
  const [, word = '', count] = /^([a-z]*)[^\w-]*(\d+)$/i.exec(text) ?? [];
  const status = word === '' ? 'active' : closest(word, STATUSES);
  return count === undefined || status === null || status === 'new' ? undefined : `${status}=${count}`;
}

/** Parses a condition such as `active=3`. Throws `usage`. */
export function parseWait(text: string): WaitCondition {
  const [, status, count] = /^([a-z]+)=(\d+)$/.exec(text) ?? [];
  const known = STATUSES.find((one) => one === status);
  if (known === undefined || known === 'new')
    throw new BeltError('usage', `Invalid --wait '${text}': expected STATUS=N`, {
      hint: 'For example: --wait active=3. STATUS is active, off, error or unknown.',
      slip: { typed: text, meant: suggestWait(text) },
    });
  return { status: known, count: Number(count) };
}

/** Lists the named machines from the clouds, or all if `names` is null. Throws `unknown_machine`. */
export async function fetchMachines(ws: WorkspaceView, names: readonly string[] | null): Promise<Machine[]> {
  const cluster = ws.cluster();
  const { machines } = await listFleet(ws, names);
  if (names !== null) unknownMachines(cluster, names, machines);
  return machines.filter((machine) => names === null || names.includes(machine.name));
}

export interface WaitResult {
  readonly machines: readonly Machine[];
  /** Whether the condition was met. False after a timeout. */
  readonly isMet: boolean;
}

/** Polls until the condition is met. Throws `unknown_cluster`, and permanent errors such as a missing token. */
export async function awaitMachines(
  ws: WorkspaceView,
  names: readonly string[] | null,
  condition: WaitCondition,
  timeoutMs: number,
): Promise<WaitResult> {
  // Without a cluster the machines will never appear. The operator is probably in the wrong directory.
  requireCluster(ws);
  const deadline = performance.now() + timeoutMs;
  const timeoutError = new BeltError('timeout', `Timed out waiting for ${condition.status}=${condition.count}`);
  let machines: readonly Machine[] = [];
  const pollUntilMet = async (report: Report): Promise<true> => {
    for (let poll = 0; ; poll += 1) {
      ws.signal.throwIfAborted();
      const { machines: all, down } = await currentFleet(ws, ws.cluster(), names);
      const fatal = down.find(({ region, error }) => region === null && !error.retryable);
      if (fatal !== undefined) throw fatal.error;
      machines = all.filter((machine) => names === null || names.includes(machine.name));
      const done = machines.filter((machine) => machine.status === condition.status).length;
      if (done >= condition.count && !machines.some(({ status }) => status === 'new')) return true;
      report({ done });
      const pause = pollDelayMs(poll, machines.length);
      if (performance.now() + pause > deadline) throw timeoutError;
      await realPace.sleep(pause, ws.signal);
    }
  };
  const isMet = await ws
    .during('wait_status', `waiting for ${condition.status}=${condition.count}`, condition.count, pollUntilMet)
    .catch((error: unknown) => {
      if (error !== timeoutError) throw error;
      return false;
    });
  return { machines, isMet };
}
