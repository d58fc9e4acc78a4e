/** Fake Cinder: the boot volumes that Nova creates, and snapshots. A volume with snapshots outlives its server. */
import { randomUUID } from 'node:crypto';
import { OpenStackApiError } from './api-error.ts';

interface Volume {
  readonly id: string;
  readonly size: number;
  readonly server: string;
  status: 'in-use' | 'available';
}
interface VolumeSnapshot {
  readonly id: string;
  readonly volume_id: string;
  readonly status: 'available';
}
interface Disk {
  readonly uuid: string;
  readonly source_type: 'image' | 'snapshot';
  readonly volume_size: number;
}
type ApiResponse = { readonly status: number; readonly body?: unknown };

export class FakeCinder {
  readonly volumes = new Map<string, Volume>();
  readonly snapshots = new Map<string, VolumeSnapshot>();
  readonly #images: ReadonlyMap<string, Record<string, unknown>>;

  constructor(images: ReadonlyMap<string, Record<string, unknown>>) {
    this.#images = images;
  }

  /** Creates a server's boot volume. Returns the reason for a failure, or null. `max` is the quota. */
  attach({ id: server, body }: { id: string; body: Record<string, unknown> }, max: number): string | null {
    const [disk] = body['block_device_mapping_v2'] as [Disk];
    const { uuid, source_type: source, volume_size: size } = disk;
    // Real Cinder would create an empty volume from such an image.
    if (source === 'image' && this.#images.get(uuid)?.['block_device_mapping'] !== undefined)
      return `Image ${uuid} has no bytes`;
    if (source === 'snapshot' && !this.snapshots.has(uuid)) return `Snapshot ${uuid} could not be found.`;
    if (this.volumes.size >= max)
      return `Build of instance ${server} aborted: VolumeLimitExceeded: Maximum number of volumes allowed (${max}) exceeded for quota 'volumes'.`;
    const id = randomUUID();
    this.volumes.set(id, { id, size, server, status: 'in-use' });
    return null;
  }

  /** Deletes the volume of a deleted server, as Nova does. Cinder refuses if the volume has snapshots. */
  release(server: string): void {
    const volume = this.#diskOf(server);
    if (volume === undefined) return;
    volume.status = 'available';
    if (this.#snapshotsOf(volume.id).length === 0) this.volumes.delete(volume.id);
  }

  /** Snapshots the boot volume. Returns the image's block device mapping, or undefined if there is no volume. */
  copy(server: string): string | undefined {
    const volume = this.#diskOf(server);
    if (volume === undefined) return undefined;
    const id = randomUUID();
    this.snapshots.set(id, { id, volume_id: volume.id, status: 'available' });
    const bootDevice = { boot_index: 0, volume_size: volume.size, delete_on_termination: true };
    return JSON.stringify([{ source_type: 'snapshot', destination_type: 'volume', snapshot_id: id, ...bootDevice }]);
  }

  handle(method: string, [kind, id = '']: readonly string[], query: URLSearchParams): ApiResponse {
    if (kind === 'snapshots' && id === '')
      return { status: 200, body: { snapshots: this.#snapshotsOf(query.get('volume_id') ?? '') } };
    const found = kind === 'volumes' ? this.volumes.get(id) : this.snapshots.get(id);
    if (found === undefined) throw new OpenStackApiError(404, 'itemNotFound', `${id} could not be found.`);
    if (method === 'GET') return { status: 200, body: { [kind === 'volumes' ? 'volume' : 'snapshot']: found } };
    const dependents = kind === 'volumes' ? this.#snapshotsOf(id) : [];
    if (dependents.length > 0 && query.get('cascade') !== 'true')
      throw new OpenStackApiError(
        400,
        'badRequest',
        `Invalid volume: Volume ${id} must not be migrating, attached, have snapshots`,
      );
    for (const one of dependents) this.snapshots.delete(one.id);
    (kind === 'volumes' ? this.volumes : this.snapshots).delete(id);
    return { status: 202 };
  }

  #diskOf(server: string): Volume | undefined {
    return [...this.volumes.values()].find((volume) => volume.server === server);
  }
  #snapshotsOf(volume: string): VolumeSnapshot[] {
    return [...this.snapshots.values()].filter((snapshot) => snapshot.volume_id === volume);
  }
}
