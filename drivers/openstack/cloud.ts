/**
 * Access to all regions of a cloud. Logs in once per run and queries regions concurrently. An unreachable region is
 * reported without failing the others.
 */
import * as v from 'valibot';

import { BeltError } from '../../src/errors.ts';
import { type Answers, askEach, gather } from '../../src/concurrency/fan-out.ts';
import { type Pace, realPace } from '../../src/concurrency/clock.ts';
import { RateLimiter } from '../../src/concurrency/rate-limit.ts';
import { CLOUD_RETRY, LOOK_RETRY } from '../../src/concurrency/retry.ts';
import { regionOfId, withinRegion } from '../../src/machines/regional-id.ts';
import { judgeRegions } from '../../src/provision/outages.ts';
import { type Server, Server as ServerSchema } from './responses.ts';
import { OpenStackRegion, regionsOf } from './api.ts';
import { type Access, readAccess } from './credentials.ts';
import { httpSender, type Send } from './http.ts';
import { type Login, Session } from './identity.ts';
import { limitOf } from './limits.ts';
import { machineId } from './machine.ts';
import type { OpenStackOptions } from './options.ts';
import { generationTag, MANAGED_TAG } from './tags.ts';
import type { ListScope } from '../../src/provision/driver.ts';
import { fewRecords } from '../../src/provision/few-machines.ts';
import { hasStatus } from './errors.ts';

export interface OpenStackPorts {
  readonly pace?: Pace;
  /** Replaces the HTTP transport. */
  readonly send?: Send;
}

/** Regions queried concurrently. */
const REGION_CONCURRENCY = 8;

/** A server and its region. */
export interface RegionServer {
  readonly region: OpenStackRegion;
  readonly server: Server;
}

/** This process's sessions by clock and login, so that the driver and its related modules share a token. */
const SESSIONS = new WeakMap<Pace, Map<string, Session>>();

function sessionFor(login: Login, send: Send, pace: Pace): Session {
  const known = SESSIONS.get(pace) ?? new Map<string, Session>();
  SESSIONS.set(pace, known);
  const key = JSON.stringify(login);
  const session = known.get(key) ?? new Session(login, { send, pace });
  known.set(key, session);
  return session;
}

export class Cloud {
  readonly options: OpenStackOptions;
  readonly access: Access;
  readonly pace: Pace;
  readonly #ports: OpenStackPorts;
  readonly #opened = new Map<string, OpenStackRegion>();
  #session: Session | undefined;
  #send: Send | undefined;

  /** Reads the configured files. Makes no API calls. */
  constructor(options: OpenStackOptions, ports: OpenStackPorts) {
    this.options = options;
    this.#ports = ports;
    this.pace = ports.pace ?? realPace;
    this.access = readAccess(options);
  }

  /** Throws `config` if the credentials are missing or invalid. */
  #login(): { session: Session; send: Send } {
    const { login, problems, ca } = this.access;
    if (login === null) {
      const lines = problems.map(({ key, message }) => `${key ?? 'openstack'}: ${message}`);
      const text =
        lines.length === 1 ? lines[0] : `${lines.length} problems:\n${lines.map((one) => `  ${one}`).join('\n')}`;
      throw new BeltError('config', `openstack: ${text}`, { hint: problems[0]?.hint });
    }
    this.#send ??= this.#ports.send ?? httpSender(ca, this.options.concurrency);
    this.#session ??= sessionFor(login, this.#send, this.pace);
    return { session: this.#session, send: this.#send };
  }

  region(name: string): OpenStackRegion {
    const known = this.#opened.get(name);
    if (known !== undefined) return known;
    const region = new OpenStackRegion(name, {
      ...this.#login(),
      limiter: new RateLimiter({ calls: limitOf(this.options.calls_per_second) }, this.pace),
      pace: this.pace,
      retry: CLOUD_RETRY,
      facts: { ...this.options, region: this.access.region },
      interface: this.access.interface,
    });
    this.#opened.set(name, region);
    return region;
  }

