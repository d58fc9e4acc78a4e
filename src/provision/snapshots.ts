/**
 * Copies of machines' disks, kept by the cloud, from which `create --image` makes new ones. An optional part beside the
 * driver. A snapshot's name follows from what was asked, so that asking again finds it: `MACHINE@LABEL` here, a path
 * with the cluster's id on the cloud.
 */
import { BeltError, failureIn, type Outcome, cmd } from '../errors.ts';
import type { ClusterTag, Machine } from '../machines/machine.ts';
import { fanOut } from '../concurrency/fan-out.ts';
import type { Pace } from '../concurrency/clock.ts';
import { failed } from '../machines/outcome.ts';
import { endings } from './await-status.ts';

export interface Snapshot {
  /** `MACHINE@LABEL`. */
  readonly name: string;
  readonly driver: string;
  /** The cloud's own id, which is its name as an image. */
  readonly id: string;
  readonly machine: string;
  /** Where machines can be made from it. */
  readonly regions: readonly string[];
  /** `error`: it cannot be used, and only be removed. */
  readonly status: 'new' | 'ready' | 'error';
  readonly sizeGb: number | null;
  /** ISO 8601, UTC. */
  readonly createdAt: string | null;
}

export interface Snapshots {
  /**
   * Takes one of each machine and yields its outcome, named as the machine, when it is ready. One of the label that is
   * there already is ok with a note.
   */
  take(
    cluster: ClusterTag,
    machines: readonly Machine[],
    label: string,
    signal: AbortSignal,
  ): AsyncIterable<Outcome<Snapshot>>;
  /** All of the cluster. */
  list(cluster: ClusterTag, signal: AbortSignal): Promise<Snapshot[]>;
  /** Outcomes named as the snapshots are; one that is gone is ok. */
  remove(cluster: ClusterTag, snapshots: readonly Snapshot[], signal: AbortSignal): Promise<Outcome[]>;
}

/** Stands for all regions of a driver that accepts any region name. */
export const EVERY_REGION = '*';

export const isInRegion = ({ regions }: Pick<Snapshot, 'regions'>, region: string): boolean =>
  regions.includes(region) || regions.includes(EVERY_REGION);

/** A snapshot is given this long, milliseconds. */
export const SNAPSHOT_MS = 3_600_000;

/** Milliseconds between two looks: small disks are copied in seconds, large ones in half an hour. */
export function snapshotPollMs(poll: number): number {
  return Math.min(10_000, Math.round(500 * 1.5 ** poll));
}

export const snapshotName = (machine: string, label: string): string => `${machine}@${label}`;

/** What the cloud calls it; letters that every cloud takes. */
export const nameOnCloud = (cluster: ClusterTag, machine: string, label: string): string =>
  `belt/${cluster.clusterId.slice(0, 12)}/${machine}/${label}`;

/** Machine and label of a snapshot of the cluster; null for anything else. */
export function readNameOnCloud(cluster: ClusterTag, text: string): { machine: string; label: string } | null {
  const [belt, clusterId, machine, label, ...more] = text.split('/');
  return belt === 'belt' &&
    clusterId === cluster.clusterId.slice(0, 12) &&
    machine !== undefined &&
    label !== undefined &&
    more.length === 0
    ? { machine, label }
    : null;
}

/** How a cloud takes snapshots whose names it takes once, so that asking again makes nothing twice. */
export interface Taking {
  /** The cloud's own name, for messages. */
  readonly cloud: string;
  /** Calls under way at once. */
  readonly limit: number;
  readonly pace: Pace;
  /** The cluster's snapshots where these machines are; `down`: regions that do not answer. */
  readonly list: (machines: readonly Machine[]) => Promise<{
    readonly found: readonly Snapshot[];
    readonly down?: ReadonlyMap<string, unknown>;
    /** By machine: why the cloud has failed to take a snapshot after it accepted the request. */
    readonly failures?: ReadonlyMap<string, BeltError>;
  }>;
  /** `there`: the cloud has it already, though the list did not show it. Throws `BeltError`. */
  readonly ask: (machine: Machine) => Promise<'asked' | 'there'>;
}

