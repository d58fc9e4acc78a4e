/**
 * Snapshots of droplets. A droplet is locked while one is made, which makes asking again safe: what a died run asked
 * for is waited for and then found by its name.
 */
import { BeltError, failureIn, type Outcome } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import { type Pace, realPace } from '../../src/concurrency/clock.ts';
import { runAll } from '../../src/concurrency/run-all.ts';
import { failed } from '../../src/machines/outcome.ts';
import {
  nameOnCloud,
  readNameOnCloud,
  SNAPSHOT_MS,
  type Snapshot,
  snapshotName,
  snapshotPollMs,
  type Snapshots,
} from '../../src/provision/snapshots.ts';
import type { DropletSnapshot } from './responses.ts';
import { type ApiPorts, DigitalOceanApi } from './api.ts';
import { isNotFound } from './errors.ts';
import type { DigitalOceanOptions } from './options.ts';
import { clusterTag } from './tags.ts';

/** Looks at an unlocked droplet without its snapshot until that counts as none: lists lag. */
const LOOKS = 3;

export function createSnapshots(options: DigitalOceanOptions, ports: ApiPorts = {}): Snapshots {
  let opened: Promise<DigitalOceanApi> | undefined;
  const open = (): Promise<DigitalOceanApi> => (opened ??= DigitalOceanApi.open(options, ports));
  return {
    async *take(cluster, machines, label, signal): AsyncIterable<Outcome<Snapshot>> {
      const { pace = realPace } = ports;
      yield* takeAll(await open(), { cluster, machines, label }, { pace, limit: options.concurrency }, signal);
    },
    list: async (cluster, signal) =>
      (await listOwned((await open()).look(), cluster, signal)).map(({ snapshot }) => snapshot),
    async remove(_cluster, snapshots, signal): Promise<Outcome[]> {
      const api = await open();
      const act = ({ id }: Snapshot): Promise<void> =>
        api.deleteSnapshot(id, signal).catch((error: unknown) => {
          if (!isNotFound(error)) throw error;
        });
      return runAll(snapshots, act, { limit: options.concurrency, signal, nameOf: ({ name }) => name });
    },
  };
}

interface Owned {
  readonly snapshot: Snapshot;
  readonly isTagged: boolean;
}

interface Wish {
  readonly machine: Machine;
  /** This run has asked for it. */
  asked: boolean;
  looks: number;
}

/** What has become of it; null while it is on its way, or not yet asked for. */
function judge(
  wish: Wish,
  droplet: { readonly locked: boolean } | undefined,
  snapshot: Snapshot | undefined,
  over: boolean,
): Outcome<Snapshot> | null {
  const { name } = wish.machine;
  const fail = (code: 'driver' | 'timeout', why: string): Outcome<Snapshot> => ({
    name,
    ok: false,
    error: new BeltError(code, why, { machine: name, hint: { rerun: true } }),
  });
  if (snapshot !== undefined)
    return { name, ok: true, value: snapshot, note: wish.asked ? undefined : `${snapshot.name} already exists` };
  if (droplet === undefined) return fail('driver', `No such droplet: ${wish.machine.id}`);
  if (over) return fail('timeout', `Timed out after ${SNAPSHOT_MS / 60_000}m waiting for the snapshot`);
  if (!wish.asked || droplet.locked) return null;
  wish.looks += 1;
  return wish.looks < LOOKS ? null : fail('driver', 'DigitalOcean did not create the snapshot and gave no reason');
}

/** Asks once. An answer that is lost is no failure: the droplet is locked then, or the snapshot there. */
async function ask(
  api: DigitalOceanApi,
  cluster: ClusterTag,
  wish: Wish,
  label: string,
  signal: AbortSignal,
): Promise<Outcome<Snapshot>[]> {
  const { name, id } = wish.machine;
  try {
    wish.asked = (await api.snapshot(id, nameOnCloud(cluster, name, label), signal)) === 'asked';
    return [];
  } catch (thrown) {
    const error = failureIn(thrown);
    return error.retryable ? [] : [failed(name, error)];
  }
}

function snapshotOf(one: DropletSnapshot, { machine, label }: { machine: string; label: string }): Snapshot {
  return {
    name: snapshotName(machine, label),
    driver: 'digitalocean',
    id: one.id,
    machine,
    regions: one.regions,
    status: 'ready',
    sizeGb: one.size_gigabytes,
    createdAt: one.created_at,
  };
}

async function listOwned(api: DigitalOceanApi, cluster: ClusterTag, signal: AbortSignal): Promise<Owned[]> {
  return (await api.snapshots(signal)).flatMap((one) => {
    const read = readNameOnCloud(cluster, one.name);
    if (read === null) return [];
    const isTagged = one.tags?.includes(clusterTag(cluster.clusterId)) === true;
    return [{ snapshot: snapshotOf(one, read), isTagged }];
  });
}

interface Wanted {
  readonly cluster: ClusterTag;
  readonly machines: readonly Machine[];
  readonly label: string;
}

/** Asks for snapshots when the machines' turn comes, and looks until each is there, has failed or takes too long. */
async function* takeAll(
  api: DigitalOceanApi,
  { cluster, machines, label }: Wanted,
  { pace, limit }: { readonly pace: Pace; readonly limit: number },
  signal: AbortSignal,
): AsyncIterable<Outcome<Snapshot>> {
  const tag = clusterTag(cluster.clusterId);
  const start = pace.now();
  let waiting = machines.map((machine): Wish => ({ machine, asked: false, looks: 0 }));
  for (let poll = 0; ; poll += 1) {
    const droplets = new Map((await api.dropletsByTag(tag, signal)).map((droplet) => [String(droplet.id), droplet]));
    const there = new Map((await ownedAndTagged(api, cluster, signal)).map((snapshot) => [snapshot.name, snapshot]));
    const over = pace.now() - start > SNAPSHOT_MS;
    const judged = waiting.map((wish) => {
      const snapshot = there.get(snapshotName(wish.machine.name, label));
      return { wish, outcome: judge(wish, droplets.get(wish.machine.id), snapshot, over) };
    });
    for (const { outcome } of judged) if (outcome !== null) yield outcome;
    waiting = judged.flatMap(({ wish, outcome }) => (outcome === null ? [wish] : []));
    const due = waiting.filter((wish) => !wish.asked && droplets.get(wish.machine.id)?.locked === false);
    for await (const failure of fanOut(due, limit, (wish) => ask(api, cluster, wish, label, signal))) {
      waiting = waiting.filter(({ machine }) => machine.name !== failure.name);
      yield failure;
    }
    if (waiting.length === 0) return;
    await pace.sleep(snapshotPollMs(poll), signal);
  }
}

/** The cluster's snapshots. New ones have no tag yet, and get it. */
async function ownedAndTagged(api: DigitalOceanApi, cluster: ClusterTag, signal: AbortSignal): Promise<Snapshot[]> {
  const owned = await listOwned(api, cluster, signal);
  const untagged = owned.flatMap(({ snapshot, isTagged }) => (isTagged ? [] : [snapshot.id]));
  if (untagged.length > 0) await api.tagImages(clusterTag(cluster.clusterId), untagged, signal);
  return owned.map(({ snapshot }) => snapshot);
}