  /** Returns the configured regions, or all of the cloud's. Fails quickly if Keystone is down. */
  async regionNames(signal: AbortSignal): Promise<string[]> {
    const { regions } = this.options;
    if (regions !== undefined) return [...new Set([this.access.region, ...regions])];
    const existing = regionsOf(await this.#login().session.token(signal, LOOK_RETRY), this.access.interface);
    return existing.length === 0 ? [this.access.region] : existing;
  }

  /** Queries each region. Throws only on interruption, or if every region rejects the credentials. */
  async queryRegions<T>(
    names: Iterable<string>,
    queryFn: (region: OpenStackRegion) => Promise<readonly T[]>,
  ): Promise<Answers<T>> {
    const asked = new Set(names);
    const answers = await askEach(asked, REGION_CONCURRENCY, (name) => queryFn(this.region(name)));

    const rejections = [...answers.down.values()].filter(({ code }) => code === 'driver_auth');
    if (rejections[0] !== undefined && answers.down.size === asked.size) throw rejections[0];
    return answers;
  }

  /** Lists something in each region. A region that fails while another one answers is unavailable. */
  async listIn<T>(
    names: readonly string[],
    list: (region: OpenStackRegion) => Promise<readonly T[]>,
  ): Promise<Answers<T>> {
    return judgeRegions(this.options, names, await this.queryRegions(names, (region) => list(region.failFast())));
  }

  /** Lists the tagged servers in all searched regions, or in those that a poll watches. A region that is down fails quickly. */
  async listTagged(tag: string, signal: AbortSignal, scope: ListScope = {}): Promise<Answers<RegionServer>> {
    const watched = scope.regions;
    const filter = { names: scope.named?.names, withoutTags: scope.successors?.generations.map(generationTag) };
    for (const name of watched ?? []) this.options.outages?.end(name);
    return this.listIn(watched ?? (await this.regionNames(signal)), async (region) =>
      (await serversIn(region, tag, signal, filter)).map((server) => ({ region, server })),
    );
  }

  /** Whether the IDs of this region are a few of its many servers. */
  areFew(ids: readonly string[], region: string): boolean {
    return fewRecords(this.options, idsIn(ids, region), region) !== null;
  }

  /** Looks up servers by machine id. */
  async byId(
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<{ found: Map<string, RegionServer>; down: ReadonlyMap<string, BeltError> }> {
    const wanted = new Set(ids);
    const read = (region: OpenStackRegion): Promise<Server[]> =>
      this.areFew(ids, region.name)
        ? gather(idsIn(ids, region.name), REGION_CONCURRENCY, (id) => serverWithId(region, withinRegion(id), signal))
        : serversIn(region, MANAGED_TAG, signal);
    const { found, down } = await this.queryRegions(ids.map(regionOfId), async (region) =>
      (await read(region)).map((server): [string, RegionServer] => [
        machineId(region.name, server.id),
        { region, server },
      ]),
    );
    return { found: new Map(found.filter(([id]) => wanted.has(id))), down };
  }
}

const idsIn = (ids: readonly string[], region: string): string[] => ids.filter((id) => regionOfId(id) === region);

const exists = ({ status }: Server): boolean => status !== 'DELETED' && status !== 'SOFT_DELETED';

/** Empty if the server is gone. */
async function serverWithId(region: OpenStackRegion, id: string, signal: AbortSignal): Promise<Server[]> {
  try {
    const path = `/servers/${encodeURIComponent(id)}`;
    const { server } = await region.read('nova', path, v.object({ server: ServerSchema }), signal);
    return [server].filter(exists);
  } catch (error) {
    if (hasStatus(error, 404)) return [];
    throw error;
  }
}

interface ServerFilter {
  readonly names?: readonly string[] | undefined;
  readonly withoutTags?: readonly string[] | undefined;
}

/** The maximum length of a name pattern. Some proxies in front of Nova limit the request head to 4 KB. */
const PATTERN_MAX = 1_500;

/** Matches the names and also their concatenations, because Nova treats `|` as a literal (`_safe_regex_mysql`). */
const anyOf = (names: readonly string[]): string => `^${names.map((name) => `(${name})?`).join('')}$`;

/**
 * Lists the tagged servers, excluding deleted ones. `names` narrows the query, since Nova takes many seconds to list
 * thousands. The result may still include other names.
 */
export async function serversIn(
  region: OpenStackRegion,
  tag: string,
  signal: AbortSignal,
  { names, withoutTags }: ServerFilter = {},
): Promise<Server[]> {
  const name = names === undefined ? '' : anyOf(names);
  const query: Record<string, string> = { tags: tag };
  if (name !== '' && name.length <= PATTERN_MAX) query['name'] = name;
  if (withoutTags !== undefined) query['not-tags-any'] = withoutTags.join();
  return (await region.all('nova', '/servers/detail', ServerSchema, signal, query)).filter(exists);
}
