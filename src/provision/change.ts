/** The observe, act and poll loop for cloud machines. A driver supplies the calls and the test for completion. */
import type { Pace } from '../concurrency/clock.ts';
import { fanOut } from '../concurrency/fan-out.ts';
import { pollDelayMs } from '../concurrency/poll.ts';
import { BeltError, failureIn, type Outcome, cmd } from '../errors.ts';
import type { MachineStatus } from '../machines/machine.ts';
import { done, failed } from '../machines/outcome.ts';
import type { PowerAction } from './driver.ts';

/** How to poll a cloud, and how long to wait. `T` is the cloud's representation of a machine. */
export interface CloudView<T> {
  /** What the cloud calls a machine, for messages: `droplet`. */
  readonly noun: string;
  /** Fetches machines by ID. `regionError` returns the error for a machine whose region is unreachable. */
  fetch(ids: readonly string[]): Promise<{
    readonly found: ReadonlyMap<string, T>;
    readonly regionError?: (id: string) => BeltError | undefined;
  }>;
  readonly pace: Pace;
  /** The maximum number of concurrent calls. */
  readonly concurrency: number;
  /** The maximum poll interval, in ms. */
  readonly pollMs: number;
  /** How long a change may take, ms. */
  readonly settleMs: number;
  /** How long an existing machine may be missing from the cloud's lists, in ms. */
  readonly lagMs?: number;
}

type Found<T> = ReadonlyMap<string, T>;

/** The API calls that request a change. */
export interface CloudRequest<T> {
  /** One call, for all of `ids`. */
  readonly send: (ids: readonly string[], found: Found<T>) => Promise<unknown>;
  /** Splits the IDs into calls. Default: one call per machine. */
  readonly calls?: ((ids: readonly string[], found: Found<T>) => readonly (readonly string[])[]) | undefined;
}

export interface MachineChange<T> extends CloudRequest<T> {
  /** The target state for messages, such as `off`. */
  readonly targetState: string;
  /** Returns a note if the machine is already in the target state, or null if a change is required. */
  readonly skipNote: (machine: T) => string | null;
  /**
   * Whether the target state is reached. `machine` is undefined if it no longer exists. Without this function, an
   * accepted call completes the change.
   */
  readonly isReached?: (machine: T | undefined) => boolean;
  /** Whether the cloud is still working on the machine, so its state is not final. */
  readonly isBusy?: (machine: T) => boolean;
  /** The failure that the cloud reports for the accepted call; null while there is none. */
  readonly failure?: (machine: T) => BeltError | null;
  /** Whether to repeat the request for an idle machine that has not reached the target state. */
  readonly shouldRetry?: (machine: T, refusal: BeltError | undefined) => boolean;
  /** Returns the error for a machine that stays idle and unchanged. Omit if the cloud does not report idleness. */
  readonly unchangedError?: (machine: T) => BeltError;
  /** Returns the outcome for a missing machine. Default: a failure. */
  readonly whenMissing?: (id: string) => Outcome;
  /** A forceful request for machines that have not reached the target state after `afterMs`. */
  readonly escalation?: (CloudRequest<T> & { readonly afterMs: number }) | undefined;
}

/** How many polls must find a machine idle and not in the target state before the change counts as failed. */
const IDLE_POLLS = 2;

export interface Changes<T> {
  /** In the order of the ids. */
  readonly outcomes: Outcome[];
  /** The machines before the change. */
  readonly before: Found<T>;
}

/** Applies a change. Rejects only if the machines cannot be listed at all, or on cancellation. */
export async function changeMachines<T>(
  cloud: CloudView<T>,
  ids: readonly string[],
  change: MachineChange<T>,
  signal: AbortSignal,
): Promise<Changes<T>> {
  if (ids.length === 0) return { outcomes: [], before: new Map() };
  const outcomes = new Map<string, Outcome>();
  const { found, regionError } = await firstPoll(cloud, ids, signal);
  const gone = change.whenMissing ?? notFoundOutcome(cloud);
  for (const id of ids) {
    const machine = found.get(id);
    if (machine === undefined) {
      const why = regionError?.(id);
      outcomes.set(id, why === undefined ? gone(id) : failed(id, why));
      continue;
    }
    const note = change.skipNote(machine);
    if (note !== null) outcomes.set(id, done(id, note));
  }
  const acting = ids.filter((id) => !outcomes.has(id));
  const refused = await requestChange(cloud, acting, found, change);
  if (change.isReached === undefined)
    for (const id of acting) outcomes.set(id, refused.has(id) ? failed(id, refused.get(id) as BeltError) : done(id));
  else {
    // A machine is in the target state both before and after a restart, so only the API response shows a failure.
    for (const [id, error] of refused) {
      const one = found.get(id) as T;
      if (change.isReached(one) && change.shouldRetry?.(one, error) !== true) outcomes.set(id, failed(id, error));
    }
    const open = acting.filter((id) => !outcomes.has(id));
    const isBlocked = (id: string): boolean =>
      change.targetState === 'off' && refused.has(id) && change.isBusy?.(found.get(id) as T) === true;
    const blocked = new Map(open.filter(isBlocked).map((id) => [id, change]));
    await settle(cloud, open, change, { refused, blocked }, outcomes, signal);
  }
  return { outcomes: ids.map((id) => outcomes.get(id) as Outcome), before: found };
}

