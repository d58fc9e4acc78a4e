/**
 * A fake of the Hetzner Cloud API. As on the real one, changes are actions that take time, lock their resource and can
 * fail later, lists have pages of at most 50, and the project has 3,600 requests an hour.
 */
import { type FakeReply, type FakeRequest, startFake } from '../http-fake.ts';
import { Bucket } from '../limits.ts';
import { BALANCER_TYPES, LOCATIONS, serverTypes } from './catalog.ts';
import { hetznerContract } from './contract.ts';
import { balancerAction, createBalancer, deleteBalancer } from './load-balancers.ts';
import * as networks from './networks.ts';
import { invalid, type Json, Project, Refusal, type Settings } from './project.ts';
import { createServer, deleteServer, serverAction } from './servers.ts';
import { createVolume, deleteVolume, PRICING, volumeAction } from './volumes.ts';

/** A new account may have few servers, and the cheapest type is often sold out. */
export const NEW_HETZNER_ACCOUNT = { servers: 5, soldOut: ['cx23@fsn1', 'cx23@nbg1'] };
/** For commands in real time, which cannot wait as long as the real actions take. */
export const FAST_HETZNER = { speed: 40 };

const CREATE = {
  servers: createServer,
  networks: networks.createNetwork,
  firewalls: networks.createFirewall,
  placement_groups: networks.createPlacementGroup,
  ssh_keys: networks.createKey,
  load_balancers: createBalancer,
  volumes: createVolume,
};
const DELETE = {
  servers: deleteServer,
  networks: networks.deleteNetwork,
  firewalls: networks.deleteFirewall,
  load_balancers: deleteBalancer,
  volumes: deleteVolume,
};
const ACTIONS = {
  servers: [serverAction, 'poweron poweroff reboot shutdown change_type attach_to_network create_image'],
  firewalls: [networks.firewallAction, 'set_rules apply_to_resources remove_from_resources'],
  load_balancers: [balancerAction, 'change_type add_service update_service delete_service add_target remove_target'],
  volumes: [volumeAction, 'attach detach resize'],
};

/** The name of a call, such as `POST /servers/{id}/actions/poweron`. */
const routeOf = ({ method, path }: Pick<FakeRequest, 'method' | 'path'>): string =>
  `${method} ${path.replace(/^\/v1/, '').replace(/\/\d+/, '/{id}')}`;

/** `key`, `key=value`, `key in (a,b)`, or `key notin (a,b)`, which also matches a resource without the label. */
function selectorTerm(term: string): (labels: Json) => boolean {
  const [, label, operator, values] = /^(\S+) (in|notin) \((.*)\)$/.exec(term) ?? [];
  if (label !== undefined) return (labels) => values.split(',').includes(labels[label]) === (operator === 'in');

  const [key, value] = term.split(/==?/);
  return (labels) => key in labels && (value === undefined || labels[key] === value);
}

function list(project: Project, kind: string, query: URLSearchParams, items?: Json[]): Json {
  const { soldOut, pageSizeMax } = project.settings;
  const catalog = {
    locations: () => LOCATIONS,
    server_types: () => serverTypes((type, location) => !soldOut.includes(`${type}@${location}`)),
    load_balancer_types: () => BALANCER_TYPES,
  }[kind];
  const terms = (query.get('label_selector')?.match(/[^,(]+(\([^)]*\))?/g) ?? []).map(selectorTerm);
  const all = (items ?? catalog?.() ?? project.all(kind)).filter(
    (one) =>
      ['name', 'type', 'fingerprint', 'status', 'architecture'].every(
        (key) => !query.has(key) || query.get(key) === one[key],
      ) && terms.every((matches) => matches(one.labels)),
  );
  if (query.get('sort') === 'id:desc') all.reverse();
  const page = Number(query.get('page') ?? 1);
  const per_page = Math.min(Number(query.get('per_page') ?? 25), pageSizeMax);
  const last_page = Math.max(1, Math.ceil(all.length / per_page));
  const around = { previous_page: page > 1 ? page - 1 : null, next_page: page < last_page ? page + 1 : null };
  return {
    [kind]: all.slice((page - 1) * per_page, page * per_page).map((one) => shown(project, kind, one)),
    meta: { pagination: { page, per_page, last_page, total_entries: all.length, ...around } },
  };
}

function shown(project: Project, kind: string, { hidden: _, ...resource }: Json): Json {
  return kind === 'servers' ? { ...resource, locked: project.isLocked(resource) } : resource;
}

