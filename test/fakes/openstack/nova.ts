/** Nova: servers with their states, flavors, key pairs, server groups. */
import { createHash, randomUUID } from 'node:crypto';
import { linksOf, Pager } from './pages.ts';
import { OpenStackApiError } from './api-error.ts';
import { type CloudSettings, FLAVORS, type FakeRegion, type FakeServer, type Resource, ZONES } from './region.ts';

type Body = Record<string, unknown>;
type ApiResponse = { readonly status: number; readonly body?: unknown };

export interface NovaTimes {
  /** The time until a server is scheduled and until it is active, in ms. */
  readonly scheduleMs: number;
  readonly bootMs: number;
}

/** The relevant keys of Nova's schema for creating a server (2.79). */
const SERVER_KEYS = new Set(
  'name flavorRef imageRef networks key_name user_data availability_zone security_groups metadata tags description config_drive block_device_mapping_v2 min_count max_count'.split(
    ' ',
  ),
);

export class FakeNova {
  readonly #region: FakeRegion;
  readonly #settings: CloudSettings;
  readonly #times: NovaTimes;
  readonly #pager = new Pager();
  readonly #all: () => readonly FakeServer[];

  constructor(region: FakeRegion, settings: CloudSettings, times: NovaTimes, all: () => readonly FakeServer[]) {
    this.#region = region;
    this.#settings = settings;
    this.#times = times;
    this.#all = all;
  }