const notFoundOutcome =
  ({ noun }: { readonly noun: string }) =>
  (id: string): Outcome =>
    failed(id, new BeltError('driver', `No such ${noun}: ${id}`));

/** Fetches the machines, and retries once if any is missing, because a new machine may not be listed yet. */
async function firstPoll<T>(
  cloud: CloudView<T>,
  ids: readonly string[],
  signal: AbortSignal,
): ReturnType<CloudView<T>['fetch']> {
  const seen = await cloud.fetch(ids);
  const isComplete = ids.every((id) => seen.found.has(id) || seen.regionError?.(id) !== undefined);
  if (isComplete || cloud.lagMs === undefined) return seen;
  await cloud.pace.sleep(cloud.lagMs, signal);
  return cloud.fetch(ids);
}

/** Error codes that a single machine in a batch can cause. */
const PER_MACHINE_CODES: readonly string[] = ['driver', 'driver_capacity', 'driver_quota'];

/** Sends the requests and returns their errors by machine ID. */
async function requestChange<T>(
  { concurrency }: CloudView<T>,
  ids: readonly string[],
  found: Found<T>,
  { send, calls = (all) => all.map((id) => [id]) }: CloudRequest<T>,
): Promise<Map<string, BeltError>> {
  const refused = new Map<string, BeltError>();
  const retrySingly: string[] = [];
  const run = async (batch: readonly string[]): Promise<never[]> => {
    try {
      await send(batch, found);
    } catch (thrown) {
      const error = failureIn(thrown);
      // One machine that cannot be changed fails the whole batch.
      if (batch.length > 1 && PER_MACHINE_CODES.includes(error.code)) retrySingly.push(...batch);
      else for (const id of batch) refused.set(id, error);
    }
    return [];
  };
  for await (const _ of fanOut(calls(ids, found), concurrency, run));
  const each = retrySingly.map((id) => [id]);
  for await (const _ of fanOut(each, concurrency, run));
  return refused;
}

async function retryChange<T>(
  cloud: CloudView<T>,
  ids: readonly string[],
  found: ReadonlyMap<string, T>,
  change: CloudRequest<T>,
  refused: Map<string, BeltError>,
): Promise<void> {
  for (const id of ids) refused.delete(id);
  for (const [id, error] of await requestChange(cloud, ids, found, change)) refused.set(id, error);
}

interface Refusals<T> {
  readonly refused: Map<string, BeltError>;
  /** The requests to power off that the cloud has refused while it was busy, for example with a shutdown. */
  readonly blocked: Map<string, CloudRequest<T>>;
}

/** Repeats each blocked request once, when its machine is idle and still runs. Returns those machines. */
async function repeatBlocked<T>(
  cloud: CloudView<T>,
  found: Found<T>,
  change: MachineChange<T>,
  { refused, blocked }: Refusals<T>,
): Promise<Set<string>> {
  const isDue = (machine: T | undefined): boolean =>
    machine !== undefined && change.isBusy?.(machine) !== true && change.isReached?.(machine) !== true;
  const due = [...blocked.keys()].filter((id) => isDue(found.get(id)));

  for (const [request, ids] of Map.groupBy(due, (id) => blocked.get(id) ?? change))
    await retryChange(cloud, ids, found, request, refused);
  for (const id of due) blocked.delete(id);
  return new Set(due);
}

/** Polls until all have converged. The observed state overrides a refusal, which may answer a retried request. */
async function settle<T>(
  cloud: CloudView<T>,
  acting: readonly string[],
  change: MachineChange<T>,
  { refused, blocked }: Refusals<T>,
  outcomes: Map<string, Outcome>,
  signal: AbortSignal,
): Promise<void> {
  const start = cloud.pace.now();
  const idle = new Map<string, number>();
  let { escalation } = change;
  let waiting = acting;
  for (let poll = 0; waiting.length > 0; poll += 1) {
    const { found, regionError } = await cloud.fetch(waiting);
    const elapsedMs = cloud.pace.now() - start;
    const repeated = await repeatBlocked(cloud, found, change, { refused, blocked });
    const seen = waiting.filter((id) => regionError?.(id) === undefined && !repeated.has(id));
    for (const id of seen) {
      const outcome = evaluate(cloud, id, found.get(id), change, refused.get(id), idle, elapsedMs);
      if (outcome === null) continue;
      outcomes.set(id, outcome);
      blocked.delete(id);
    }
    waiting = waiting.filter((id) => !outcomes.has(id));
    const toRetry = seen.filter((id) => !outcomes.has(id) && needsRetry(found.get(id), change, refused.get(id)));
    await retryChange(cloud, toRetry, found, change, refused);
    if (waiting.length === 0) return;
    if (elapsedMs > cloud.settleMs) {
      for (const id of waiting)
        outcomes.set(id, failed(id, refused.get(id) ?? timeoutError(cloud, id, change.targetState)));
      return;
    }
    if (escalation !== undefined && elapsedMs > escalation.afterMs) {
      for (const id of (await requestChange(cloud, waiting, found, escalation)).keys()) blocked.set(id, escalation);
      escalation = undefined;
    }
    await cloud.pace.sleep(pollDelayMs(poll, found.size, cloud.pollMs), signal);
  }
}

