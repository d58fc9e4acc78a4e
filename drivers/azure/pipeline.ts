/** HTTP policies for the Azure SDKs: proxies, timeouts and response checks. */
import type { ComputeManagementClient } from '@azure/arm-compute';
import type { ResourceManagementClient } from '@azure/arm-resources';
import { type Agents, httpAgents } from '../../src/http/proxy.ts';

/** The timeout of one request. The SDKs have none of their own. */
const REQUEST_TIMEOUT_MS = 60_000;

type Policy = Parameters<ResourceManagementClient['pipeline']['addPolicy']>[0];

/** Rejects a proxy's page with status 200, which the SDK would parse as a resource without an id. */
const onlyJson: Policy['sendRequest'] = async (request, next) => {
  const response = await next(request);
  const isPage = response.status < 300 && /html/.test(response.headers.get('content-type') ?? '');
  if (isPage) throw Object.assign(new Error('received an HTML page, probably from a proxy'), { name: 'ProxyPage' });
  return response;
};

/** The body of each request's last error. For a list, the SDK's error has a message of its own instead. */
const ERROR_BODIES = new WeakMap<object, string>();

export const errorBodyOf = (request: object | undefined): string | undefined => request && ERROR_BODIES.get(request);

const keepErrorBody: Policy['sendRequest'] = async (request, next) => {
  const response = await next(request);
  if (response.status >= 400 && response.bodyAsText) ERROR_BODIES.set(response.request, response.bodyAsText);
  return response;
};

/** The SDK repeats a PUT's headers when it polls the operation, but by then the resource has a new ETag. */
const unconditionalPolls: Policy['sendRequest'] = (request, next) => {
  if (request.method === 'GET') request.headers.delete('if-match');
  return next(request);
};

/** The SDK's `timeout` only covers the response headers, and keeps the process alive after a broken connection. */
function timeoutPolicy(ms: number): Policy['sendRequest'] {
  return async (request, next) => {
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), ms);
    const { abortSignal } = request;
    request.abortSignal =
      abortSignal === undefined ? late.signal : AbortSignal.any([abortSignal as AbortSignal, late.signal]);
    try {
      return await next(request);
    } finally {
      clearTimeout(timer);
    }
  };
}

/**
 * The SDKs' transport options. Their own proxy handling supports neither addresses without `http://`, domains in
 * NO_PROXY, nor `ca`. `proxyOptions` disables it, and the policy selects the proxy as for other clouds.
 */
export function wayThere(ca: string | undefined) {
  const agents = new Map<string, Agents>();
  const settings = { keepAlive: true, ...(ca === undefined ? {} : { ca: [ca] }) };
  const sendRequest: Policy['sendRequest'] = (request, next) => {
    const { origin, protocol } = new URL(request.url);
    const own = agents.get(origin) ?? httpAgents(origin, process.env, settings);
    agents.set(origin, own);
    request.agent = protocol === 'http:' ? own.http : own.https;
    return next(request);
  };
  return {
    ...(ca === undefined ? {} : { tlsOptions: { ca } }),
    proxyOptions: { host: 'http://localhost', port: 1 },
    additionalPolicies: [{ policy: { name: 'wayThere', sendRequest }, position: 'perCall' as const }],
  };
}

/** Adds a request timeout, and rejects responses that are not JSON. */
export function boundRequests(
  pipeline: ComputeManagementClient['pipeline'],
  requestTimeoutMs = REQUEST_TIMEOUT_MS,
): void {
  pipeline.addPolicy({ name: 'requestTimeout', sendRequest: timeoutPolicy(requestTimeoutMs) });
  pipeline.addPolicy({ name: 'onlyJson', sendRequest: onlyJson }, { afterPhase: 'Deserialize' });
  pipeline.addPolicy({ name: 'keepErrorBody', sendRequest: keepErrorBody }, { afterPhase: 'Sign' });
  pipeline.addPolicy({ name: 'unconditionalPolls', sendRequest: unconditionalPolls });
}
