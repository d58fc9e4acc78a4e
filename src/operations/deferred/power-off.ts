/** Powers machines off through their drivers. It never destroys one. */
import { untilAborted, within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { asBeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { failed } from '../../machines/outcome.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** How long a machine may take to shut down before its power is cut, ms. A hung one never does. */
const SHUTDOWN_MS = 15_000;
/** Some clouds accept a request for a region that is down, and never finish it. That must not block a recovery, ms. */
const KILL_MS = 45_000;

async function power(
  ws: WorkspaceView,
  machines: readonly Machine[],
  action: 'stop' | 'kill',
  limitMs: number,
): Promise<Map<Machine, Outcome>> {
  const limit = within(limitMs, ws.signal);
  const results = new Map<Machine, Outcome>();
  const request = async ([driver, own]: [string, Machine[]]): Promise<void> => {
    const ids = own.map(({ id }) => id);
    const change = ws.driver(driver).then((one) => one.power(ids, action, limit));
    const outcomes = await untilAborted(change, limit).catch((error: unknown) =>
      ids.map((id) => failed(id, asBeltError(error))),
    );

    const byId = new Map(outcomes.map((one) => [one.name, one]));
    for (const machine of own) {
      const outcome = byId.get(machine.id);
      if (outcome !== undefined) results.set(machine, { ...outcome, name: machine.name });
    }
  };

  await eachOf([...Map.groupBy(machines, ({ driver }) => driver)], request);
  ws.signal.throwIfAborted();
  return results;
}

/**
 * Returns each machine's outcome, under its name. Pass only machines that their cloud has just listed, because some
 * clouds reuse IDs. `limitMs` is the time for each of the two requests.
 */
export async function powerOffMachines(
  ws: WorkspaceView,
  machines: readonly Machine[],
  limitMs: number = KILL_MS,
): Promise<Map<Machine, Outcome>> {
  const stopped = await power(ws, machines, 'stop', Math.min(SHUTDOWN_MS, limitMs));
  const running = machines.filter((one) => stopped.get(one)?.ok !== true);
  return new Map([...stopped, ...(await power(ws, running, 'kill', limitMs))]);
}
