/** Cinder volumes that a client creates. Names are not unique, and a volume shows no server while it is attaching. */
import { randomUUID } from 'node:crypto';

import { OpenStackApiError } from './api-error.ts';
import { linksOf, Pager } from './pages.ts';
import type { CloudSettings, FakeRegion, FakeServer } from './region.ts';

const CHANGE_MS = 2_500;
const invalid = (message: string) => new OpenStackApiError(400, 'badRequest', `Invalid volume: ${message}`);

export class DataVolumes {
  readonly all = new Map();
  /** With a single zone, servers of every zone can attach a volume. */
  zones = ['az1', 'az2', 'az3'];
  /** Why the back end fails each creation and extension that the API has accepted. */
  backEndFault: string | null = null;
  readonly #messages = [];
  readonly #region: FakeRegion;
  readonly #pager = new Pager();
  readonly #changes = new Set<{ atMs: number; apply: () => unknown }>();

  constructor(region: FakeRegion) {
    this.#region = region;
  }

  /** Undefined for a request about boot volumes or snapshots. */
  handle({ method, query, headers }, [kind, id]: readonly string[], body, settings: CloudSettings) {
    this.#advance();
    if (kind === 'os-availability-zone')
      return { status: 200, body: { availabilityZoneInfo: this.zones.map((zoneName) => ({ zoneName })) } };
    if (kind === 'messages' && headers['openstack-api-version'] === 'volume 3.5') {
      const messages = this.#messages.filter(({ resource_uuid }) => resource_uuid === query.get('resource_uuid'));
      return { status: 200, body: { messages } };
    }
    if (kind !== 'volumes' || this.#region.cinder.volumes.has(id)) return undefined;
    if (id === undefined) return this.#create(body.volume, settings.volumes);
    if (id === 'detail') {
      const { page, next } = this.#pager.page([...this.all.values()], query, settings.pageSize, 'newest first');
      return { status: 200, body: { volumes: page, ...linksOf('volumes', next) } };
    }

    const volume = this.#find(id);
    const { status } = volume;
    if (method === 'GET') return { status: 200, body: { volume } };
    const isOnline = method === 'POST' && status === 'in-use' && headers['openstack-api-version'] === 'volume 3.42';
    if (method === 'DELETE' && status === 'error') return this.#begin(volume, 'deleting', () => this.all.delete(id));
    if (status !== 'available' && !isOnline) throw invalid('status must be available');
    if (method === 'DELETE') return this.#begin(volume, 'deleting', () => this.all.delete(id));

    const size = body['os-extend'].new_size;
    if (size <= volume.size) throw invalid('the new size must be greater than the current size');
    return this.#begin(volume, 'extending', () =>
      Object.assign(volume, this.#fails(volume) ? { status } : { status, size }),
    );
  }

  attach(server: FakeServer, { volumeId }) {
    const volume = this.#find(volumeId);
    if (volume.status !== 'available') throw invalid('status must be available');
    if (this.zones.length > 1 && volume.availability_zone !== server.zone) throw invalid('not in the same zone');
    if ([...this.all.values()].filter((one) => one.attachments[0]?.server_id === server.id).length >= 20)
      throw new OpenStackApiError(403, 'forbidden', 'The maximum allowed number of disk devices has been exceeded.');

    const attachments = [{ server_id: server.id, device: '/dev/vdb' }];
    this.#begin(volume, 'reserved', () => Object.assign(volume, { status: 'in-use', attachments }));
    return { status: 200, body: { volumeAttachment: { volumeId, device: '/dev/vdb' } } };
  }

  detach(server: FakeServer, id: string) {
    const volume = this.#find(id);
    if (volume.status !== 'in-use' || volume.attachments[0].server_id !== server.id) throw invalid('not attached');
    return this.#begin(volume, 'detaching', () => Object.assign(volume, { status: 'available', attachments: [] }));
  }

  #create({ availability_zone = this.zones[0], ...fields }, quota: number) {
    if (!this.zones.includes(availability_zone)) throw invalid(`availability zone '${availability_zone}' is invalid`);
    if (this.all.size >= quota)
      throw new OpenStackApiError(413, 'overLimit', `Maximum number of volumes allowed exceeded for quota 'volumes'.`);

    const created_at = new Date(this.#region.clock()).toISOString();
    const volume = { ...fields, id: randomUUID(), availability_zone, created_at, attachments: [] };
    this.all.set(volume.id, volume);
    this.#begin(volume, 'creating', () =>
      Object.assign(volume, { status: this.#fails(volume) ? 'error' : 'available' }),
    );
    return { status: 202, body: { volume } };
  }

  #fails({ id }): boolean {
    const created_at = new Date(this.#region.clock()).toISOString();
    if (this.backEndFault !== null)
      this.#messages.push({ resource_uuid: id, user_message: this.backEndFault, created_at });
    return this.backEndFault !== null;
  }

  #find(id: string) {
    this.#advance();
    if (!this.all.has(id)) throw new OpenStackApiError(404, 'itemNotFound', `Volume ${id} could not be found.`);
    return this.all.get(id);
  }

  #begin(volume, status: string, apply: () => unknown) {
    volume.status = status;
    this.#changes.add({ atMs: this.#region.clock() + CHANGE_MS, apply });
    return { status: 202 };
  }

  #advance(): void {
    for (const change of this.#changes)
      if (change.atMs <= this.#region.clock() && this.#changes.delete(change)) change.apply();
    for (const volume of this.all.values())
      if (volume.attachments.some(({ server_id }) => !this.#region.servers.has(server_id)))
        Object.assign(volume, { status: 'available', attachments: [] });
  }
}
