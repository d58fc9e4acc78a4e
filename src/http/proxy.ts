/** Selects the HTTP proxy for a URL from HTTPS_PROXY, HTTP_PROXY, ALL_PROXY and NO_PROXY. */
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import type { SecureContext } from 'node:tls';

import { BeltError } from '../errors.ts';
import { hostOf } from '../net/addresses.ts';
import { contains, parseCidr } from '../net/cidr.ts';
import { PATIENT_CONNECT } from '../net/address-families.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export interface Agents {
  readonly http: HttpAgent;
  readonly https: HttpsAgent;
}

/** A variable's value, in lower or upper case. */
const readValue = (name: string, env: Environment): string | undefined =>
  env[name.toLowerCase()] || env[name] || undefined;

/** The variable that names the proxy for calls of the protocol. */
const variableFor = (protocol: string, env: Environment): string | undefined =>
  [protocol === 'http:' ? 'HTTP_PROXY' : 'HTTPS_PROXY', 'ALL_PROXY'].find((one) => readValue(one, env) !== undefined);

/** Only HTTP proxies are supported. With another type, such as `socks5://`, requests are sent directly. */
const isOther = (proxy: string): boolean => /^(?!https?:)[\w+.-]+:\/\//i.test(proxy);

/** A hint if the environment specifies an unsupported proxy. */
export function otherProxy(env: Environment): string | undefined {
  const name = variableFor('https:', env);
  return name !== undefined && isOther(readValue(name, env) ?? '')
    ? `belt only supports HTTP proxies, but ${name} specifies another type. Set HTTPS_PROXY=http://HOST:PORT.`
    : undefined;
}

/** The proxy for `url`, or null if there is none or NO_PROXY lists the host. Throws `config` for an invalid one. */
export function proxyFor(url: string, env: Environment): URL | null {
  const { protocol, hostname } = new URL(url);
  const name = variableFor(protocol, env);
  if (name === undefined || isExcepted(hostOf(hostname), readValue('NO_PROXY', env) ?? '')) return null;
  const proxy = readValue(name, env) ?? '';
  if (isOther(proxy)) return null;
  const text = proxy.includes('://') ? proxy : `http://${proxy}`;
  if (URL.canParse(text)) return new URL(text);
  throw new BeltError('config', `Invalid proxy URL in ${name}`, {
    hint: `Set ${name}=http://HOST:PORT or http://USER:PASSWORD@HOST:PORT. In a password, write # as %23, / as %2F and @ as %40.`,
  });
}

/** Whether the list contains the host's name, one of its domains, or a network with its address. */
function isExcepted(host: string, list: string): boolean {
  const address = parseCidr(host);
  return list.split(/[\s,]+/).some((text) => {
    const one = hostOf(text.toLowerCase().replace(/^\*?\./, ''));
    const block = parseCidr(one);
    if (block !== null) return address !== null && contains(block, address);
    return one === '*' || (one !== '' && (host === one || host.endsWith(`.${one}`)));
  });
}

interface AgentSettings {
  readonly maxSockets?: number;
  readonly keepAlive?: boolean;
  readonly secureContext?: SecureContext;
}

/** The agents for `url`, with or without a proxy. `idleMs` limits how long a direct connection stays open unused. */
export function httpAgents(url: string, env: Environment, options: AgentSettings = {}, idleMs?: number): Agents {
  const direct = { ...options, ...PATIENT_CONNECT, timeout: idleMs };
  return proxyAgents(url, env, options) ?? { http: new HttpAgent(direct), https: new HttpsAgent(direct) };
}

/** The agents that send requests for `url` through its proxy, or null if it has none. */
export function proxyAgents(url: string, env: Environment, given: AgentSettings = {}): Agents | null {
  const proxy = proxyFor(url, env)?.href;
  if (proxy === undefined) return null;

  const settings = { ...given, ...PATIENT_CONNECT, proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } };
  return { http: new HttpAgent(settings), https: new HttpsAgent(settings) };
}