/** {@link Snapshots.take} by one list, a call for each that is missing, and lists until all are ready. */
export async function* takeSnapshots(
  machines: readonly Machine[],
  label: string,
  taking: Taking,
  signal: AbortSignal,
): AsyncIterable<Outcome<Snapshot>> {
  const { limit, list, ask } = taking;
  const waiting = new Map(machines.map((machine) => [snapshotName(machine.name, label), machine]));
  const there = new Set((await list(machines)).found.map(({ name }) => name));
  const run = async ([name, machine]: [string, Machine]): Promise<Outcome<Snapshot>[]> => {
    try {
      if ((await ask(machine)) === 'there') there.add(name);
      return [];
    } catch (error) {
      const failure = failed(machine.name, failureIn(error));
      waiting.delete(name);
      return [failure];
    }
  };
  yield* fanOut(
    [...waiting].filter(([name]) => !there.has(name)),
    limit,
    run,
  );
  yield* arrivals(waiting, there, taking, signal);
}

/** Lists until all of `waiting`, by name, are ready or failed. `there`: names of those that this run did not make. */
async function* arrivals(
  waiting: Map<string, Machine>,
  there: ReadonlySet<string>,
  { cloud, pace, list }: Taking,
  signal: AbortSignal,
): AsyncIterable<Outcome<Snapshot>> {
  const start = pace.now();
  const isGivenUp = endings(pace);
  for (let poll = 0; waiting.size > 0; poll += 1) {
    const { found, down, failures } = await list([...waiting.values()]);
    const listed = new Set(found.map(({ name }) => name));
    for (const [name, machine] of waiting) {
      const cause = failures?.get(machine.name);
      if (cause === undefined) continue;
      waiting.delete(name);
      yield failed(machine.name, notCreated(cloud, machine.name, name, cause));
    }
    for (const [name, machine] of waiting) {
      if (!isGivenUp(name, listed.has(name) || down?.has(machine.region) === true)) continue;
      waiting.delete(name);
      yield failed(machine.name, givenUp(cloud, machine.name));
    }
    for (const snapshot of found) {
      const machine = waiting.get(snapshot.name);
      if (machine === undefined || snapshot.status === 'new') continue;
      waiting.delete(snapshot.name);
      yield taken(cloud, machine.name, snapshot, there.has(snapshot.name));
    }
    if (waiting.size === 0) return;
    if (pace.now() - start > SNAPSHOT_MS) {
      for (const { name } of waiting.values()) yield failed(name, notReady(name));
      return;
    }
    await pace.sleep(snapshotPollMs(poll), signal);
  }
}

function taken(cloud: string, machine: string, snapshot: Snapshot, wasThere: boolean): Outcome<Snapshot> {
  const { name, status } = snapshot;
  if (status === 'ready')
    return { name: machine, ok: true, value: snapshot, note: wasThere ? `${name} already exists` : undefined };
  return { name: machine, ok: false, error: notCreated(cloud, machine, name) };
}

function notCreated(cloud: string, machine: string, name: string, cause?: BeltError): BeltError {
  const hint = { commands: [cmd`belt snapshot rm ${name}`], text: 'Remove the snapshot, then create it again.' };
  const why = cause === undefined ? '' : `: ${cause.message}`;
  return new BeltError('driver', `${cloud} failed to create the snapshot${why}`, { machine, hint });
}

/** A cloud may take a snapshot that fails off its list, without a word. */
const givenUp = (cloud: string, machine: string): BeltError =>
  new BeltError('driver', `${cloud} aborted the snapshot. See the cloud console for the reason.`, {
    machine,
    hint: { rerun: true },
  });

const notReady = (machine: string): BeltError =>
  new BeltError('timeout', `Timed out after ${SNAPSHOT_MS / 60_000}m waiting for the snapshot`, {
    machine,
    hint: cmd`belt snapshot ls`,
  });
