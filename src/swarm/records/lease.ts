/**
 * The cluster lease, which lets one operator at a time change a running cluster, from any directory or computer. A
 * waiter measures the time since the last renewal on its own monotonic clock, so clocks do not have to agree.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import * as v from 'valibot';

import { type Pace, realPace } from '../../concurrency/clock.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { type Holder, isStale, processStartTime } from '../../state/lock.ts';
import { ClusterRecord, type RecordClient } from './cluster-record.ts';
import { pausePoll } from '../../concurrency/poll.ts';

const LeaseRecord = v.object({
  /** The name in the operator's certificate. */
  who: v.string(),
  /** See {@link LeaseOptions}. */
  folder: v.optional(v.string()),
  /** The command without its arguments, such as `apply`. */
  command: v.string(),
  since: v.string(),
  hostname: v.string(),
  pid: v.number(),
  startTime: v.string(),
  /** {@link thisComputer} of the holder, because host names are not unique. */
  computer: v.optional(v.string(), ''),
  /** The leader's time at the last renewal, ms since 1970. It decides how long to wait, never when to take over. */
  renewedAt: v.optional(v.number()),
  /** Whether the holder has released the lease. */
  free: v.boolean(),
});
type LeaseRecord = v.InferOutput<typeof LeaseRecord>;

/** A lease that cannot be parsed, such as a newer release's, counts as held until it expires. */
const UNKNOWN = { who: 'another operator', command: '', since: '', hostname: '', pid: 0, startTime: '', computer: '' };
const record = new ClusterRecord<LeaseRecord | null>('lease', LeaseRecord, {
  empty: null,
  invalid: { ...UNKNOWN, free: false },
});

/**
 * The renewal interval, and the times without renewal after which the holder stops and another operator may take over.
 * The gap between the last two lets work in progress finish.
 */
export const LEASE = { renewMs: 15_000, stopMs: 30_000, takeMs: 90_000 } as const;
/** The time without renewal after which a waiter assumes that the holder is dead, and waits to take over. */
const OVERDUE_MS = LEASE.renewMs + 5_000;
/** The leases that this process failed to release, for example because its operation cost the managers their quorum. */
const abandoned = new Set<string>();
const identityOf = ({ computer, pid, folder, since }: LeaseRecord): string => [computer, pid, folder, since].join(' ');
/** How long a command waits for the controller, which releases the lease after each check. */
const CONTROLLER_WAIT_MS = 1_800_000;
const POLL_MS = 1_000;
const RELEASE_TIMEOUT_MS = 2_000;

const monotonic: Pace = { now: () => performance.now(), sleep: realPace.sleep };

export interface LeaseOptions {
  readonly who: string;
  /** Identifies the operator's working directory. */
  readonly folder: string;
  readonly command: string;
  /** How long to wait for another holder. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly now: () => number;
  /** Runs a call on a new connection to the current managers. A long upgrade can replace all of them. */
  readonly reconnect: <T>(send: (swarm: RecordClient) => Promise<T>) => Promise<T>;
  readonly pace?: Pace;
  /** Called once, when the wait for another holder starts. */
  readonly onWait?: (message: string) => void;
}

export class Lease {
  /** The previous holder's directory. Null if there was no holder. */
  readonly previousFolder: string | null;
  /** Whether the previous holder has released the lease, and so was not killed. */
  readonly wasReleased: boolean;
  readonly #swarm: RecordClient;
  readonly #reconnect: LeaseOptions['reconnect'];
  readonly #held: LeaseRecord;
  readonly #pace: Pace;
  readonly #takenAt: number;
  readonly #lost = new AbortController();
  readonly #ended = new AbortController();
  readonly #renewals: Promise<void>;
  #revision: number;
  #renewedAt: number;

  constructor(
    swarm: RecordClient,
    held: LeaseRecord,
    { folder, free }: Partial<Pick<LeaseRecord, 'folder' | 'free'>>,
    revision: number,
    options: LeaseOptions,
  ) {
    this.previousFolder = folder ?? null;
    this.wasReleased = free === true;
    this.#swarm = swarm;
    this.#reconnect = options.reconnect;
    this.#held = held;
    this.#revision = revision;
    this.#pace = options.pace ?? monotonic;
    this.#takenAt = this.#pace.now();
    this.#renewedAt = this.#takenAt;
    this.#renewals = this.#renew();
  }

