/**
 * EC2's API of one region as belt calls it: one client with the SDK's own retries off, a bucket for each of EC2's
 * limits, and retries in one place. The SDK is loaded when the first region is opened.
 */
import type * as Sdk from '@aws-sdk/client-ec2';
import { BeltError } from '../../src/errors.ts';
import { RateLimiter } from '../../src/concurrency/rate-limit.ts';
import { realPace, type Pace } from '../../src/concurrency/clock.ts';
import { LOOK_RETRY, type RetryPolicy } from '../../src/concurrency/retry.ts';
import { httpAgents } from '../../src/http/proxy.ts';
import { failureOf, type Failure } from './errors.ts';
import { limitsOf } from './limits.ts';
import type { Ec2Options } from './options.ts';
import { callRegion, type RegionApi } from '../../src/provision/region-calls.ts';
import { noteFailedRequest } from '../../src/provision/failed-requests.ts';
import { silenceAwsWarning } from '../../src/http/aws-warning.ts';

export interface Ec2Ports {
  readonly pace?: Pace;
  readonly retry?: RetryPolicy;
}

const PAGE = 1000;
const PAGES_MAX = 100;

/** The tag whose presence says that belt made it. */
export const OURS = 'belt';

/** A failed call with what EC2 called it and whether it may have had its effect. */
export class Ec2Failure extends Error {
  readonly failure: Failure;
  constructor(failure: Failure) {
    super(failure.error.message);
    this.failure = failure;
  }
}

type Command = Parameters<Sdk.EC2Client['send']>[0];

/** A command's schema has its name, which the build does not keep for its class. */
const actionOf = (command: object): string => String((command as { readonly schema?: readonly unknown[] }).schema?.[2]);