  handle(method: string, path: readonly string[], query: URLSearchParams, body: Body): ApiResponse {
    this.#region.advance();
    const [kind = '', id = '', sub] = path;
    if (kind === 'flavors') return this.#flavors(query);
    if (kind === 'limits') return { status: 200, body: { limits: { rate: [], absolute: this.#limits() } } };
    if (kind === 'os-keypairs') return this.#keyPairs(method, id, body);
    if (kind === 'os-server-groups') return this.#groups(method, id, body);
    if (kind !== 'servers') throw new OpenStackApiError(404, 'itemNotFound', `no ${kind}`);
    if (method === 'POST' && id === '') return this.#create(body);
    if (method === 'GET' && id === 'detail') return this.#list(query);
    const server = this.#region.servers.get(id);
    if (server === undefined) throw new OpenStackApiError(404, 'itemNotFound', `Instance ${id} could not be found.`);
    if (sub === 'os-volume_attachments' && method === 'DELETE') return this.#region.dataVolumes.detach(server, path[3]);
    if (sub === 'os-volume_attachments')
      return this.#region.dataVolumes.attach(server, body['volumeAttachment'] as never);
    if (method === 'GET' && sub === 'tags') return { status: 200, body: { tags: server.tags } };
    if (method === 'DELETE' && sub === 'tags') {
      const at = server.tags.indexOf(decodeURIComponent(path[3] ?? ''));
      if (at < 0) throw new OpenStackApiError(404, 'itemNotFound', `Server ${id} has no tag '${path[3]}'`);
      server.tags.splice(at, 1);
      return { status: 204 };
    }
    if (method === 'DELETE') return this.#delete(server);
    // belt only repeats a tag that the server has.
    if (method === 'PUT' && sub === 'tags') return { status: 204 };
    if (method === 'POST' && sub === 'metadata')
      return { status: 200, body: { metadata: Object.assign(server.metadata, body['metadata']) } };
    if (method === 'POST' && sub === 'action') return this.#runAction(server, body);
    return { status: 200, body: { server: this.#render(server) } };
  }

  #limits() {
    const servers = this.#all();
    return {
      maxTotalInstances: this.#settings.instances,
      totalInstancesUsed: servers.length,
      maxTotalCores: this.#settings.cores,
      totalCoresUsed: servers.reduce((sum, { flavor }) => sum + flavor.vcpus, 0),
    };
  }

  #create(body: Body): ApiResponse {
    const requested = body['server'] as Body;
    const unknownKey = Object.keys(requested).find((key) => !SERVER_KEYS.has(key));
    if (unknownKey !== undefined)
      throw badRequest(`Additional properties are not allowed ('${unknownKey}' was unexpected)`);
    const flavor = this.#settings.flavors.find(({ id }) => id === requested['flavorRef']);
    if (flavor === undefined) throw badRequest(`Flavor ${String(requested['flavorRef'])} could not be found.`);
    if (flavor.disk === 0 && requested['imageRef'] !== undefined)
      throw new OpenStackApiError(
        403,
        'forbidden',
        'Only volume-backed servers are allowed for flavors with zero disk.',
      );
    const tags = (requested['tags'] ?? []) as string[];
    if (tags.some((tag) => tag.length > 60 || /[,/]/.test(tag)))
      throw badRequest('Invalid input for field/attribute tags');
    const zone = requested['availability_zone'] as string | undefined;
    if (zone !== undefined && !ZONES.includes(zone))
      throw badRequest('The requested availability zone is not available');
    const used = this.#all().length;
    if (used >= this.#settings.instances)
      throw new OpenStackApiError(
        403,
        'forbidden',
        `Quota exceeded for instances: Requested 1, but already used ${used} of ${this.#settings.instances} instances`,
      );
    const { maxTotalCores: max, totalCoresUsed: cores } = this.#limits();
    if (max >= 0 && cores + flavor.vcpus > max)
      throw new OpenStackApiError(
        403,
        'forbidden',
        `Quota exceeded for cores: Requested ${flavor.vcpus}, but already used ${cores} of ${max} cores`,
      );
    const [{ port: portId }] = requested['networks'] as [{ port: string }];
    const port = this.#region.get('ports', portId);
    if (port === undefined) throw badRequest(`Port ${portId} could not be found.`);
    if (port['device_id'] !== '')
      throw new OpenStackApiError(409, 'conflictingRequest', `Port ${portId} is still in use.`);
    const server = this.#new(requested, flavor.id, port, zone, body['os:scheduler_hints']);
    return { status: 202, body: { server: { id: server.id, adminPass: 'secret', links: [] } } };
  }

  #new(requested: Body, flavorId: string, port: Resource, zone: string | undefined, hints: unknown): FakeServer {
    const now = this.#region.clock() + this.#settings.validationMs;
    const server: FakeServer = {
      id: randomUUID(),
      body: requested,
      name: String(requested['name']),
      tags: (requested['tags'] ?? []) as string[],
      metadata: (requested['metadata'] ?? {}) as Record<string, string>,
      createdMs: now,
      listedMs: now,
      hints,
      zone: zone ?? (ZONES[this.#region.servers.size % ZONES.length] as string),
      flavor: FLAVORS.find(({ id }) => id === flavorId) as FakeServer['flavor'],
      status: 'BUILD',
      task: 'scheduling',
      isLocked: false,
      isUnscheduled: false,
      fault: undefined,
      next: undefined,
    };
    const fail = (message: string): void => {
      server.status = 'ERROR';
      server.task = null;
      server.isUnscheduled = true;
      // Nova records the fault after the state change.
      const setFault = (): void => void (server.fault = { code: 500, message });
      server.next = { atMs: this.#region.clock() + this.#times.scheduleMs, apply: setFault };
    };
    const schedule = (): void => {
      const placed = this.#all().filter((one) => one.status !== 'ERROR' && one.task !== 'scheduling').length;
      if (placed >= this.#settings.capacity) {
        fail('No valid host was found. There are not enough hosts available.');
        return;
      }
      if (port['device_id'] !== '') {
        fail(`Port ${port.id} is still in use.`);
        return;
      }
      if (this.#region.get('ports', port.id) === undefined) {
        fail(`Port ${port.id} could not be found.`);
        return;
      }
      Object.assign(port, { device_id: server.id, device_owner: `compute:${server.zone}` });
      if (requested['block_device_mapping_v2'] === undefined) {
        spawn();
        return;
      }
      server.task = 'block_device_mapping';
      server.next = { atMs: this.#region.clock() + this.#times.scheduleMs, apply: attach };
    };
    const spawn = (): void => {
      server.task = 'spawning';
      server.next = { atMs: now + this.#times.bootMs, apply: settle('ACTIVE') };
    };
    const attach = (): void => {
      const reason = this.#region.cinder.attach(server, this.#settings.volumes);
      if (reason === null) {
        spawn();
        return;
      }
      Object.assign(server, { status: 'ERROR', task: null, fault: { code: 500, message: reason } });
      Object.assign(port, { device_id: '', device_owner: '' });
    };
    server.next = { atMs: now + this.#times.scheduleMs, apply: schedule };
    this.#region.servers.set(server.id, server);
    return server;
  }

  #list(query: URLSearchParams): ApiResponse {
    const wanted = (query.get('tags') ?? '').split(',').filter((tag) => tag !== '');
    const excluded = (query.get('not-tags-any') ?? '').split(',');
    const now = this.#region.clock();
    // Nova escapes regex alternation for MySQL compatibility.
    const name = new RegExp((query.get('name') ?? '').replaceAll('|', '\\|'));
    const all = [...this.#region.servers.values()]
      .filter(({ listedMs, tags }) => listedMs <= now && !tags.some((tag) => excluded.includes(tag)))
      .filter((server) => name.test(server.name) && wanted.every((tag) => server.tags.includes(tag)));
    const { page, next } = this.#pager.page(all, query, this.#settings.pageSize, 'newest first');
    return { status: 200, body: { servers: page.map((server) => this.#listed(server)), ...linksOf('servers', next) } };
  }

  #flavors(query: URLSearchParams): ApiResponse {
    const { page, next } = this.#pager.page(this.#settings.flavors, query, this.#settings.pageSize);
    return { status: 200, body: { flavors: page, ...linksOf('flavors', next) } };
  }

  /** Lists omit the fault of unscheduled servers, which Nova stores in a separate cell. */
  #listed(server: FakeServer): object {
    const { fault, ...rest } = this.#render(server);
    return fault === undefined || server.isUnscheduled ? rest : { ...rest, fault };
  }

  #render(server: FakeServer): Readonly<Record<string, unknown>> {
    const { id, name, status, task, tags, metadata, flavor, fault, zone } = server;
    const addresses: Record<string, object[]> = {};
    // Nova's address cache lags behind the server's state.
    const isCached = this.#region.clock() >= server.createdMs + this.#times.bootMs * 1.2;
    for (const port of status === 'BUILD' || !isCached ? [] : this.#region.portsOf(id)) {
      const network = String(this.#region.get('networks', port['network_id'])?.['name']);
      const floating = [...this.#region.of('floatingips').values()].filter((one) => one['port_id'] === port.id);
      const own = (port['fixed_ips'] as { ip_address: string }[]).map(({ ip_address }) => ['fixed', ip_address]);
      const all = [...own, ...floating.map((one) => ['floating', one['floating_ip_address']])];
      addresses[network] = all.map(([type, addr]) => ({ version: 4, addr, 'OS-EXT-IPS:type': type }));
    }
    return {
      id,
      name,
      status,
      tags,
      metadata,
      addresses,
      'OS-EXT-STS:task_state': task,
      'OS-EXT-AZ:availability_zone': task === 'scheduling' ? '' : zone,
      flavor: { original_name: flavor.name, ram: flavor.ram, vcpus: flavor.vcpus, disk: flavor.disk },
      image: server.body['imageRef'] === undefined ? '' : { id: server.body['imageRef'] },
      created: `${new Date(server.createdMs).toISOString().slice(0, 19)}Z`,
      ...(fault === undefined ? {} : { fault }),
    };
  }

  #delete(server: FakeServer): ApiResponse {
    if (server.isLocked) throw new OpenStackApiError(409, 'conflictingRequest', `Instance ${server.id} is locked`);
    // An unscheduled server is deleted immediately.
    if (server.status === 'ERROR') this.#region.remove(server);
    server.task = 'deleting';
    server.next = { atMs: this.#region.clock() + 400, apply: () => this.#region.remove(server) };
    return { status: 204 };
  }

  #runAction(server: FakeServer, body: Body): ApiResponse {
    const [action = ''] = Object.keys(body);
    const begin = (task: string, ms: number, apply: (server: FakeServer) => void): ApiResponse => {
      server.task = task;
      const fail = (): void => void (server.task = null);
      server.next = { atMs: this.#region.clock() + ms, apply: this.#settings.failing.has(action) ? fail : apply };
      return { status: 202 };
    };
    const refuse = (state: string): never => {
      throw new OpenStackApiError(
        409,
        'conflictingRequest',
        `Cannot '${action}' instance ${server.id} while it is in ${state}`,
      );
    };
    if (server.task !== null) refuse(`task_state ${server.task}`);
    const requireState = (...states: readonly string[]): void => {
      if (!states.includes(server.status)) refuse(`vm_state ${server.status.toLowerCase()}`);
    };
    if (action === 'os-stop') {
      requireState('ACTIVE', 'ERROR');
      return begin('powering-off', this.#settings.ignoresShutdown ? 62_000 : 500, settle('SHUTOFF'));
    }
    const requiredStates = {
      'os-start': 'SHUTOFF',
      unpause: 'PAUSED',
      resume: 'SUSPENDED',
      unshelve: 'SHELVED_OFFLOADED',
    }[action];
    if (requiredStates !== undefined)
      return (requireState(requiredStates), begin('powering-on', 300, settle('ACTIVE')));
    if (action === 'reboot') return (requireState('ACTIVE'), begin('rebooting', 300, settle('ACTIVE')));
    if (action === 'pause') return (requireState('ACTIVE'), begin('pausing', 100, settle('PAUSED')));
    if (action === 'confirmResize') {
      requireState('VERIFY_RESIZE');
      server.status = 'ACTIVE';
      return { status: 204 };
    }
    if (action === 'resize') {
      requireState('ACTIVE', 'SHUTOFF');
      const flavor = FLAVORS.find(({ id }) => id === (body['resize'] as Body)['flavorRef']);
      if (flavor === undefined || flavor.id === server.flavor.id)
        throw badRequest('When resizing, instances must change flavor!');
      if (this.#settings.isResizeRefused) return begin('resize_prep', 500, () => (server.task = null));
      return begin('resize_prep', 500, () => {
        Object.assign(server, { flavor, status: 'VERIFY_RESIZE', task: null });
      });
    }
    if (action === 'createImage') return this.#snapshot(server, body['createImage'] as Body);
    throw badRequest(`There is no such action: ${action}`);
  }

  #snapshot(server: FakeServer, { name, metadata }: Body): ApiResponse {
    const image = {
      id: randomUUID(),
      name,
      status: 'queued',
      created_at: new Date(this.#region.clock()).toISOString(),
    };
    this.#region.images.set(image.id, { ...image, ...(metadata as Body), min_disk: 0, size: null });
    const block_device_mapping = this.#region.cinder.copy(server.id);
    if (block_device_mapping !== undefined) {
      Object.assign(this.#region.images.get(image.id) ?? {}, { status: 'active', size: 0, block_device_mapping });
      return { status: 202, body: { image_id: image.id } };
    }
    server.task = 'image_uploading';
    server.next = {
      atMs: this.#region.clock() + this.#settings.uploadMs,
      apply: () => {
        server.task = null;
        Object.assign(this.#region.images.get(image.id) ?? {}, { status: 'active', size: 2 ** 30 });
      },
    };
    return { status: 202, body: { image_id: image.id } };
  }

  #keyPairs(method: string, name: string, body: Body): ApiResponse {
    const { keyPairs } = this.#region;
    if (method === 'GET')
      return { status: 200, body: { keypairs: [...keyPairs.values()].map((keypair) => ({ keypair })) } };
    if (method === 'DELETE') {
      if (!keyPairs.delete(decodeURIComponent(name)))
        throw new OpenStackApiError(404, 'itemNotFound', 'no such key pair');
      return { status: 202 };
    }
    const requested = body['keypair'] as { name: string; public_key: string };
    if (keyPairs.has(requested.name))
      throw new OpenStackApiError(409, 'conflictingRequest', `Key pair '${requested.name}' already exists.`);
    const blob = Buffer.from(requested.public_key.split(' ')[1] ?? '', 'base64');
    const fingerprint = createHash('md5')
      .update(blob)
      .digest('hex')
      .replaceAll(/(..)(?=.)/g, '$1:');
    keyPairs.set(requested.name, { ...requested, id: requested.name, fingerprint });
    return { status: 201, body: { keypair: keyPairs.get(requested.name) } };
  }

  #groups(method: string, id: string, body: Body): ApiResponse {
    const { serverGroups } = this.#region;
    if (method === 'GET') return { status: 200, body: { server_groups: [...serverGroups.values()] } };
    if (method === 'DELETE') {
      if (!serverGroups.delete(id)) throw new OpenStackApiError(404, 'itemNotFound', 'no such group');
      return { status: 204 };
    }
    const group = { ...(body['server_group'] as Body), id: randomUUID() };
    serverGroups.set(group.id, group);
    return { status: 200, body: { server_group: group } };
  }
}

const badRequest = (message: string): OpenStackApiError => new OpenStackApiError(400, 'badRequest', message);

function settle(status: string): (server: FakeServer) => void {
  return (server) => {
    server.status = status;
    server.task = null;
  };
}
