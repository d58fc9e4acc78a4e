/**
 * Azure Resource Manager as belt calls it: one client of each SDK with its retries off, a bucket for each limit,
 * retries in one place. Long operations are begun and then watched by listing, never by a poller each. The SDKs are
 * loaded when the first method needs them.
 */
import { readFileSync } from 'node:fs';
import type { ComputeManagementClient } from '@azure/arm-compute';
import type { NetworkManagementClient } from '@azure/arm-network';
import type { ResourceManagementClient } from '@azure/arm-resources';
import { BeltError } from '../../src/errors.ts';
import { RateLimiter } from '../../src/concurrency/rate-limit.ts';
import { realPace, type Pace } from '../../src/concurrency/clock.ts';
import { LOOK_RETRY, withRetry, type RetryPolicy } from '../../src/concurrency/retry.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import { credentialOf } from './credential.ts';
import { failureOf, noteFailure, UnregisteredProvider } from './errors.ts';
import { limitsOf } from './limits.ts';
import type { AzureOptions } from './options.ts';
import { boundRequests, wayThere } from './pipeline.ts';
import { onceRegistered, registrationError } from './providers.ts';
import { Outages } from '../../src/provision/outages.ts';
import { callRegion, type RegionApi } from '../../src/provision/region-calls.ts';

export interface AzurePorts {
  readonly pace?: Pace;
  readonly retry?: RetryPolicy;
  /**
   * Between two looks at an operation that is waited for, ms; 1,000 when left out: sixteen at once stay below what ARM
   * takes.
   */
  readonly operationPollMs?: number;
  /** What one request is given, ms; 60,000 when left out. The SDKs have no limit of their own. */
  readonly requestTimeoutMs?: number;
  /** See {@link AzureApi.inGroup}. */
  readonly hasGroup?: boolean;
  /** See {@link AzureApi.withRegions}. */
  readonly regions?: readonly string[];
}

export type Lane =
  'putVm' | 'changeVm' | 'deleteVm' | 'listVm' | 'putSet' | 'networkWrite' | 'networkRead' | 'group' | 'groupRead';
/** Every call passes ARM's front door as well as its own provider's. */
const DOOR: Readonly<Record<Lane, string>> = {
  putVm: 'armWrite',
  changeVm: 'armWrite',
  deleteVm: 'armDelete',
  listVm: 'armRead',
  putSet: 'armWrite',
  networkWrite: 'armWrite',
  networkRead: 'armRead',
  group: 'armWrite',
  groupRead: 'armRead',
};

/** Calls under way at once. */
export const CONCURRENCY = 16;

export type PagedList<T> = { byPage(settings?: { continuationToken?: string }): AsyncIterableIterator<T[]> };

interface Clients {
  readonly compute: ComputeManagementClient;
  readonly network: NetworkManagementClient;
  readonly resources: ResourceManagementClient;
  readonly subscription: string;
  readonly watch: Pick<RegionApi, 'login'> & { readonly options: AzureOptions & { readonly outages: Outages } };
  /** Resource provider registrations that this process has started, by namespace. */
  readonly registrations: Map<string, Promise<unknown>>;
}

export class AzureApi implements Clients {
  readonly compute: ComputeManagementClient;
  readonly network: NetworkManagementClient;
  readonly resources: ResourceManagementClient;
  readonly subscription: string;
  readonly registrations: Clients['registrations'];
  readonly watch: Clients['watch'];
  /** How networks and addresses, which take seconds, are waited for. */
  readonly wait: { updateIntervalInMs: number };
  readonly #limiter: RateLimiter;
  readonly #ports: AzurePorts;

  private constructor(clients: Clients, limiter: RateLimiter, ports: AzurePorts) {
    this.compute = clients.compute;
    this.network = clients.network;
    this.resources = clients.resources;
    this.subscription = clients.subscription;
    this.registrations = clients.registrations;
    this.watch = clients.watch;
    this.#ports = ports;
    this.wait = { updateIntervalInMs: ports.operationPollMs ?? 1_000 };
    this.#limiter = limiter;
  }

  get outages(): Outages {
    return this.watch.options.outages;
  }

