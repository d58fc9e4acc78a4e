/**
 * Builds a driver's {@link Disks} from its cloud's single calls. Each change reads the disk, sends a request if one is
 * needed, and reads again until the disk shows the result. A lost reply or a repeated call therefore does no harm.
 */
import { type Pace, realPace } from '../concurrency/clock.ts';
import { lookFor } from '../concurrency/poll.ts';
import { BeltError, isBeltError } from '../errors.ts';
import type { ClusterTag, Machine } from '../machines/machine.ts';
import type { CloudDisk, DiskRef } from '../planning/disks/cloud.ts';
import { DISK_CHANGE_MS, type DiskOrder, type Disks } from './disks.ts';

export interface SeenDisk extends CloudDisk {
  /** The cloud's word for a change in progress, such as `attaching`. Null if there is none. */
  readonly pending: string | null;
  /** The cloud's word for a failure that it does not recover from. Such a disk can only be detached and deleted. */
  readonly failure?: string | undefined;
  /** Why the last request failed after the cloud had accepted it. */
  readonly lastError?: string | undefined;
  /** The pending change is an attachment that a detach request cancels. */
  readonly isAttaching?: boolean | undefined;
}

/** A method that changes a disk may return as soon as the cloud has accepted the request. */
export interface DiskCalls<Seen extends SeenDisk = SeenDisk> extends Pick<Disks, 'offer' | 'powerOf'> {
  list(cluster: ClusterTag, signal: AbortSignal): Promise<Seen[]>;
  /** Throws {@link foreignDisk} unless the disk belongs to the cluster. */
  read(cluster: ClusterTag, disk: DiskRef, signal: AbortSignal): Promise<Seen | null>;
  /** Returns the disk with the order's key, and orders it if there is none. */
  create(cluster: ClusterTag, order: DiskOrder, near: Machine, signal: AbortSignal): Promise<DiskRef>;
  attach(disk: Seen, machine: Machine, signal: AbortSignal): Promise<unknown>;
  /** The device's paths on the machine that has the disk. */
  paths(disk: Seen, machine: Machine, signal: AbortSignal): string[] | Promise<string[]>;
  detach(disk: Seen, machineId: string, signal: AbortSignal): Promise<unknown>;
  grow(disk: Seen, sizeGb: number, signal: AbortSignal): Promise<unknown>;
  remove(disk: Seen, signal: AbortSignal): Promise<unknown>;
  /** Whether an error that is normally permanent only means that the disk or the machine is busy. */
  isBusy?(error: BeltError): boolean;
  /** The cause of the last failure, for a cloud that does not report it with the disk. */
  explain?(disk: Seen, signal: AbortSignal): Promise<string | undefined>;
  /** What to check if the cloud accepts an order, and then deletes the new disk. */
  readonly vanishedHint?: string;
}

/** An accepted request that has had no visible effect for this long is sent again, ms. */
const RESEND_MS = 30_000;
/** An attachment that is still pending after this long does not complete, ms. */
const STUCK_MS = 90_000;
/** A failover waits for two changes, so the interval does not grow. */
const POLL_MS = 1000;

/** The tag that holds a disk's key. A machine's own disk has the cluster's tags too, but not this one. */
export const DISK_KEY_TAG = 'belt.disk';

/** The zone in the machine's `datacenter`, if it has one. */
export const zoneOf = ({ datacenter }: Machine): string | undefined => datacenter.split('/')[1];

export function foreignDisk(id: string, { cluster }: ClusterTag): BeltError {
  return new BeltError('refused', `Disk ${id} does not belong to cluster ${cluster}`);
}

interface Change<Seen> {
  /** Completes "waiting for disk ID to be". */
  readonly goal: string;
  /** Throws if the change must not be made. */
  isDone(disk: Seen | null): boolean;
  request?(disk: Seen): Promise<unknown>;
  /** Runs if an attachment hangs. */
  whenStuck?(disk: Seen, machineId: string): Promise<unknown>;
}

function toCloudDisk({ id, region, key, sizeGb, machineId, pricePerMonth }: SeenDisk): CloudDisk {
  return { id, region, key, sizeGb, machineId, pricePerMonth };
}