/** Whether to repeat the request for a listed, idle machine that has not reached the target state. */
function needsRetry<T>(machine: T | undefined, change: MachineChange<T>, refusal: BeltError | undefined): boolean {
  return machine !== undefined && change.isBusy?.(machine) !== true && change.shouldRetry?.(machine, refusal) === true;
}

/** Returns a machine's outcome, or null while it is pending. `idle` counts the polls that found each machine idle. */
function evaluate<T>(
  { noun, lagMs = 0 }: CloudView<T>,
  id: string,
  machine: T | undefined,
  change: MachineChange<T>,
  refusal: BeltError | undefined,
  idle: Map<string, number>,
  elapsedMs: number,
): Outcome | null {
  if (machine !== undefined && change.isBusy?.(machine) === true) {
    idle.delete(id);
    return null;
  }
  const failure = machine === undefined ? null : (change.failure?.(machine) ?? null);
  if (failure !== null) return failed(id, failure);
  if (change.isReached?.(machine) === true) return done(id);
  if (machine === undefined) {
    if (elapsedMs < lagMs) return null;
    return change.whenMissing?.(id) ?? failed(id, new BeltError('driver', `The ${noun} ${id} no longer exists`));
  }
  if (change.shouldRetry?.(machine, refusal) === true) return null;
  const polls = (idle.get(id) ?? 0) + 1;
  idle.set(id, polls);
  const why = refusal ?? (polls < IDLE_POLLS ? undefined : change.unchangedError?.(machine));
  return why === undefined ? null : failed(id, why);
}

/** Returns the target state of a power action. `statusOf` reads a machine's status. */
export function powerGoal<T>(
  action: PowerAction,
  statusOf: (machine: T) => MachineStatus,
): Required<Pick<MachineChange<T>, 'targetState' | 'skipNote' | 'isReached'>> {
  const targetState = action === 'start' || action === 'reboot' ? 'active' : 'off';
  const hasStatus = (machine: T | undefined): boolean => machine !== undefined && statusOf(machine) === targetState;
  return {
    targetState,
    skipNote: (machine) => (action !== 'reboot' && hasStatus(machine) ? `already ${targetState}` : null),
    isReached: hasStatus,
  };
}

/** Returns failures for a cloud that cannot pause. `why` is the message, such as `EC2 cannot pause an instance`. */
export function cannotPause(ids: readonly string[], why: string): Outcome[] {
  return ids.map((id) => failed(id, new BeltError('driver', why, { hint: 'Use belt stop instead.' })));
}

/** Stops running machines with `power`, applies the change, and starts them again even if it failed. */
export async function changeWhileOff<T>(
  cloud: CloudView<T>,
  ids: readonly string[],
  change: MachineChange<T> & { readonly isRunning: (machine: T) => boolean },
  power: (ids: readonly string[], action: PowerAction) => Promise<Outcome[]>,
  signal: AbortSignal,
): Promise<Outcome[]> {
  const { found } = await firstPoll(cloud, ids, signal);
  const running = ids.filter((id) => {
    const machine = found.get(id);
    return machine !== undefined && change.skipNote(machine) === null && change.isRunning(machine);
  });
  const byName = (outcomes: readonly Outcome[]): Map<string, Outcome> =>
    new Map(outcomes.map((one) => [one.name, one]));
  const stuck = byName((await power(running, 'stop')).filter(({ ok }) => !ok));
  const free = ids.filter((id) => !stuck.has(id));
  const changed = byName((await changeMachines(cloud, free, change, signal)).outcomes);
  const started = byName(await power(running, 'start'));
  return ids.map((id) => {
    const outcome = stuck.get(id) ?? (changed.get(id) as Outcome);
    const start = started.get(id);
    return outcome.ok && start?.ok === false ? start : outcome;
  });
}

function timeoutError(
  { noun, settleMs }: Pick<CloudView<never>, 'noun' | 'settleMs'>,
  id: string,
  targetState: string,
): BeltError {
  return new BeltError(
    'timeout',
    `Timed out after ${settleMs / 60_000}m waiting for ${noun} ${id} to be ${targetState}`,
    {
      hint: cmd`belt ls`,
    },
  );
}
