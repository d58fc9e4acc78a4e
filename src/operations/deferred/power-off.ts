/** Powers machines off through their drivers. It never destroys one. */
import { untilAborted, within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { asBeltError, BeltError, type Outcome } from '../../errors.ts';
import { traitsOf } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { failed } from '../../machines/outcome.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** How long a machine may take to shut down before its power is cut, ms. A hung one never does. */
const SHUTDOWN_MS = 15_000;
/** Some clouds accept a request for a region that is down, and never finish it. That must not block a recovery, ms. */
const KILL_MS = 45_000;

type Outcomes = Map<Machine, Outcome>;

/** Sends one request for machines of the same driver. */
async function power(
  ws: WorkspaceView,
  machines: readonly Machine[],
  action: 'stop' | 'kill',
  limitMs: number,
): Promise<Outcomes> {
  const [first] = machines;
  if (first === undefined) return new Map();

  const limit = within(limitMs, ws.signal);
  const ids = machines.map(({ id }) => id);
  const change = ws.driver(first.driver).then((one) => one.power(ids, action, limit));
  const outcomes = await untilAborted(change, limit).catch((error: unknown) =>
    ids.map((id) => failed(id, asBeltError(error))),
  );
  ws.signal.throwIfAborted();

  const byId = new Map(outcomes.map((one) => [one.name, one]));
  const results: Outcomes = new Map();
  for (const machine of machines) {
    const outcome = byId.get(machine.id);
    if (outcome === undefined) continue;

    // The command has not been interrupted, so the limit has ended the request.
    if (!outcome.ok && outcome.error.code === 'interrupted') {
      const message = `Timed out after ${limitMs / 1000}s waiting for the cloud to ${action} ${machine.name}`;
      results.set(machine, failed(machine.name, new BeltError('timeout', message)));
    } else results.set(machine, { ...outcome, name: machine.name });
  }
  return results;
}

async function stopThenKill(ws: WorkspaceView, machines: readonly Machine[], limitMs: number): Promise<Outcomes> {
  const stopped = await power(ws, machines, 'stop', Math.min(SHUTDOWN_MS, limitMs));
  const running = machines.filter((one) => stopped.get(one)?.ok !== true);
  return new Map([...stopped, ...(await power(ws, running, 'kill', limitMs))]);
}

/** The machines are off after the first request. The second one only ends their billing. */
async function killThenStop(ws: WorkspaceView, machines: readonly Machine[], limitMs: number): Promise<Outcomes> {
  const killed = await power(ws, machines, 'kill', limitMs);
  const off = machines.filter((one) => killed.get(one)?.ok);

  const failure = outcomeError([...(await power(ws, off, 'stop', limitMs)).values()], 'released');
  if (failure !== null) ws.tell('deferred', `Some machines are off, but may still be billed. ${failure.message}`);
  return killed;
}

/**
 * Returns each machine's outcome, under its name. Pass only machines that their cloud has just listed, because some
 * clouds reuse IDs. `limitMs` is the time for each of the two requests.
 */
export async function powerOffMachines(
  ws: WorkspaceView,
  machines: readonly Machine[],
  limitMs?: number,
): Promise<Outcomes> {
  const results: Outcomes = new Map();
  await eachOf([...Map.groupBy(machines, ({ driver }) => driver)], async ([driver, own]) => {
    const { stopBlocksKill, killDelayMs } = traitsOf(driver);
    const powerOff = stopBlocksKill ? killThenStop : stopThenKill;
    for (const [machine, outcome] of await powerOff(ws, own, limitMs ?? KILL_MS + killDelayMs))
      results.set(machine, outcome);
  });
  return results;
}