function answer(project: Project, { method, path, query }: FakeRequest, body: Json): [number, Json] {
  const [, , kind = '', id, , command] = path.split('/');
  const one = kind.slice(0, -1);
  if (kind === 'datacenters' || (kind === 'actions' && id === undefined && !query.has('id')))
    throw new Refusal(410, 'deprecated_api_endpoint', 'API functionality was removed');
  if (kind === 'actions' && id === undefined) {
    if (query.getAll('id').length > 50) throw invalid('id');
    return [200, { actions: query.getAll('id').flatMap((its) => project.of(kind).get(Number(its)) ?? []) }];
  }
  if (kind === 'pricing') return [200, { pricing: PRICING }];
  const isKnown = project.of(kind) !== undefined || /^(locations|\w+_types)$/.test(kind);
  if (method === 'GET' && id === undefined && isKnown) return [200, list(project, kind, query)];
  if (method === 'POST' && id === undefined && kind in CREATE) {
    const reply = CREATE[kind](project, body);
    return [201, { ...reply, [one]: shown(project, kind, reply[one]) }];
  }
  if (project.of(kind) === undefined) throw new Refusal(404, 'not_found', 'not found');
  const resource = project.need(kind, id);
  if (method === 'GET' && path.endsWith('/actions')) {
    const own = project.all('actions').filter(({ resources }) => resources.some((its: Json) => its.id === resource.id));
    return [200, list(project, 'actions', query, own)];
  }
  if (method === 'GET' && command === undefined) return [200, { [one]: shown(project, kind, resource) }];
  if (method === 'PUT' && command === undefined)
    return [200, { [one]: shown(project, kind, Object.assign(resource, body)) }];
  if (method === 'DELETE') {
    const reply = kind in DELETE ? DELETE[kind](project, resource) : void project.of(kind).delete(resource.id);
    return [reply === undefined ? 204 : 200, reply];
  }
  const [act, commands = ''] = ACTIONS[kind] ?? [];
  if (method !== 'POST' || !commands.split(' ').includes(command)) throw new Refusal(404, 'not_found', 'not found');
  project.checkUnlocked(resource);
  return [201, act(project, resource, command, body)];
}

export async function startHetzner(options: Partial<Settings> = {}) {
  const settings: Settings = {
    ...{ token: 'right', isReadOnly: false, clock: Date.now, speed: 1, perHour: 3_600, pageSizeMax: 50 },
    ...{ servers: 10_000, placementGroups: 50, capacity: 10_000 },
    ...{ soldOut: [], failing: [], ignoresShutdown: false, unhealthy: [] },
    ...options,
  };
  const project = new Project(settings);
  const bucket = new Bucket(settings.perHour, settings.perHour / 3600, settings.clock);
  const contract = hetznerContract();
  const violations: string[] = [];
  let throttled = 0;
  const reply = (request: FakeRequest, body: Json): [number, Json] => {
    try {
      if (request.headers.authorization !== `Bearer ${settings.token}`)
        throw new Refusal(401, 'unauthorized', 'unable to authenticate');
      if (!bucket.take()) {
        throttled += 1;
        throw new Refusal(429, 'rate_limit_exceeded', `limit of ${settings.perHour} requests per hour reached`);
      }
      if (settings.isReadOnly && request.method !== 'GET')
        throw new Refusal(401, 'token_readonly', 'token is read-only');
      project.catchUp();
      return answer(project, request, body);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return [error.status, { error: { code: error.code, message: error.message, details: null } }];
    }
  };
  const handle = (request: FakeRequest): FakeReply => {
    const body = request.body.length === 0 ? undefined : JSON.parse(request.body.toString());
    const [status, json] = reply(request, body);
    const problem =
      contract?.requestProblem(request.name, request.query, body) ?? contract?.replyProblem(request.name, status, json);
    if (problem != null) violations.push(`${request.name}: ${problem}`);
    const headers = {
      'content-type': 'application/json',
      'ratelimit-limit': String(settings.perHour),
      'ratelimit-remaining': String(Math.floor(bucket.tokens)),
      // When the bucket is full again, not when the next request is allowed.
      'ratelimit-reset': String(Math.ceil(settings.clock() / 1000 + bucket.secondsUntil(settings.perHour))),
    };
    return { status, headers, body: JSON.stringify(json) };
  };
  const fake = await startFake({ nameOf: routeOf, handle });
  return {
    ...fake,
    apiUrl: `${fake.url}/v1`,
    settings,
    project,
    /** Requests and replies that break the contract. */
    violations,
    throttled: () => throttled,
    /** Spends requests as another client of the project would. */
    spend: (requests: number) => bucket.take(requests),
    total: () => [...fake.calls.values()].reduce((sum, count) => sum + count, 0),
  };
}
export type HetznerFake = Awaited<ReturnType<typeof startHetzner>>;
