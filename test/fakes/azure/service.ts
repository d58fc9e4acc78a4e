/**
 * A stateful Azure Resource Manager with its login server, over https on loopback: PUT by name, long-running operations
 * with absolute links, lists in pages, limits with Retry-After. PUT bodies are checked against Azure's own schemas.
 */
import { type FakeReply, type FakeRequest, type FakeService, startFake, type RunningFake } from '../http-fake.ts';
import { scaledClock } from '../limits.ts';
import { selfSigned } from '../self-signed.ts';
import {
  checkAccess,
  checkNewResource,
  checkQuota,
  networkUsages,
  restrictionsOf,
  MFA_CLAIMS,
  registrationState,
  settleProfile,
  usages,
  USER_TOKEN,
} from './account.ts';
import { checkImage, IMAGE, settleDisk, SNAPSHOT } from './disks.ts';
import { imageVersions, isLocation, LOCATIONS } from './marketplace.ts';
import { pageOf } from './pages.ts';
import {
  belongsTo,
  growScaleSet,
  instanceView,
  provisioningState,
  renderGroup,
  renderResource,
  settleInterface,
} from './render.ts';
import { authorize, grants } from './role.ts';
import { checkPriorities, checkSources } from './rules.ts';
import { putSchemas } from './schemas.ts';
import {
  DISK,
  ArmError,
  type Size,
  Subscription,
  type Body,
  type Resource,
  type SubscriptionOptions,
} from './state.ts';
import { BALANCER, probeResults, putPool, releaseAddress, settleBalancer } from './load-balancers.ts';
import { changeDataDisks, maxDataDisks, resizeDisk } from './data-disks.ts';

