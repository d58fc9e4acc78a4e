/** Snapshots of a cluster over all its drivers, and snapshots as images of new machines. */
import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { OrderedMachine } from '../../machines/machine.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { isInRegion, type Snapshot, snapshotName } from '../../provision/snapshots.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { corrected } from '../../workspace/hints/command-line.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';

const CLOUDS_AT_ONCE = 8;

/** The drivers of the cluster that have snapshots. Throws `failed` where none of them has. */
async function driversWithSnapshots(ctx: WorkspaceView, cluster: ClusterView): Promise<string[]> {
  const names = [...new Set([...driversInPlay(cluster.state), (await ctx.settings()).driver])];
  const able = names.filter((name) => DRIVERS[name]?.snapshots !== undefined);
  if (able.length === 0) throw noSnapshots(names.join(', '));
  return able;
}

export function noSnapshots(driver: string): BeltError {
  const able = Object.entries(DRIVERS).flatMap(([name, { snapshots }]) => (snapshots === undefined ? [] : [name]));
  const clouds = able.join(', ').replace(/, (\w+)$/, ' and $1');
  return new BeltError('failed', `The ${driver} driver does not support snapshots`, {
    hint: {
      commands: [cmd`belt backup create`],
      text: `Snapshots are available on ${clouds}. To save the cluster and its data, take a backup.`,
    },
  });
}

/** The snapshots of all drivers of the cluster; says which do not answer. */
export async function listSnapshots(ctx: WorkspaceView, cluster: ClusterView): Promise<Snapshot[]> {
  return snapshotsOn(ctx, cluster, await driversWithSnapshots(ctx, cluster));
}

/** The snapshots of these drivers; says which do not answer. Throws where none does. */
export async function snapshotsOn(
  ctx: WorkspaceView,
  cluster: ClusterView,
  drivers: Iterable<string>,
): Promise<Snapshot[]> {
  const lists = await runAll(
    [...drivers],
    async (driver) => (await ctx.beside(driver, 'snapshots'))?.list(cluster.tag, ctx.signal) ?? [],
    { limit: CLOUDS_AT_ONCE, signal: ctx.signal, nameOf: (driver) => driver },
  );
  ctx.signal.throwIfAborted();
  const [first, ...rest] = lists.filter((list) => !list.ok);
  if (first !== undefined && !first.ok && rest.length === lists.length - 1) throw first.error;
  for (const list of lists)
    if (!list.ok) ctx.tell('snapshots_unknown', `Failed to list the snapshots on ${list.name}: ${list.error.message}`);
  return lists.flatMap((list) => (list.ok ? list.value : [])).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** `node[1:3]@before` → the names of three snapshots. Throws `usage`, `range`. */
export function snapshotNames(texts: readonly string[]): string[] {
  return texts.flatMap((text) => {
    const [ranges, label, ...more] = text.split('@');
    if (ranges === undefined || label === undefined || more.length > 0)
      throw new BeltError('usage', `Invalid snapshot name '${text}': expected MACHINE@LABEL`, {
        hint: cmd`belt snapshot ls`,
      });
    return expandRanges([ranges]).map((machine) => snapshotName(machine, checkLabel(label)));
  });
}

/** Snapshots as they are typed, a word a label: `node[1:3]@before mg0@golden`. */
export function snapshotRanges(snapshots: readonly Snapshot[]): string {
  return [...Map.groupBy(snapshots, ({ name, machine }) => name.slice(machine.length))]
    .map(([label, group]) => `${compressNames(group.map(({ machine }) => machine))}${label}`)
    .join(' ');
}

/** A label that every cloud takes. Throws `usage`. */
export function checkLabel(label: string): string {
  if (!/^[A-Za-z0-9][A-Za-z0-9.-]{0,62}$/.test(label))
    throw new BeltError('usage', `Invalid snapshot label '${label}'`, {
      hint: 'Use up to 63 letters, digits, dots and hyphens.',
    });
  return label;
}

/**
 * The cloud's own name of the image: that of the snapshot where `image` is one's. Throws `failed` where it cannot be
 * used for the machines.
 */
export async function imageOf(
  ctx: WorkspaceView,
  driver: string,
  image: string | null,
  machines: readonly OrderedMachine[],
): Promise<string | null> {
  if (image === null || !image.includes('@')) return image;
  const cluster = ctx.cluster();
  const snapshots = await ctx.beside(driver, 'snapshots');
  if (snapshots === null) throw noSnapshots(driver);
  const found = (await snapshots.list(cluster.tag, ctx.signal)).filter(({ name }) => name === image);
  const elsewhere = machines
    .map(({ region }) => region)
    .find((region) => !found.some((one) => isInRegion(one, region)));
  const [snapshot] = found;
  if (snapshot === undefined)
    throw new BeltError('failed', `Snapshot ${image} of cluster ${cluster.name} not found on ${driver}`, {
      hint: cmd`belt snapshot ls`,
    });
  if (elsewhere !== undefined || found.length > 1)
    throw new BeltError(
      'failed',
      `Snapshot ${image} is in ${found.flatMap(({ regions }) => regions).join(', ')}, ${elsewhere == null ? 'but a single region is required' : `not in ${elsewhere}`}`,
      { hint: corrected(ctx.choice.typed ?? [], elsewhere ?? '', snapshot.regions[0] ?? '') ?? cmd`belt snapshot ls` },
    );
  if (snapshot.status !== 'ready')
    throw new BeltError(
      'failed',
      `Snapshot ${image} ${snapshot.status === 'new' ? 'is not ready yet' : 'failed and cannot be used'}`,
      {
        hint: cmd`belt snapshot ls`,
      },
    );
  return snapshot.id;
}
