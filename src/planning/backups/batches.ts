/**
 * Decides which data a backup saves at the same time. Pure.
 *
 * Saving a small volume is mostly waiting for round trips, so several share that wait. Anything larger has its node to
 * itself, because restic's memory grows with the data, and a shared link would lengthen the containers' pause.
 */
import { itemOn, type VolumeView } from '../volumes/locate.ts';
import type { DataSet } from './coverage.ts';

/** Data of one node that is saved at the same time. */
export interface Batch {
  readonly node: string;
  /** Each set, and how many restic processes it may run at once. */
  readonly shares: readonly { readonly set: DataSet; readonly slots: number }[];
}

const SMALL_BYTES = 256 * 1024 * 1024;
/** A 512 MB node runs one restic process. A larger node gives the backup no larger share of its memory. */
const NODE_BYTES_PER_SLOT = 450 * 1024 * 1024;
/** Each slot takes up to two SSH sessions, and sshd allows ten by default. */
const SLOTS_MAX = 4;

export const batchOfOne = (set: DataSet): Batch => ({ node: set.node, shares: [{ set, slots: 1 }] });

/** A bind mount does not count. Through a link, it can share files and containers with another set. */
export function isSmall({ host, volumes }: DataSet): boolean {
  let total = 0;
  for (const name of volumes) {
    const item = itemOn(host, name);
    if (item === undefined || item.kind === 'bind' || item.bytes === null) return false;
    total += item.bytes;
  }
  return total <= SMALL_BYTES;
}

function slotsOf({ host }: DataSet, { workload }: Pick<VolumeView, 'workload'>): number {
  const memory = workload.nodes.find(({ id }) => id === host.dockerId)?.resources.memory ?? 0;
  return Math.min(SLOTS_MAX, Math.max(1, Math.floor(memory / NODE_BYTES_PER_SLOT)));
}

/** Groups small sets into batches that their node has the memory for. */
export function batchesOf(sets: readonly DataSet[], view: Pick<VolumeView, 'workload'>): Batch[] {
  const batches: { node: string; shares: Batch['shares'][number][]; free: number }[] = [];
  for (const set of sets) {
    const total = slotsOf(set, view);
    const slots = Math.min(total, set.volumes.length);
    let batch = batches.find(({ node, free }) => node === set.node && free >= slots);
    if (batch === undefined) {
      batch = { node: set.node, shares: [], free: total };
      batches.push(batch);
    }
    batch.shares.push({ set, slots });
    batch.free -= slots;
  }
  return batches.map(({ node, shares }) => ({ node, shares }));
}
