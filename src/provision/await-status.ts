/** Waiting for machines with one list a poll, however many they are. */
import { BeltError, type Outcome, cmd } from '../errors.ts';
import type { ClusterTag, Machine, MachineStatus } from '../machines/machine.ts';
import { failed } from '../machines/outcome.ts';
import { type Driver, ListedInPart } from './driver.ts';
import { listedByName } from '../planning/machines/fleet.ts';
import { pollDelayMs } from '../concurrency/poll.ts';
import { realPace, type Pace } from '../concurrency/clock.ts';
import { isFew } from './few-machines.ts';

/** Whether a machine is where it was waited for: null while it is on the way. */
function arrival(machine: Machine | undefined, wanted: MachineStatus): Outcome<Machine> | null {
  if (machine === undefined) return null;
  const { name } = machine;
  if (machine.status === wanted) return { name, ok: true, value: machine };
  if (machine.status !== 'error') return null;
  return {
    name,
    ok: false,
    error: new BeltError('driver', 'The machine failed to start (status error)', {
      machine: name,
      hint: { commands: [cmd`belt rm ${name}`], text: 'Remove the machine, then create it again.' },
    }),
  };
}

/** A machine that was made is on its cloud's list sooner than this, ms: after it the cloud has ended it. */
const ENDED_MS = 60_000;

/** Healing and recovery create a few machines, often while an application is down, so those are polled more often. */
const FEW = { machines: 10, pollMs: 2_000 } as const;

/** Tells whether something is off the lists for so long. `isSeen`: it is listed, or its region did not answer. */
export function endings(pace: Pace): (name: string, isSeen: boolean) => boolean {
  const since = new Map<string, number>();
  return (name, isSeen) => {
    const now = pace.now();
    const first = isSeen ? now : (since.get(name) ?? now);
    since.set(name, first);
    return now - first > ENDED_MS;
  };
}

function ended(name: string, cloud: string): Outcome<Machine> {
  const error = new BeltError(
    'driver',
    `${cloud} terminated the machine while it was starting. See the cloud console for the reason.`,
    {
      machine: name,
      hint: { commands: [cmd`belt rm ${name}`], text: 'Remove the machine, then create it again.' },
    },
  );
  return failed(name, error);
}

export interface AwaitOptions {
  readonly driver: Driver;
  readonly tag: ClusterTag;
  readonly names: readonly string[];
  /** As they were made, where others may have the same names. */
  readonly known?: readonly Machine[];
  /** The number of the cluster's machines. A few of many are looked up instead of listed. */
  readonly recorded?: number;
  readonly wanted: MachineStatus;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly pace?: Pace;
  /** Told after each list, with the machines as they are now. */
  readonly onSeen?: (machines: readonly Machine[], done: number, failed: number) => void;
}

/**
 * Lists until every name has arrived, failed or the time is up; then the rest fails with `timeout`. Rejects only when
 * interrupted; a list that fails is asked again.
 */
export async function awaitStatus(options: AwaitOptions): Promise<Outcome<Machine>[]> {
  const { driver, names, wanted, signal, pace = realPace } = options;
  const deadline = pace.now() + options.timeoutMs;
  const arrived = new Map<string, Outcome<Machine>>();
  const isEnded = endings(pace);
  let lastError: unknown;
  for (let poll = 0; ; poll += 1) {
    signal.throwIfAborted();
    try {
      // Regions that answer are seen meanwhile.
      const { machines, isWhole } = await listAll(options);
      const byName = listedByName(machines, options.known ?? []);
      for (const name of names) {
        const isOver = isEnded(name, !isWhole || byName.has(name));
        const outcome = arrived.get(name) ?? (isOver ? ended(name, driver.name) : arrival(byName.get(name), wanted));
        if (outcome !== null) arrived.set(name, outcome);
      }
      const failed = [...arrived.values()].filter((outcome) => !outcome.ok).length;
      options.onSeen?.(
        names.flatMap((name) => byName.get(name) ?? []),
        arrived.size - failed,
        failed,
      );
    } catch (error) {
      signal.throwIfAborted();
      lastError = error;
    }
    if (arrived.size === names.length) break;
    const waitMs = pollDelayMs(poll, names.length, names.length <= FEW.machines ? FEW.pollMs : undefined);
    if (pace.now() + waitMs > deadline) break;
    await pace.sleep(waitMs, signal);
  }
  return names.map((name) => arrived.get(name) ?? late(name, options, lastError));
}

function late(name: string, { wanted, timeoutMs }: AwaitOptions, cause: unknown): Outcome<Machine> {
  const error = new BeltError(
    'timeout',
    `Timed out after ${Math.round(timeoutMs / 1000)}s waiting for the machine to be ${wanted}`,
    {
      machine: name,
      cause,
      hint: { commands: [cmd`belt status --wait active=<count>`, cmd`belt ls`] },
    },
  );
  return failed(name, error);
}

async function listAll({
  driver,
  tag,
  names,
  known,
  recorded = 0,
  signal,
}: AwaitOptions): Promise<{ machines: readonly Machine[]; isWhole: boolean }> {
  const regions = known && [...new Set(known.map(({ region }) => region))];
  const named = known && isFew(names.length, recorded) ? { names, records: known, includesUnnamed: false } : undefined;
  try {
    return { machines: await driver.list(tag, signal, regions && { regions, named }), isWhole: true };
  } catch (error) {
    if (error instanceof ListedInPart) return { machines: error.machines, isWhole: false };
    throw error;
  }
}