function usable<Seen extends SeenDisk>(disk: Seen | null, { id, region }: DiskRef): Seen {
  if (disk === null) throw new BeltError('driver', `Disk ${id} not found in ${region}`);
  if (disk.failure !== undefined) throw new BeltError('driver', `Disk ${id} has failed (status ${disk.failure})`);
  return disk;
}

function inUse({ id, machineId }: SeenDisk): BeltError {
  return new BeltError('refused', `Disk ${id} is attached to machine ${machineId}`);
}

class AwaitedDisks<Seen extends SeenDisk> implements Disks {
  readonly #calls: DiskCalls<Seen>;
  readonly #pace: Pace;

  constructor(calls: DiskCalls<Seen>, pace: Pace) {
    this.#calls = calls;
    this.#pace = pace;
  }

  readonly offer: Disks['offer'] = (machine, signal) => this.#calls.offer(machine, signal);
  readonly powerOf: Disks['powerOf'] = (machine, signal) => this.#calls.powerOf(machine, signal);

  async list(cluster: ClusterTag, signal: AbortSignal): Promise<CloudDisk[]> {
    return (await this.#calls.list(cluster, signal)).map(toCloudDisk);
  }

  async get(cluster: ClusterTag, ref: DiskRef, signal: AbortSignal): Promise<CloudDisk | null> {
    const disk = await this.#calls.read(cluster, ref, signal);
    return disk === null ? null : toCloudDisk(disk);
  }

  async create(cluster: ClusterTag, order: DiskOrder, near: Machine, signal: AbortSignal): Promise<CloudDisk> {
    const ref = await this.#calls.create(cluster, order, near, signal);
    let seenAt = this.#pace.now();
    let isNew = false;
    const created = await this.#change(cluster, ref, signal, {
      goal: 'created',
      isDone: (disk) => {
        // A new disk can be unknown to the cloud's reads for a while.
        if (disk === null) return this.#pace.now() - seenAt >= STUCK_MS;
        seenAt = this.#pace.now();
        isNew ||= disk.pending === 'creating';
        return disk.pending === null || disk.failure !== undefined;
      },
    });

    if (created === null)
      throw new BeltError('driver', `The cloud accepted the order of disk ${ref.id}, and then deleted the disk`, {
        hint: { rerun: true, text: this.#calls.vanishedHint ?? "Check the cloud's event log, and rerun the command." },
      });
    if (created.failure !== undefined && isNew) throw await this.#discard(cluster, created, signal);
    return toCloudDisk(usable(created, ref));
  }

  /** Deletes a disk that failed during its creation. It has no data, and a rerun would find it by its key. */
  async #discard(cluster: ClusterTag, disk: Seen, signal: AbortSignal): Promise<BeltError> {
    const cause = (await this.#calls.explain?.(disk, signal)) ?? disk.lastError ?? `status ${disk.failure}`;
    await this.remove(cluster, disk, signal);
    return new BeltError('driver', `Failed to create disk ${disk.id}: ${cause}`, { hint: { rerun: true } });
  }