export const FAKE_SUBSCRIPTION = '00000000-1111-2222-3333-444444444444';
export const FAKE_TENANT = '99999999-8888-7777-6666-555555555555';
/** The `azure:` block that leads to a fake; `caFile` vouches for it. */
export const azureBlock = ({ url }: { readonly url: string }, caFile: string) => ({
  subscription_id: FAKE_SUBSCRIPTION,
  tenant_id: FAKE_TENANT,
  client_id: 'client',
  client_secret: 'fake-secret',
  endpoint: url,
  authority_host: url,
  ca_file: caFile,
});
const TAG_FILTER = /tagName eq '([^']+)'(?: and tagValue eq '([^']+)')?/;
const VM = 'Microsoft.Compute/virtualMachines';
const SET = 'Microsoft.Compute/virtualMachineScaleSets';
const NIC = 'Microsoft.Network/networkInterfaces';
const NSG = 'Microsoft.Network/networkSecurityGroups';
const PIP = 'Microsoft.Network/publicIPAddresses';

export interface AzureFake extends RunningFake {
  readonly subscription: Subscription;
  /** The fake's own certificate, to be trusted by the client. */
  readonly ca: string;
  readonly violations: string[];
  /** Messages of the requests that the caller's role did not allow. */
  readonly denied: string[];
  readonly throttled: () => number;
  readonly settings: Settings;
}

/** What a test may change while the fake runs. */
export interface Settings {
  /** The client secret that is accepted. */
  clientSecret: string;
  /** The bearer token that is accepted. */
  token: string;
  /** Most items on a page of a list. Below `FULL_PAGE`, some pages are shorter or empty. */
  pageSize: number;
  /** Whether the caller's role may look at the marketplace's images. */
  readsMarketplace: boolean;
  /** The actions of the caller's role. */
  role: readonly string[];
  /** Operations that Azure accepts and then fails: `start`, `deallocate`, `poweroff`, `restart`, `resize`. */
  readonly failing: Set<string>;
  /** The guests are hung, so Azure waits five minutes for each shutdown. */
  ignoresShutdown: boolean;
  /** Addresses that fail a load balancer's probe. */
  readonly unhealthy: Set<string>;
}

/** Starts a fake subscription; the client secret is `fake-secret` unless told otherwise. */
export async function startAzure(
  options: Partial<SubscriptionOptions> & { clientSecret?: string } = {},
): Promise<AzureFake> {
  const tls = selfSigned();
  const service = new AzureService(options);
  const running = await startFake(service, tls);
  service.base = running.url;
  return {
    ...running,
    subscription: service.sub,
    ca: tls.cert,
    violations: service.violations,
    denied: service.denied,
    throttled: () => service.throttled,
    settings: service.settings,
  };
}

interface Route {
  readonly group: string | null;
  readonly type: string | null;
  readonly name: string | null;
  readonly action: string | null;
}

class AzureService implements FakeService {
  base = '';
  throttled = 0;
  readonly violations: string[] = [];
  readonly denied: string[] = [];
  readonly sub: Subscription;
  /** The size that a machine really runs with, while its model lists another. */
  readonly #placedSizes = new WeakMap<Resource, string>();
  /** The results of operations that return no resource. */
  readonly #results = new Map<string, unknown>();
  readonly #schemas = putSchemas();
  readonly settings: Settings;

  constructor(options: Partial<SubscriptionOptions> & { clientSecret?: string }) {
    this.settings = {
      clientSecret: options.clientSecret ?? 'fake-secret',
      token: 'fake.bearer.token',
      pageSize: 10,
      readsMarketplace: true,
      role: ['*'],
      failing: new Set(),
      ignoresShutdown: false,
      unhealthy: new Set(),
    };
    this.sub = new Subscription(FAKE_SUBSCRIPTION, {
      clock: scaledClock(1),
      bootMs: 600,
      capacity: new Map(),
      coreQuota: 100_000,
      familyQuota: new Map(),
      unregistered: [],
      closedRegions: [],
      requiresMfa: false,
      securityType: 'Standard',
      takesStandardSecurity: true,
      limitScale: 1,
      reservedMs: 0,
      ...options,
    });
  }

  /**
   * `PUT virtualMachines`, `GET virtualMachines` (one), `LIST virtualMachines`, `POST start`, `GET operations`,
   * `token`.
   */
  nameOf(request: Omit<FakeRequest, 'name'>): string {
    if (request.path.includes('/oauth2/') || request.path.includes('/.well-known/')) return 'token';
    const route = parse(request.path);
    const type = route.type?.split('/').at(-1) ?? (route.group === null ? 'subscription' : 'resourceGroups');
    if (route.action !== null) return `${request.method} ${route.action}`;
    return `${request.method === 'GET' && route.name === null && route.type !== null ? 'LIST' : request.method} ${type}`;
  }

  handle(request: FakeRequest): FakeReply {
    try {
      if (request.name === 'token') return this.#login(request);
      const isUser = request.headers.authorization === `Bearer ${USER_TOKEN}`;
      if (!isUser && request.headers.authorization !== `Bearer ${this.settings.token}`)
        throw new ArmError(401, 'AuthenticationFailed', 'Authentication failed.');
      if (isUser && this.sub.options.requiresMfa && !['GET', 'HEAD'].includes(request.method)) return mfaChallenge();
      if (!request.path.toLowerCase().startsWith(`/subscriptions/${FAKE_SUBSCRIPTION}`))
        throw new ArmError(404, 'SubscriptionNotFound', 'The subscription could not be found.');
      authorize(this.settings.role, request.method, request.path, request.body.toString('utf8'));
      this.#sweep();
      return this.#dispatch(request);
    } catch (error) {
      if (!(error instanceof ArmError)) throw error;
      if (error.status === 429) this.throttled += 1;
      if (error.code.endsWith('AuthorizationFailed')) this.denied.push(error.message);
      const headers = error.retryAfterSeconds === null ? {} : { 'retry-after': String(error.retryAfterSeconds) };
      return json(error.status, { error: { code: error.code, message: error.message } }, headers);
    }
  }

  #login(request: FakeRequest): FakeReply {
    const root = `${this.base}/${FAKE_TENANT}`;
    if (request.method === 'GET') {
      return json(200, {
        token_endpoint: `${root}/oauth2/v2.0/token`,
        authorization_endpoint: `${root}/oauth2/v2.0/authorize`,
        issuer: `${root}/v2.0`,
        jwks_uri: `${root}/discovery/v2.0/keys`,
        tenant_region_scope: 'EU',
      });
    }
    const form = new URLSearchParams(request.body.toString('utf8'));
    if (form.get('client_secret') !== this.settings.clientSecret)
      return json(401, {
        error: 'invalid_client',
        error_description: 'AADSTS7000215: Invalid client secret provided.',
      });
    return json(200, {
      token_type: 'Bearer',
      expires_in: 3599,
      ext_expires_in: 3599,
      access_token: this.settings.token,
    });
  }

  /** Groups whose deletion is over take everything in them along, machines their interfaces. */
  #sweep(): void {
    for (const vm of this.sub.list(null, VM)) {
      if (vm.change !== null && this.sub.now() >= vm.change.doneMs) vm.change.finish();
      if (vm.goneAtMs !== null && this.sub.now() >= vm.goneAtMs) this.#removeMachine(vm);
    }
    for (const [key, group] of this.sub.groups) {
      if (group.deleteAtMs === null || this.sub.now() < group.deleteAtMs) continue;
      this.sub.groups.delete(key);
      for (const r of [...this.sub.resources.values()]) if (r.group.toLowerCase() === key) this.sub.remove(r);
    }
  }

  #dispatch(request: FakeRequest): FakeReply {
    const route = parse(request.path);
    const operation = /\/(operations|operationResults)\/([0-9a-f-]+)$/.exec(request.path);
    if (operation !== null) return this.#operation(request, operation[1] as string, operation[2] as string);
    this.sub.spend(
      request.method === 'GET' || request.method === 'HEAD' ? 'read' : request.method === 'DELETE' ? 'delete' : 'write',
    );
    const [, namespace] = /^\/subscriptions\/[^/]+\/providers\/([^/]+)(?:\/register)?$/i.exec(request.path) ?? [];
    if (namespace !== undefined) return this.#provider(request, namespace);
    if (route.type === 'Microsoft.Authorization/permissions')
      return json(200, { value: [{ actions: this.settings.role, notActions: ['Microsoft.Authorization/*/Write'] }] });
    if (route.type === null)
      return route.group === null && !/resourcegroups/i.test(request.path)
        ? json(200, { subscriptionId: FAKE_SUBSCRIPTION, state: 'Enabled', displayName: 'fake' })
        : this.#group(request, route.group);
    const versions = imageVersions(request.path, this.settings.readsMarketplace);
    if (versions !== null) return json(200, versions);
    if (/\/skus$/i.test(request.path)) return this.#skus(request);
    const [, located] = /Microsoft\.Network\/locations\/([^/]+)\/usages$/i.exec(request.path) ?? [];
    if (located !== undefined) return this.#pageOfValues(request, networkUsages(this.sub, located));
    if (/\/locations\/[^/]+\/usages$/i.test(request.path)) return this.#pageOfValues(request, usages(this.sub));
    const [, region] = /\/locations\/([^/]+)\/virtualMachines$/i.exec(request.path) ?? [];
    if (region !== undefined) return this.#list(request, null, VM, region);
    if (route.name === null) return this.#list(request, route.group, route.type);
    const group = this.sub.groups.get((route.group as string).toLowerCase());
    if (group === undefined) throw noGroup(route.group as string);
    if (group.deleteAtMs !== null && request.method === 'PUT')
      throw new ArmError(
        409,
        'ResourceGroupBeingDeleted',
        `The resource group '${group.name}' is in deprovisioning state and cannot perform this operation.`,
      );
    return this.#resource(request, group.name, route.type, route.name, route.action);
  }

  #operation(request: FakeRequest, kind: string, id: string): FakeReply {
    this.sub.spend('operation');
    const op = this.sub.operations.get(id);
    if (op === undefined) throw new ArmError(404, 'NotFound', 'The operation is not known.');
    const over = this.sub.now() >= op.doneMs;
    const made = this.sub.resources.get(op.result?.toLowerCase() ?? '');
    if (kind === 'operationResults')
      return over
        ? json(200, made === undefined ? (this.#results.get(id) ?? {}) : renderResource(this.sub, made, false))
        : json(202, {}, { location: `${this.base}${request.path}` });
    if (!over) return json(200, { status: 'InProgress', name: id });
    const failure = op.failure();
    return json(
      200,
      failure === null ? { status: 'Succeeded', name: id } : { status: 'Failed', name: id, error: failure },
    );
  }

  #provider({ method }: FakeRequest, namespace: string): FakeReply {
    if (method === 'POST' && !this.sub.registrations.has(namespace))
      this.sub.registrations.set(namespace, this.sub.now() + this.sub.options.bootMs);
    return json(200, {
      namespace,
      registrationState: registrationState(this.sub, namespace),
      resourceTypes: [{ resourceType: 'virtualMachines', locations: LOCATIONS }],
    });
  }

  /** An operation is polled below the resource provider of `type`. */
  #accepted(type: string, status: number, body: unknown, id: string): FakeReply {
    const root = `${this.base}/subscriptions/${FAKE_SUBSCRIPTION}/providers/${type.split('/')[0]}/locations/westeurope`;
    const poll = { 'azure-asyncoperation': `${root}/operations/${id}` };
    return json(status, body, status === 201 ? poll : { ...poll, location: `${root}/operationResults/${id}` });
  }

  #listed(resources: readonly Resource[]): Resource[] {
    const now = this.sub.now();
    return resources.filter(({ listedMs }) => listedMs <= now);
  }

  #page<T extends { serial: number }>(
    request: FakeRequest,
    items: readonly T[],
    render: (item: T) => unknown,
  ): FakeReply {
    const { page, next } = pageOf(items, request.query.get('$skiptoken'), this.settings.pageSize);
    const query = new URLSearchParams(request.query);
    query.set('$skiptoken', next ?? '');
    const link = next === null ? {} : { nextLink: `${this.base}${request.path}?${query.toString()}` };
    return json(200, { value: page.map(render), ...link });
  }

  #pageOfValues(request: FakeRequest, values: readonly unknown[]): FakeReply {
    const items = values.map((value, at) => ({ serial: at + 1, value }));
    return this.#page(request, items, ({ value }) => value);
  }

  #group(request: FakeRequest, name: string | null): FakeReply {
    const groups = this.sub.groups;
    if (name === null) {
      const filter = TAG_FILTER.exec(request.query.get('$filter') ?? '');
      const found = [...groups.values()].filter(
        (g) =>
          filter === null ||
          (filter[2] === undefined ? (filter[1] as string) in g.tags : g.tags[filter[1] as string] === filter[2]),
      );
      return json(200, { value: found.map((g) => renderGroup(this.sub, g)) });
    }
    const key = name.toLowerCase();
    const group = groups.get(key);
    if (request.method === 'PUT') {
      const body = JSON.parse(request.body.toString('utf8')) as { location?: string; tags?: Body };
      if (typeof body.location !== 'string')
        throw new ArmError(400, 'LocationRequired', 'The location property is required for this definition.');
      if (group?.deleteAtMs)
        throw new ArmError(409, 'ResourceGroupBeingDeleted', 'The resource group is in deprovisioning state.');
      if (group !== undefined && group.location !== body.location)
        throw new ArmError(
          409,
          'InvalidResourceGroupLocation',
          `Invalid resource group location '${body.location}'. The Resource group already exists in location '${group.location}'.`,
        );
      const made = { name, location: body.location, tags: body.tags ?? {}, deleteAtMs: null };
      groups.set(key, made);
      return json(group === undefined ? 201 : 200, renderGroup(this.sub, made));
    }
    if (group === undefined) throw noGroup(name);
    if (/\/resources$/.test(request.path)) {
      const inside = [...this.sub.resources.values()].filter((one) => one.group.toLowerCase() === key);
      const only = /resourceType eq '([^']+)'/.exec(request.query.get('$filter') ?? '')?.[1];
      const [, tag, value] = TAG_FILTER.exec(request.query.get('$filter') ?? '') ?? [];
      const hasTag = (tags: Body = {}) => tag === undefined || (tag in tags && (value ?? tags[tag]) === tags[tag]);
      const readable = inside.filter(
        ({ type, body }) =>
          (only ?? type) === type && hasTag(body['tags']) && grants(this.settings.role, `${type}/read`),
      );
      return this.#page(request, this.#listed(readable), ({ id, name: called, type, body }) => ({
        id,
        name: called,
        type,
        location: body['location'],
        // Azure omits the tags from a list that is filtered by one.
        tags: tag === undefined ? body['tags'] : undefined,
      }));
    }
    if (request.method === 'DELETE') {
      group.deleteAtMs ??= this.sub.now() + this.sub.options.bootMs;
      return this.#accepted(
        'Microsoft.Resources',
        202,
        undefined,
        this.sub.operation(group.deleteAtMs, () => null, null),
      );
    }
    return request.method === 'HEAD' ? { status: 204 } : json(200, renderGroup(this.sub, group));
  }

  #skus(request: FakeRequest): FakeReply {
    const location = /location eq '([^']+)'/.exec(request.query.get('$filter') ?? '')?.[1] ?? 'westeurope';
    const value = (isLocation(location) ? this.sub.sizes : []).map((s) => ({
      resourceType: 'virtualMachines',
      name: s.name,
      family: s.family,
      tier: 'Standard',
      size: s.name.replace('Standard_', ''),
      locations: [location],
      restrictions: restrictionsOf(this.sub, s.name, location),
      capabilities: [
        { name: 'MemoryGB', value: String(s.memoryMb / 1024) },
        { name: 'MaxDataDiskCount', value: String(maxDataDisks(s)) },
        { name: 'vCPUs', value: String(s.vcpus) },
        { name: 'CpuArchitectureType', value: s.family === 'standardBpsv2Family' ? 'Arm64' : 'x64' },
        ...(s.isNvmeOnly ? [{ name: 'DiskControllerTypes', value: 'NVMe' }] : []),
        { name: 'HyperVGenerations', value: s.isGeneration1 ? 'V1' : 'V1,V2' },
        { name: 'LowPriorityCapable', value: s.family === 'standardBSFamily' ? 'False' : 'True' },
      ],
    }));
    return this.#pageOfValues(request, value);
  }

  #list(request: FakeRequest, group: string | null, type: string, region?: string): FakeReply {
    this.sub.spend(type.startsWith('Microsoft.Network') ? 'networkRead' : 'listVm');
    if (group !== null && !this.sub.groups.has(group.toLowerCase())) throw noGroup(group);
    const ofSet = /^'virtualMachineScaleSet\/id' eq '([^']+)'$/.exec(request.query.get('$filter') ?? '')?.[1];
    const all = this.sub
      .list(group, type)
      .filter(({ body }) => region === undefined || body['location'] === region)
      .filter((resource) => ofSet === undefined || belongsTo(resource, { id: ofSet }));
    const expand =
      /instanceView/i.test(request.query.get('$expand') ?? '') || request.query.get('statusOnly') === 'true';
    return this.#page(request, this.#listed(all), (resource) => renderResource(this.sub, resource, expand));
  }

  #resource(request: FakeRequest, group: string, type: string, name: string, action: string | null): FakeReply {
    const found = this.sub.get(group, type, name);
    const network = type.startsWith('Microsoft.Network');
    if (type === BALANCER && action !== null && found !== undefined) return this.#inBalancer(request, found);
    if (request.method === 'PUT') return this.#put(request, group, type, name);
    if (found === undefined) {
      if (request.method === 'DELETE') return { status: 204 };
      throw new ArmError(
        404,
        'ResourceNotFound',
        `The Resource '${type}/${name}' under resource group '${group}' was not found.`,
      );
    }
    if (action === 'attachDetachDataDisks') {
      const begin = (apply: () => void) => this.#begin(found, 'disks', found.power, apply);
      const doneMs = changeDataDisks(this.sub, found, JSON.parse(request.body.toString('utf8')), begin);
      return this.#accepted(
        VM,
        202,
        undefined,
        this.sub.operation(doneMs, () => found.failure, null),
      );
    }
    if (action !== null && request.method === 'POST') return this.#act(found, action, request);
    if (request.method === 'GET') {
      this.sub.spend(network ? 'networkRead' : 'getVm');
      return json(
        200,
        action === 'instanceView'
          ? instanceView(this.sub, found)
          : renderResource(this.sub, found, /instanceView/i.test(request.query.get('$expand') ?? '')),
      );
    }
    if (request.method === 'DELETE') return this.#delete(found);
    return this.#patch(request, found);
  }

  /** Reads or writes the pool, or reports a rule's health. */
  #inBalancer({ method, body }: FakeRequest, balancer: Resource): FakeReply {
    const pool = { properties: { provisioningState: method === 'PUT' ? 'Updating' : 'Succeeded' } };
    if (method === 'GET') return json(200, pool);
    const id = this.sub.operation(this.sub.now() + this.sub.options.bootMs / 5, () => null, null);
    if (method === 'PUT') putPool(this.sub, balancer, JSON.parse(body.toString('utf8')));
    else this.#results.set(id, probeResults(this.sub, balancer, this.settings.unhealthy));
    return method === 'PUT' ? this.#accepted(BALANCER, 201, pool, id) : this.#accepted(BALANCER, 202, undefined, id);
  }

  #put(request: FakeRequest, group: string, type: string, name: string): FakeReply {
    const sub = this.sub;
    const body = JSON.parse(request.body.toString('utf8')) as Body;
    checkAccess(sub, type, name, body['location']);
    const before = sub.get(group, type, name);
    if (before !== undefined && body['location'] !== undefined && before.body['location'] !== body['location'])
      throw new ArmError(409, 'InvalidResourceLocation', `'${name}' already exists in another location of the group.`);
    if (before === undefined) checkNewResource(sub, type, body);
    const { 'if-match': etag } = request.headers;
    if (etag !== undefined && etag !== before?.etag)
      throw new ArmError(412, 'PreconditionFailed', 'The resource was changed by another request.');
    const dying = sub.list(group, VM).find((vm) => vm.goneAtMs !== null && (vm.name === name || hasNic(vm, name)));
    if (dying !== undefined)
      throw new ArmError(
        409,
        'OperationNotAllowed',
        `Operation 'startTenantUpdate' is not allowed on VM '${dying.name}' since the VM is marked for deletion. You can only retry the Delete operation (or wait for an ongoing one to complete).`,
      );
    const problem = this.#schemas.problem(type, name, body);
    if (problem !== null) {
      this.violations.push(`PUT ${type}/${name}: ${problem}`);
      throw new ArmError(400, 'InvalidParameter', problem);
    }
    sub.spend(
      type === VM ? 'putVm' : type === SET ? 'putSet' : type.startsWith('Microsoft.Network') ? 'networkWrite' : 'actVm',
    );
    if (type === SNAPSHOT || type === IMAGE) settleDisk(sub, type, name, body);
    if (type === SET) this.#checkSet(body, before === undefined);
    if (type === VM && before === undefined) this.#checkMachine(body);
    if (type === BALANCER) settleBalancer(sub, sub.idOf(group, type, name), body, before);
    if (type === NIC) settleInterface(sub, body);
    if (type === NSG) {
      checkSources(body);
      checkPriorities(body);
    }
    if (type === PIP)
      (body['properties'] as Body)['ipAddress'] ??=
        (before?.body['properties'] as Body | undefined)?.['ipAddress'] ?? sub.nextAddress('public');
    // Repeating a machine's PUT changes nothing that the platform has filled in.
    const { resource, created } = sub.accept(
      group,
      type,
      name,
      type === VM && before !== undefined ? { tags: body['tags'] } : body,
    );
    if (type === SET) {
      resource.failure = growScaleSet(sub, resource);
      resource.doneMs = sub.now() + sub.options.bootMs;
    }
    if (type === VM && created && sub.takeCapacity(sizeName(body), 1) === 0) {
      resource.failure = NO_CAPACITY;
      resource.power = 'deallocated';
    }
    // Snapshots and disks are accepted where all else is created.
    return this.#accepted(
      type,
      created ? (type === SNAPSHOT || type === DISK ? 202 : 201) : 200,
      renderResource(sub, resource, false),
      sub.operation(resource.doneMs, () => resource.failure, resource.id),
    );
  }

  #sizeNamed(name: string): Size {
    const size = this.sub.sizes.find((one) => one.name === name);
    if (size !== undefined) return size;
    throw new ArmError(400, 'InvalidParameter', `The value ${name} provided for the VM size is not valid.`);
  }

  #checkSet(body: Body, isNew: boolean): void {
    const profile = (body['properties'] as Body)['virtualMachineProfile'] as Body;
    const { name, capacity } = body['sku'] as { name: string; capacity: number };
    checkImage(this.sub, profile['storageProfile'], body['location'], name);
    settleProfile(this.sub, profile);
    if (isNew) checkQuota(this.sub, this.#sizeNamed(name), capacity, body['location']);
  }

  #checkMachine(body: Body): void {
    settleProfile(this.sub, body['properties'] as Body);
    const { storageProfile, hardwareProfile } = body['properties'] as Body;
    checkImage(this.sub, storageProfile, body['location'], (hardwareProfile as Body | undefined)?.['vmSize']);
    const properties = body['properties'] as {
      networkProfile?: { networkInterfaces?: { id: string }[] };
      osProfile?: { adminUsername?: string; customData?: string };
    };
    const size = this.#sizeNamed(sizeName(body));
    if (['root', 'admin'].includes(properties.osProfile?.adminUsername ?? ''))
      throw new ArmError(400, 'InvalidParameter', 'The Admin Username specified is not allowed.');
    for (const nic of properties.networkProfile?.networkInterfaces ?? []) {
      if (!this.sub.resources.has(nic.id.toLowerCase()))
        throw new ArmError(400, 'InvalidResourceReference', `Resource ${nic.id} was not found.`);
      this.sub.reserved.set(nic.id.toLowerCase(), this.sub.now() + this.sub.options.reservedMs);
    }
    checkQuota(this.sub, size, 1, body['location']);
  }

  #patch(request: FakeRequest, found: Resource): FakeReply {
    this.sub.spend(found.type === SET ? 'putSet' : 'actVm');
    const change = JSON.parse(request.body.toString('utf8')) as Body;
    if (change['tags'] !== undefined) found.body['tags'] = change['tags'];
    if (found.type === DISK) resizeDisk(this.sub, found, change['properties'] as never);
    if (change['sku'] !== undefined) found.body['sku'] = { ...(found.body['sku'] as Body), ...(change['sku'] as Body) };
    const size = (change['properties'] as { hardwareProfile?: { vmSize?: string } } | undefined)?.hardwareProfile
      ?.vmSize;
    if (size !== undefined) {
      this.#sizeNamed(size);
      // The new size is listed at once and stays listed if the resize fails. The machine keeps running at first.
      const placed = this.#placedSizes.get(found) ?? sizeName(found.body);
      this.#placedSizes.set(found, placed);
      this.#begin(found, size === placed ? 'update' : 'resize', found.power, () => this.#placedSizes.delete(found));
      found.body['properties'] = { ...(found.body['properties'] as Body), hardwareProfile: { vmSize: size } };
    }
    if (found.type === SET) found.failure = growScaleSet(this.sub, found);
    return json(200, renderResource(this.sub, found, false));
  }

  #act(found: Resource, action: string, { query }: FakeRequest): FakeReply {
    this.sub.spend('actVm');
    const [during, after] = POWER[action.toLowerCase()] ?? [];
    if (during === undefined || after === undefined)
      throw new ArmError(400, 'InvalidParameter', `the fake does not know ${action}`);

    const isForced = ['skipShutdown', 'forceDeallocate'].some((name) => query.get(name) === 'true');
    if (isForced && during === 'deallocating' && found.change?.power === during) found.change = null;
    const waitsForGuest = this.settings.ignoresShutdown && found.power === 'running' && action !== 'start' && !isForced;
    const delayMs = waitsForGuest ? GUEST_WAIT_MS : 0;
    const doneMs = this.#begin(found, action.toLowerCase(), during, () => (found.power = after), delayMs);
    return this.#accepted(
      VM,
      202,
      undefined,
      this.sub.operation(doneMs, () => found.failure, null),
    );
  }

  /** Starts an operation on a machine and returns when it will end. `apply` runs then, unless the operation fails. */
  #begin(vm: Resource, operation: string, power: string, apply: () => unknown, delayMs = 0): number {
    if (['Creating', 'Updating'].includes(provisioningState(this.sub, vm)))
      throw new ArmError(409, 'Conflict', 'Another operation is in progress on the resource.');
    const fails = this.settings.failing.has(operation);
    const finish = (): void => {
      vm.change = null;
      vm.failure = fails ? NO_CAPACITY : null;
      if (!fails) apply();
    };
    vm.change = { doneMs: this.sub.now() + delayMs + this.sub.options.bootMs / 2, power, finish };
    return vm.change.doneMs;
  }

  #delete(found: Resource): FakeReply {
    this.sub.spend(found.type.startsWith('Microsoft.Network') ? 'networkWrite' : 'deleteVm');
    if (this.sub.now() < (this.sub.reserved.get(found.id.toLowerCase()) ?? 0))
      throw new ArmError(
        400,
        'NicReservedForAnotherVm',
        'Nic(s) in request is reserved for another Virtual Machine for 180 seconds. Please provide another nic(s) or retry after 180 seconds.',
      );
    if (found.body['managedBy']) throw new ArmError(409, 'OperationNotAllowed', 'The disk is attached to a VM.');
    if (found.type === BALANCER) releaseAddress(this.sub, found);
    if (found.type === PIP && JSON.stringify(found.body).includes('/loadBalancers/'))
      throw new ArmError(400, 'PublicIPAddressCannotBeDeleted', 'The address is still allocated to a load balancer.');
    if (found.type === SET)
      for (const vm of this.sub.list(found.group, VM)) if (belongsTo(vm, found)) this.#removeMachine(vm);
    const doneMs = this.sub.now() + this.sub.options.bootMs;
    if (found.type === VM) found.goneAtMs ??= doneMs;
    else this.sub.remove(found);
    return this.#accepted(
      found.type,
      202,
      undefined,
      this.sub.operation(doneMs, () => null, null),
    );
  }

  /** `deleteOption: Delete` takes the interface along, and the interface's own takes the address. */
  #removeMachine(vm: Resource): void {
    const links =
      (
        vm.body['properties'] as {
          networkProfile?: { networkInterfaces?: { id: string; properties?: { deleteOption?: string } }[] };
        }
      ).networkProfile?.networkInterfaces ?? [];
    for (const link of links) {
      const nic = this.sub.resources.get(link.id.toLowerCase());
      if (nic === undefined || link.properties?.deleteOption !== 'Delete') continue;
      this.sub.remove(nic);
      const configs =
        (
          nic.body['properties'] as {
            ipConfigurations?: {
              properties?: { publicIPAddress?: { id: string; properties?: { deleteOption?: string } } };
            }[];
          }
        ).ipConfigurations ?? [];
      for (const config of configs) {
        const address = config.properties?.publicIPAddress;
        const pip =
          address?.properties?.deleteOption === 'Delete' ? this.sub.resources.get(address.id.toLowerCase()) : undefined;
        if (pip !== undefined) this.sub.remove(pip);
      }
    }
    this.sub.remove(vm);
  }
}