  /** The regions in which the cluster has or orders machines, and the configured one. */
  get regions(): string[] {
    const { region, recorded = [] } = this.watch.options;
    return [...new Set([region, ...recorded, ...(this.#ports.regions ?? [])])];
  }

  get isLook(): boolean {
    return this.#ports.retry === LOOK_RETRY;
  }

  /** The same subscription for an order in these regions. */
  withRegions(regions: readonly string[]): AzureApi {
    return new AzureApi(this, this.#limiter, { ...this.#ports, regions });
  }

  /** The same subscription with less patience when it is down. */
  look(): AzureApi {
    return new AzureApi(this, this.#limiter, { ...this.#ports, retry: LOOK_RETRY });
  }

  /** Runs a short query that one region answers, and gives up within seconds if that region is down. */
  lookIn<T>(
    region: string,
    query: (api: AzureApi, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const once = new AzureApi(this, this.#limiter, { ...this.#ports, retry: { ...LOOK_RETRY, attempts: 1 } });
    const retry = { pace: this.#ports.pace, policy: LOOK_RETRY };
    const ping = (abortSignal: AbortSignal): Promise<unknown> => {
      const firstPage = () => this.compute.virtualMachines.listByLocation(region, { abortSignal }).byPage().next();
      return firstPage().catch((thrown: unknown) => Promise.reject(failureOf(thrown)));
    };
    return callRegion({ cloud: 'Azure', region, ping, ...this.watch }, (limit) => query(once, limit), signal, retry);
  }

  /** For calls in a group that is there: other regions of Azure's own learn of a new one seconds late. */
  inGroup(): AzureApi {
    return new AzureApi(this, this.#limiter, { ...this.#ports, hasGroup: true });
  }

  /** Loads the SDKs. Throws `config` without a subscription. */
  static async open(options: AzureOptions, ports: AzurePorts): Promise<AzureApi> {
    const subscription = options.subscription_id;
    if (subscription === undefined)
      throw new BeltError('config', 'An Azure subscription ID is required', { hint: askFor('AZURE_SUBSCRIPTION_ID') });
    const [compute, network, resources, identity] = await Promise.all([
      import('@azure/arm-compute'),
      import('@azure/arm-network'),
      import('@azure/arm-resources'),
      import('@azure/identity'),
    ]);
    const way = wayThere(options.ca_file === undefined ? undefined : readFileSync(options.ca_file, 'utf8'));
    const credential = credentialOf(identity, options, way);
    const common = {
      ...way,
      ...(options.endpoint === undefined ? {} : { endpoint: options.endpoint }),
      retryOptions: { maxRetries: 0 },
    };
    const clients = {
      compute: new compute.ComputeManagementClient(credential, subscription, common),
      network: new network.NetworkManagementClient(credential, subscription, common),
      resources: new resources.ResourceManagementClient(credential, subscription, common),
    };
    for (const { pipeline } of Object.values(clients)) boundRequests(pipeline, ports.requestTimeoutMs);
    const watch = {
      options: { ...options, outages: options.outages ?? new Outages() },
      login: () => credential.getToken('https://management.azure.com/.default'),
    };
    const shared = { ...clients, watch, subscription, registrations: new Map() };
    return new AzureApi(shared, new RateLimiter(limitsOf(options.limit_scale), ports.pace ?? realPace), ports);
  }

  /** Runs a call with retries. A write registers its resource provider if necessary. Throws `BeltError`. */
  async call<T>(lane: Lane, act: () => Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await this.#retried(lane, act, signal);
    } catch (error) {
      if (!(error instanceof UnregisteredProvider) || DOOR[lane] !== 'armWrite') throw error;
      await this.register(error.namespace, signal);
      return onceRegistered(() => this.#retried(lane, act, signal), this.#ports.pace ?? realPace, signal);
    }
  }

  /** Starts the registration of a resource provider, once. Throws `driver_auth` if the role may not. */
  register(namespace: string, signal: AbortSignal): Promise<unknown> {
    const request = () => this.resources.providers.register(namespace, { abortSignal: signal });
    const started =
      this.registrations.get(namespace) ??
      this.#retried('group', request, signal).catch((thrown: unknown) =>
        Promise.reject(registrationError(thrown, namespace)),
      );
    this.registrations.set(namespace, started);
    return started;
  }

  async #retried<T>(lane: Lane, act: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { pace, retry: policy } = this.#ports;
    return withRetry(
      async () => {
        await this.#limiter.acquire(lane, 1, signal);
        await this.#limiter.acquire(DOOR[lane], 1, signal);
        try {
          return await act();
        } catch (thrown) {
          const error = failureOf(thrown, signal);
          if (!signal.aborted) noteFailure(thrown, error);
          if (error.code === 'driver_throttled') this.#limiter.throttled(lane, error.retryAfterMs ?? 5_000);
          const { message, reason } = error;
          if (this.#ports.hasGroup === true && reason === 'ResourceGroupNotFound')
            throw new BeltError('driver_unavailable', message, { reason, retryAfterMs: 2_000 });
          throw error;
        }
      },
      signal,
      { pace, policy },
    );
  }

  /**
   * What `keep` takes of all items of a list in pages: of thousands, whole ones are more than a small computer has room
   * for. Each page is a call of its own to the limits, and a page that fails is asked for again.
   */
  async all<T, K = T>(
    lane: Lane,
    list: () => PagedList<T>,
    signal: AbortSignal,
    keep: (item: T) => K = (item) => item as unknown as K,
  ): Promise<K[]> {
    const found: K[] = [];
    let continuationToken: string | undefined;
    for (let page = 0; page < 1_000; page += 1) {
      const items = await this.call(
        lane,
        async () =>
          (
            await list()
              .byPage(continuationToken === undefined ? {} : { continuationToken })
              .next()
          ).value as (T[] & { continuationToken?: string }) | undefined,
        signal,
      );
      if (items === undefined) return found;
      found.push(...items.map(keep));
      continuationToken = items.continuationToken;
      if (continuationToken === undefined || continuationToken === '') return found;
    }
    throw new BeltError('driver', 'Azure returned more than 1,000 pages of results');
  }
}
