/** An independent client for the real control plane that `bed` runs, and fault injection for the driver's requests. */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { httpSender, type Send } from '../../../drivers/openstack/http.ts';
import { FaultPlan } from '../../fakes/fault-plan.ts';
import { NoAnswer } from '../../../src/http/send.ts';

/** The data directory of `bed`. */
export const BED = process.env['BED'] ?? '/var/lib/belt-openstack';

interface Entry {
  readonly auth: Readonly<Record<string, string>>;
}
export const clouds = (): Readonly<Record<string, Entry>> =>
  (JSON.parse(readFileSync(path.join(BED, 'clouds.yaml'), 'utf8')) as { clouds: Record<string, Entry> }).clouds;

/** A minimal `fetch` client that shares no code with the driver. */
export class Probe {
  readonly #token: string;
  readonly #urls: ReadonlyMap<string, string>;
  readonly project: string;

  private constructor(token: string, urls: ReadonlyMap<string, string>, project: string) {
    this.#token = token;
    this.#urls = urls;
    this.project = project;
  }

  static async login(cloud: string): Promise<Probe> {
    const { auth_url, username, password, project_name } = clouds()[cloud]?.auth ?? {};
    const domain = { name: 'Default' };
    const auth = {
      identity: { methods: ['password'], password: { user: { name: username, domain, password } } },
      scope: { project: { name: project_name, domain } },
    };
    const response = await fetch(`${auth_url}/auth/tokens`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ auth }),
    });
    const { token } = (await response.json()) as {
      token: { project: { id: string }; catalog: { type: string; endpoints: { interface: string; url: string }[] }[] };
    };
    const urls = token.catalog.map(({ type, endpoints }): [string, string] => [
      type,
      endpoints.find((one) => one.interface === 'public')?.url ?? '',
    ]);
    return new Probe(response.headers.get('x-subject-token') ?? '', new Map(urls), token.project.id);
  }

  async request<T>(method: string, service: string, at: string, body?: object): Promise<T> {
    const response = await fetch(`${this.#urls.get(service)}${at}`, {
      method,
      headers: {
        'x-auth-token': this.#token,
        'content-type': 'application/json',
        'openstack-api-version': 'compute 2.79',
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    if (response.status >= 400) throw new Error(`${method} ${at}: ${response.status} ${text.slice(0, 300)}`);
    return (text === '' ? undefined : JSON.parse(text)) as T;
  }
}

/** The network between driver and cloud. */
export interface FaultyTransport {
  readonly send: Send;
  readonly faults: FaultPlan;
  /** The page size to request. */
  pageSize: number;
  /** Corrupts every password and token in transit. */
  corruptsCredentials: boolean;
}

/** Forwards requests to the real cloud, and injects proxy errors and lost responses. */
export function faultyTransport(): FaultyTransport {
  const faults = new FaultPlan();
  const send = httpSender(undefined, 8);
  const state: FaultyTransport = {
    faults,
    pageSize: 1000,
    corruptsCredentials: false,
    send: async (call, signal) => {
      const fault = faults.take({ method: call.method, path: call.url.pathname, name: nameOf(call) });
      if (fault?.kind === 'answer')
        return { status: fault.status, headers: { ...fault.headers }, body: fault.body ?? '' };
      const url = new URL(call.url);
      if (url.searchParams.has('limit')) url.searchParams.set('limit', String(state.pageSize));
      const corrupted = state.corruptsCredentials
        ? {
            headers: { ...call.headers, 'x-auth-token': 'invalid' },
            ...(call.body === undefined ? {} : { body: call.body.replaceAll('"password":"', '"password":"invalid') }),
          }
        : {};
      const response = await send({ ...call, url, ...corrupted }, signal);
      if (fault?.kind === 'lost-reply') throw new NoAnswer('ECONNRESET', false);
      if (fault?.kind === 'slow') await new Promise((resolve) => setTimeout(resolve, fault.delayMs));
      return response;
    },
  };
  return state;
}

/** `POST servers`, `POST servers/action`, `GET servers`. */
function nameOf({ method, url }: { readonly method: string; readonly url: URL }): string {
  const [kind = '', , sub] = url.pathname.replace(/^\/v[\d.]+\//, '').split('/');
  return `${method} ${kind}${sub === undefined ? '' : `/${sub}`}`;
}