const awsUrl = (service: string, region: string): string =>
  `https://${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;

/** The configuration of a client that calls `url`. Without an endpoint in the options, the SDK chooses its own. */
function clientConfig(region: string, url: string, options: Ec2Options) {
  const { access_key_id: accessKeyId, secret_access_key: secretAccessKey, session_token: sessionToken } = options;
  const agents = httpAgents(url, process.env, { keepAlive: true, maxSockets: 16 });
  return {
    region,
    maxAttempts: 1,
    ...(options.endpoint === undefined ? {} : { endpoint: url }),
    ...(accessKeyId === undefined || secretAccessKey === undefined
      ? {}
      : { credentials: { accessKeyId, secretAccessKey, ...(sessionToken === undefined ? {} : { sessionToken }) } }),
    // Without throwOnRequestTimeout the SDK only warns about a request that hangs.
    requestHandler: {
      connectionTimeout: 5_000,
      requestTimeout: 60_000,
      throwOnRequestTimeout: true,
      httpAgent: agents.http,
      httpsAgent: agents.https,
    },
  };
}

export class Ec2Region {
  readonly name: string;
  readonly sdk: typeof import('./sdk.ts');
  /** Where its API is. */
  readonly url: string;
  readonly facts: RegionApi['options'];
  readonly #client: Sdk.EC2Client;
  readonly #limiter: RateLimiter;
  readonly #ports: Ec2Ports;

  private constructor(
    { name, url, facts }: Pick<Ec2Region, 'name' | 'url' | 'facts'>,
    sdk: typeof import('./sdk.ts'),
    client: Sdk.EC2Client,
    limiter: RateLimiter,
    ports: Ec2Ports,
  ) {
    this.name = name;
    this.url = url;
    this.facts = facts;
    this.sdk = sdk;
    this.#client = client;
    this.#ports = ports;
    this.#limiter = limiter;
  }

  /** The same region with less patience when it is down. */
  look(): Ec2Region {
    return new Ec2Region(this, this.sdk, this.#client, this.#limiter, { ...this.#ports, retry: LOOK_RETRY });
  }

  static async open(name: string, options: Ec2Options, ports: Ec2Ports): Promise<Ec2Region> {
    silenceAwsWarning();
    const sdk = await import('./sdk.ts');
    const url = options.endpoint ?? awsUrl('ec2', name);
    const client = new sdk.EC2Client(clientConfig(name, url, options));
    return new Ec2Region(
      { name, url, facts: options },
      sdk,
      client,
      new RateLimiter(limitsOf(options.limit_scale), ports.pace ?? realPace),
      ports,
    );
  }

  /** The same region for the commands of another service. An endpoint outside AWS is an emulator of all services. */
  withService(
    service: string,
    options: Ec2Options,
    connect: (config: ReturnType<typeof clientConfig>) => object,
  ): Ec2Region {
    const isAws = /\.(amazonaws\.com(\.cn)?|api\.aws)$/.test(new URL(this.url).hostname);
    const url = isAws ? awsUrl(service, this.name) : this.url;
    const client = connect(clientConfig(this.name, url, options)) as Sdk.EC2Client;
    // Another service can fail on its own.
    return new Ec2Region({ name: this.name, url, facts: {} }, this.sdk, client, this.#limiter, this.#ports);
  }

  /** What is wrong where neither environment, files nor this machine's role have credentials; null where one has. */
  async lackOfCredentials(): Promise<BeltError | null> {
    try {
      await this.#client.config.credentials();
      return null;
    } catch (error) {
      return failureOf(error).error;
    }
  }

  /** One call, paced and not repeated. Throws {@link Ec2Failure}. */
  async once<Output>(
    bucket: string,
    command: object,
    signal: AbortSignal,
    machines?: { bucket: string; count: number },
  ): Promise<Output> {
    if (machines !== undefined) await this.#limiter.acquire(machines.bucket, machines.count, signal);
    await this.#limiter.acquire(bucket, 1, signal);
    try {
      const output = await this.#client.send(command as Command, { abortSignal: signal });
      // A list is there even when it is empty; the SDK reads a proxy's page as an answer that lacks it.
      if (bucket === 'describe' && Object.keys(output).length <= 1)
        throw Object.assign(new Error(), { code: 'the response contains no list' });
      return output as Output;
    } catch (thrown) {
      const failure = failureOf(thrown, this.name);
      const { httpStatusCode: status, requestId: id } = (thrown as Partial<Sdk.EC2ServiceException>).$metadata ?? {};
      if (!signal.aborted)
        noteFailedRequest(`${actionOf(command)} in ${this.name}`, failure.error.message, { status, id });
      if (failure.error.code === 'driver_throttled') this.#limiter.throttled(machines?.bucket ?? bucket, 2_000);
      throw new Ec2Failure(failure);
    }
  }

  /** Repeats `act` as the policy says. */
  retried<T>(act: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { pace, retry: policy } = this.#ports;
    const api: RegionApi = {
      cloud: 'EC2',
      region: this.name,
      options: this.facts,
      login: () => this.#client.config.credentials(),
      ping: (abortSignal) =>
        this.#client
          .send(new this.sdk.DescribeRegionsCommand({}), { abortSignal })
          .catch((thrown: unknown) => Promise.reject(failureOf(thrown).error)),
    };
    return callRegion(api, act, signal, { pace, policy });
  }

  /** A call that may be repeated. Throws `BeltError`. */
  async call<Output>(
    bucket: string,
    command: object,
    signal: AbortSignal,
    machines?: { bucket: string; count: number },
  ): Promise<Output> {
    const act = async (limit: AbortSignal): Promise<Output> => {
      try {
        return await this.once<Output>(bucket, command, limit, machines);
      } catch (error) {
        throw error instanceof Ec2Failure ? error.failure.error : error;
      }
    };
    return this.retried(act, signal);
  }

  /** Like {@link call}; a failure of one of these codes of EC2 counts as done, and gives undefined. */
  callUnless<Output>(codes: readonly string[], command: object, signal: AbortSignal): Promise<Output | undefined> {
    const act = async (): Promise<Output | undefined> => {
      try {
        return await this.once<Output>('mutate', command, signal);
      } catch (error) {
        if (!(error instanceof Ec2Failure)) throw error;
        if (codes.includes(error.failure.ec2Code)) return undefined;
        throw error.failure.error;
      }
    };
    return this.retried(act, signal);
  }

  /** All instances with the tags, ended ones left out. */
  async instances(
    tags: Readonly<Record<string, string>>,
    signal: AbortSignal,
    more: readonly Sdk.Filter[] = [],
  ): Promise<Sdk.Instance[]> {
    const Filters = [
      ...more,
      { Name: 'instance-state-name', Values: ['pending', 'running', 'stopping', 'stopped'] },
      ...Object.entries(tags).map(([key, value]) => ({ Name: `tag:${key}`, Values: [value] })),
    ];
    const command = new this.sdk.DescribeInstancesCommand({ Filters, MaxResults: PAGE });
    const { Reservations = [] } = await this.describe<Sdk.DescribeInstancesCommandOutput>(command, signal);
    return Reservations.flatMap(({ Instances = [] }) => Instances);
  }

  /**
   * Runs a Describe command to its last page and concatenates the lists. Any page can be empty and still have a next
   * one. Throws `driver` for a list without end.
   */
  async describe<Output>(command: { readonly input: object }, signal: AbortSignal): Promise<Output> {
    const Describe = command.constructor as new (input: object) => object;
    const lists: Record<string, unknown[]> = {};
    let next: object = command;
    for (let page = 0; page < PAGES_MAX; page += 1) {
      const { NextToken, ...reply } = await this.call<{ NextToken?: string }>('describe', next, signal);
      for (const [key, items] of Object.entries(reply)) if (Array.isArray(items)) (lists[key] ??= []).push(...items);
      if (NextToken === undefined || NextToken === '') return lists as Output;
      next = new Describe({ ...command.input, NextToken });
    }
    throw new BeltError('driver', `EC2 returned more than ${PAGES_MAX} pages of results in ${this.name}`);
  }
}

/** A call that neither failed nor made anything. */
export const nothingStarted = (): Ec2Failure =>
  new Ec2Failure({
    effect: 'nothing',
    ec2Code: '',
    error: new BeltError('driver_unavailable', 'EC2 returned no running instances and no error'),
  });