  /** Aborts when the lease can no longer be renewed. The running operation must stop. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Releases the lease. If that fails, other operators wait until it expires. */
  async release(): Promise<void> {
    this.#ended.abort();
    await this.#renewals;
    const abandon = (): void => void abandoned.add(identityOf(this.#held));
    if (this.#lost.signal.aborted) return abandon();
    await this.#write({ ...this.#held, free: true }, requestId(), RELEASE_TIMEOUT_MS).catch(abandon);
  }

  /** A retry reuses `request`, so a write whose response was lost is not mistaken for another operator's. */
  async #write(held: LeaseRecord, request: string, timeoutMs?: number): Promise<void> {
    const options = { request, ...(timeoutMs === undefined ? {} : { timeoutMs }) };
    const send = (swarm: RecordClient) => record.write(swarm, held, { revision: this.#revision }, options);
    const { revision } = await send(this.#swarm).catch((error: unknown) => {
      if (isBeltError(error, 'refused') || isBeltError(error, 'interrupted')) throw error;
      return this.#reconnect(send);
    });
    this.#revision = revision;
  }

  async #renew(): Promise<void> {
    const { signal } = this.#ended;
    for (let request = requestId(); ;) {
      await this.#pace.sleep(LEASE.renewMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      const sentAt = this.#pace.now();
      try {
        const { renewedAt: first } = this.#held;
        await this.#write({ ...this.#held, renewedAt: first && Math.round(first + sentAt - this.#takenAt) }, request);
        this.#renewedAt = sentAt;
        request = requestId();
      } catch (error) {
        const isTaken = isBeltError(error, 'refused');
        if (!isTaken && this.#pace.now() - this.#renewedAt < LEASE.stopMs) continue;
        const why = isTaken ? 'another operator took it over' : 'the managers are not responding';
        return this.#lost.abort(new BeltError('locked', `Lost the cluster lease: ${why}`, { cause: error }));
      }
    }
  }
}

/** How many races for a free lease may be lost before giving up. */
const RACES_MAX = 50;

/** Acquires the lease, or rejects with `locked` and names the holder. */
export async function acquireLease(swarm: RecordClient, options: LeaseOptions): Promise<Lease> {
  const { timeoutMs, signal, pace = monotonic } = options;
  const hint = cmd`belt swarm journal -f`;
  const began = pace.now();
  let seen = { revision: -1, at: began };
  let holder: LeaseRecord | null = null;
  // Some commands run without the lease if the managers fail, which must not bypass a holder that was just seen.
  const throwIfHeld = (cause: unknown): never => {
    throw holder === null || signal.aborted ? cause : new BeltError('locked', inUse(holder), { hint, cause });
  };
  for (let lost = 0; lost < RACES_MAX;) {
    const stored = await record.read(swarm).catch(throwIfHeld);
    const { value: held, revision } = stored;
    const now = pace.now();
    if (seen.revision !== revision) seen = { revision, at: now };
    if (
      held === null ||
      held.free ||
      isGone(held) ||
      abandoned.has(identityOf(held)) ||
      now - seen.at >= LEASE.takeMs
    ) {
      const mine = { ...ownLeaseRecord(options), renewedAt: stored.now };
      const taken = await record.write(swarm, mine, { revision }).catch((error: unknown) => {
        if (isBeltError(error, 'refused')) return null;
        throw error;
      });
      if (taken !== null && held !== null) abandoned.delete(identityOf(held));
      if (taken !== null) return new Lease(swarm, mine, held ?? {}, taken.revision, options);
      lost += 1;
      continue;
    }
    const isOverdue = (stored.now ?? 0) - (held.renewedAt ?? Number.POSITIVE_INFINITY) > OVERDUE_MS;
    holder = isOverdue ? null : held;
    const isController = held.command === 'keep' && options.command !== 'keep';
    if (now - began >= Math.max(timeoutMs, isController ? CONTROLLER_WAIT_MS : 0) && !isOverdue)
      throw new BeltError('locked', inUse(held), { hint });
    if (now - began < POLL_MS) options.onWait?.(`Waiting for the cluster lease: ${inUse(held)}`);
    await pausePoll(POLL_MS, signal, pace);
  }
  throw new BeltError('locked', `Failed to acquire the cluster lease after ${RACES_MAX} attempts`, { hint });
}

/** Frees the lease if one of `holders` has it. They must be unable to reach these managers. */
export async function breakLease(swarm: RecordClient, holders: readonly string[]): Promise<void> {
  const stored = await record.read(swarm);
  const { value: held } = stored;
  if (held !== null && !held.free && holders.includes(held.who))
    await record.write(swarm, { ...held, free: true }, stored);
}

/** Whether the lease is held. A holder that died on another computer counts until another operator takes over. */
export async function isLeaseHeld(swarm: RecordClient): Promise<boolean> {
  const held = await record.value(swarm);
  return held !== null && !held.free && !isGone(held);
}

/** The operator whose command holds the lease. Null if it is free or its holder has died, and undefined if nobody ever took it. */
export async function readLeaseHolder(swarm: RecordClient): Promise<string | null | undefined> {
  const { value: held, now } = await record.read(swarm);
  if (held === null) return undefined;

  const hasExpired = now !== undefined && now - (held.renewedAt ?? now) > LEASE.takeMs;
  return held.free || isGone(held) || hasExpired ? null : held.who;
}

const requestId = (): string => randomBytes(16).toString('hex');

/** Identifies this boot and PID namespace. Empty if the system does not provide them. */
export function thisComputer(): string {
  try {
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${readlinkSync('/proc/self/ns/pid')}`;
  } catch {
    return '';
  }
}

/** Whether the holder is known to be dead, which can only be checked on the same computer. */
export function isGone(held: Omit<Holder, 'command'> & Pick<LeaseRecord, 'computer'>): boolean {
  return held.computer !== '' && isStale({ ...held, hostname: held.computer }, thisComputer(), processStartTime);
}

function ownLeaseRecord({ who, folder, command, now }: LeaseOptions): LeaseRecord {
  const startTime = processStartTime(process.pid) ?? '0';
  const since = new Date(now()).toISOString();
  return {
    who,
    folder,
    command,
    since,
    hostname: hostname(),
    pid: process.pid,
    startTime,
    computer: thisComputer(),
    free: false,
  };
}

function inUse({ who, command, hostname: host, since }: LeaseRecord): string {
  // The controller runs under the name `keep`, which its users never typed.
  const what = command === 'keep' ? "the controller's checks or a scheduled backup" : `'belt ${command}'`;
  return `${who} is changing the cluster${command === '' ? '' : ` from ${host} (${what}, started ${since})`}`;
}
