/**
 * Cinder boot volumes. Nova creates and deletes them with their servers, but a volume with a snapshot remains, and the
 * snapshot outlives its image. Both are billed and have no ownership marker. They can only be found through the image,
 * so the image is deleted last.
 */
import * as v from 'valibot';
import { pollUntil } from '../../src/concurrency/poll.ts';
import { BeltError, cmd } from '../../src/errors.ts';
import { Id, type Image } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { hasStatus } from './errors.ts';

/** The timeout for deleting a volume or snapshot. */
const GONE_MS = 300_000;

/** A volume snapshot that a server image references instead of holding data. */
const Copy = v.object({
  snapshot_id: Id,
  boot_index: v.nullish(v.number(), null),
  /** The size in GB. */
  volume_size: v.nullish(v.number(), null),
  /** Whether the volume was set to be deleted with its server. */
  delete_on_termination: v.nullish(v.boolean(), false),
});
export type Copy = v.InferOutput<typeof Copy>;

/** Returns the snapshots that back an image. Empty if the image holds its own data. */
export function copiesOf({ block_device_mapping: text }: Image): Copy[] {
  if (text === null) return [];
  try {
    const disks = JSON.parse(text) as unknown;
    return (Array.isArray(disks) ? disks : []).flatMap((disk) => {
      const read = v.safeParse(Copy, disk);
      return read.success ? [read.output] : [];
    });
  } catch {
    return [];
  }
}

const Volume = v.object({ id: Id, status: v.string() });
const VolumeSnapshot = v.object({ ...Volume.entries, volume_id: Id });

/** Removes snapshots. A volume that outlived its server is removed with its last snapshot. */
export async function removeCopies(
  region: OpenStackRegion,
  copies: readonly Copy[],
  signal: AbortSignal,
): Promise<void> {
  for (const { snapshot_id: id, delete_on_termination: deleteOnTermination } of copies) {
    const copy = await getResource(region, 'snapshot', id, VolumeSnapshot, signal);
    if (copy === undefined) continue;
    const { volume_id } = copy;
    const volume = await getResource(region, 'volume', volume_id, Volume, signal);
    const isLeft = deleteOnTermination && volume?.status === 'available';
    const all = isLeft ? await region.all('cinder', '/snapshots', VolumeSnapshot, signal, { volume_id }) : [];
    // Use one call, so that a crash leaves both or neither.
    if (all.length === 1) await removeAndWait(region, 'volume', volume_id, '?cascade=true', signal);
    else await removeAndWait(region, 'snapshot', id, '', signal);
  }
}

type Kind = 'snapshot' | 'volume';

async function getResource<S extends v.GenericSchema>(
  region: OpenStackRegion,
  kind: Kind,
  id: string,
  schema: S,
  signal: AbortSignal,
): Promise<v.InferOutput<S> | undefined> {
  try {
    const read = await region.read('cinder', `/${kind}s/${id}`, v.object({ [kind]: schema }), signal);
    return read[kind] as v.InferOutput<S>;
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
}

/** Waits for the deletion. Throws `driver` if Cinder fails, or `timeout`. */
async function removeAndWait(
  region: OpenStackRegion,
  kind: Kind,
  id: string,
  how: string,
  signal: AbortSignal,
): Promise<void> {
  const { pace } = region.ports;
  await region.remove('cinder', `/${kind}s/${id}${how}`, signal);
  const left = await pollUntil(
    () => getResource(region, kind, id, Volume, signal),
    (seen) => seen?.status !== 'deleting',
    { forMs: GONE_MS, pace },
    signal,
  );
  if (left === undefined) return;
  const hint = cmd`openstack volume ${kind === 'volume' ? [] : ['snapshot']} show ${id}`;
  throw left.status === 'deleting'
    ? new BeltError('timeout', `Timed out after ${GONE_MS / 60_000}m waiting for Cinder to delete ${kind} ${id}`, {
        hint,
      })
    : new BeltError('driver', `Cinder left ${kind} ${id} in state ${left.status}`, { hint });
}
