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
const DELETE_TIMEOUT_MS = 300_000;

/** A volume snapshot that a server image references instead of holding data. */
const BackingSnapshot = v.object({
  snapshot_id: Id,
  boot_index: v.nullish(v.number(), null),
  /** The size in GB. */
  volume_size: v.nullish(v.number(), null),
  /** Whether the volume was set to be deleted with its server. */
  delete_on_termination: v.nullish(v.boolean(), false),
});
export type BackingSnapshot = v.InferOutput<typeof BackingSnapshot>;

/** Returns the snapshots that back an image. Empty if the image holds its own data. */
export function backingSnapshotsOf({ block_device_mapping: text }: Image): BackingSnapshot[] {
  if (text === null) return [];
  try {
    const disks = JSON.parse(text) as unknown;
    return (Array.isArray(disks) ? disks : []).flatMap((disk) => {
      const read = v.safeParse(BackingSnapshot, disk);
      return read.success ? [read.output] : [];
    });
  } catch {
    return [];
  }
}

const Volume = v.object({ id: Id, status: v.string() });
const VolumeSnapshot = v.object({ ...Volume.entries, volume_id: Id });

/** Removes snapshots. A volume that outlived its server is removed with its last snapshot. */
export async function removeVolumeSnapshots(
  region: OpenStackRegion,
  snapshots: readonly BackingSnapshot[],
  signal: AbortSignal,
): Promise<void> {
  for (const { snapshot_id: id, delete_on_termination: deleteOnTermination } of snapshots) {
    const snapshot = await getResource(region, 'snapshot', id, VolumeSnapshot, signal);
    if (snapshot === undefined) continue;
    const { volume_id } = snapshot;
    const volume = await getResource(region, 'volume', volume_id, Volume, signal);
    const isOrphaned = deleteOnTermination && volume?.status === 'available';
    const all = isOrphaned ? await region.all('cinder', '/snapshots', VolumeSnapshot, signal, { volume_id }) : [];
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
  query: string,
  signal: AbortSignal,
): Promise<void> {
  const { pace } = region.ports;
  await region.remove('cinder', `/${kind}s/${id}${query}`, signal);
  const remaining = await pollUntil(
    () => getResource(region, kind, id, Volume, signal),
    (seen) => seen?.status !== 'deleting',
    { forMs: DELETE_TIMEOUT_MS, pace },
    signal,
  );
  if (remaining === undefined) return;
  const hint = cmd`openstack volume ${kind === 'volume' ? [] : ['snapshot']} show ${id}`;
  throw remaining.status === 'deleting'
    ? new BeltError(
        'timeout',
        `Timed out after ${DELETE_TIMEOUT_MS / 60_000}m waiting for Cinder to delete ${kind} ${id}`,
        {
          hint,
        },
      )
    : new BeltError('driver', `Cinder left ${kind} ${id} in state ${remaining.status}`, { hint });
}