  async attach(cluster: ClusterTag, ref: DiskRef, machine: Machine, signal: AbortSignal): Promise<string[]> {
    if (ref.region !== machine.region)
      throw new BeltError('refused', `Disk ${ref.id} is in ${ref.region}, but ${machine.name} is in ${machine.region}`);

    const attached = await this.#change(cluster, ref, signal, {
      goal: `attached to ${machine.name}`,
      isDone: (seen) => {
        const disk = usable(seen, ref);
        if (disk.machineId !== null && disk.machineId !== machine.id) throw inUse(disk);
        return disk.machineId !== null && disk.pending === null;
      },
      request: (disk) => this.#calls.attach(disk, machine, signal),
      whenStuck: async (disk) => {
        await this.#calls.detach(disk, machine.id, signal);
        await this.detach(cluster, ref, machine.id, signal);
        const message = `The attachment of disk ${ref.id} to ${machine.name} hung for ${STUCK_MS / 1000}s, so belt canceled it`;
        throw new BeltError('timeout', message, {
          machine: machine.name,
          hint: { rerun: true, text: 'If it hangs again, restart the machine or use another node.' },
        });
      },
    });
    return this.#calls.paths(usable(attached, ref), machine, signal);
  }

  async detach(cluster: ClusterTag, ref: DiskRef, machineId: string, signal: AbortSignal): Promise<void> {
    await this.#change(cluster, ref, signal, {
      goal: `detached from machine ${machineId}`,
      // A pending change without a machine can be an attachment that the cloud does not show yet.
      isDone: (disk) => (disk?.machineId === null ? disk.pending === null : disk?.machineId !== machineId),
      request: (disk) => this.#calls.detach(disk, machineId, signal),
      whenStuck: (disk, holder) => this.#calls.detach(disk, holder, signal),
    });
  }

  async grow(cluster: ClusterTag, ref: DiskRef, sizeGb: number, signal: AbortSignal): Promise<void> {
    let wasAccepted = false;
    await this.#change(cluster, ref, signal, {
      goal: `enlarged to ${sizeGb} GB`,
      isDone: (disk) => usable(disk, ref).sizeGb >= sizeGb && disk?.pending === null,
      request: async (disk) => {
        const cause = wasAccepted ? await this.#calls.explain?.(disk, signal) : undefined;
        if (cause !== undefined)
          throw new BeltError('driver', `Failed to enlarge disk ${ref.id} to ${sizeGb} GB: ${cause}`, {
            hint: `The disk keeps its data and its ${disk.sizeGb} GB. Some storage back ends cannot enlarge an attached disk.`,
          });
        await this.#calls.grow(disk, sizeGb, signal);
        wasAccepted = true;
      },
    });
  }

  async remove(cluster: ClusterTag, ref: DiskRef, signal: AbortSignal): Promise<void> {
    await this.#change(cluster, ref, signal, {
      goal: 'deleted',
      isDone: (disk) => {
        if (disk !== null && disk.machineId !== null) throw inUse(disk);
        return disk === null;
      },
      request: (disk) => this.#calls.remove(disk, signal),
    });
  }

  /** Returns the disk as it is after the change. */
  async #change(cluster: ClusterTag, ref: DiskRef, signal: AbortSignal, change: Change<Seen>): Promise<Seen | null> {
    const pace = this.#pace;
    const read = (): Promise<Seen | null> => this.#calls.read(cluster, ref, signal);
    let acceptedAt = Number.NEGATIVE_INFINITY;
    let lastError: string | undefined;
    let last: Seen | null = null;
    let stuckAt = Number.POSITIVE_INFINITY;

    const request = async (disk: Seen): Promise<Seen | null> => {
      try {
        await change.request?.(disk);
        acceptedAt = pace.now();
      } catch (error) {
        signal.throwIfAborted();
        if (!isBeltError(error)) throw error;
        lastError = error.message;

        // The error can answer the HTTP client's repeat of a request that succeeded.
        const after = await read();
        const mayPass = error.retryable || this.#calls.isBusy?.(error) === true;
        if (!mayPass && !change.isDone(after) && after?.pending === null) throw error;
        return after;
      }
      return read();
    };

    const look = async (): Promise<{ readonly disk: Seen | null } | null> => {
      let disk = await read();
      const isDue = pace.now() - acceptedAt >= RESEND_MS;
      if (!change.isDone(disk) && disk?.pending === null && isDue) disk = await request(disk);

      stuckAt = disk?.isAttaching ? Math.min(stuckAt, pace.now() + STUCK_MS) : Number.POSITIVE_INFINITY;
      if (disk?.machineId && pace.now() >= stuckAt) {
        stuckAt = Number.POSITIVE_INFINITY;
        await change.whenStuck?.(disk, disk.machineId);
      }

      last = disk;
      lastError = disk?.lastError ?? lastError;
      return change.isDone(disk) ? { disk } : null;
    };

    const result = await lookFor(look, { forMs: DISK_CHANGE_MS, everyMs: POLL_MS, pace }, signal);
    if (result !== null) return result.disk;

    const disk = last as Seen | null;
    if (disk !== null) lastError ??= await this.#calls.explain?.(disk, signal);
    const status = disk?.pending ? ` (status ${disk.pending})` : '';
    const cause = lastError === undefined ? '' : `: ${lastError}`;
    throw new BeltError(
      'timeout',
      `Timed out after ${DISK_CHANGE_MS / 1000}s waiting for disk ${ref.id} to be ${change.goal}${status}${cause}`,
    );
  }
}

export function disksFrom<Seen extends SeenDisk>(calls: DiskCalls<Seen>, pace: Pace = realPace): Disks {
  return new AwaitedDisks(calls, pace);
}