const NO_CAPACITY = {
  code: 'AllocationFailed',
  message: 'Allocation failed. We do not have sufficient capacity for the requested VM size in this region.',
};

const GUEST_WAIT_MS = 300_000;

/** The power state during an action, and after it. */
const POWER: Readonly<Record<string, readonly [string, Resource['power']]>> = {
  start: ['starting', 'running'],
  poweroff: ['stopping', 'stopped'],
  deallocate: ['deallocating', 'deallocated'],
  restart: ['running', 'running'],
};

function mfaChallenge(): FakeReply {
  const message = 'The resource was disallowed by Azure: the user did not authenticate through MFA.';
  const challenge = `Bearer realm="", error="insufficient_claims", claims="${MFA_CLAIMS}"`;
  return json(401, { error: { code: 'RequestDisallowedByAzure', message } }, { 'www-authenticate': challenge });
}

const noGroup = (name: string): ArmError =>
  new ArmError(404, 'ResourceGroupNotFound', `Resource group '${name}' could not be found.`);
const hasNic = (vm: Resource, name: string): boolean =>
  JSON.stringify(vm.body['properties']).toLowerCase().includes(`/networkinterfaces/${name.toLowerCase()}"`);
const sizeName = (body: Body): string =>
  String((body['properties'] as { hardwareProfile?: { vmSize?: string } }).hardwareProfile?.vmSize ?? '');

function parse(path: string): Route {
  const match =
    /^\/subscriptions\/[^/]+(?:\/resourcegroups(?:\/([^/]+))?)?(?:\/providers\/([^/]+)\/([^/]+)(?:\/([^/]+))?(?:\/([^/]+))?)?/i.exec(
      path,
    );
  const [, group, namespace, kind, name, action] = match ?? [];
  return {
    group: group ?? null,
    type: namespace === undefined ? null : `${namespace}/${kind}`,
    name: name === undefined ? null : decodeURIComponent(name),
    action: action ?? null,
  };
}

function json(status: number, body: unknown, headers: Record<string, string> = {}): FakeReply {
  return {
    status,
    headers: { 'content-type': 'application/json; charset=utf-8', 'x-ms-request-id': crypto.randomUUID(), ...headers },
    body: body === undefined ? '' : JSON.stringify(body),
  };
}
