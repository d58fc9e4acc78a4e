/** Checks first that a cloud's API is reachable, through any proxy, so that an offline computer fails in seconds. */
import { once } from 'node:events';
import { Agent as HttpAgent } from 'node:http';
import { Agent } from 'node:https';
import { connect } from 'node:net';

import { BeltError, cmd } from '../errors.ts';
import { hostOf } from '../net/addresses.ts';
import { contains, parseCidr } from '../net/cidr.ts';
import type { Command } from '../hint.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** A connection is given this long, milliseconds; looking up the name is part of it. */
const CONNECT_MS = 4_000;

/** A variable's value, whichever way it is written. */
const readValue = (name: string, env: Environment): string | undefined =>
  env[name.toLowerCase()] || env[name] || undefined;

/** The variable that names the proxy for calls of the protocol. */
const variableFor = (protocol: string, env: Environment): string | undefined =>
  [protocol === 'http:' ? 'HTTP_PROXY' : 'HTTPS_PROXY', 'ALL_PROXY'].find((one) => readValue(one, env) !== undefined);

/** Node.js speaks to HTTP proxies only: past another one, such as `socks5://`, a cloud is asked directly. */
const isOther = (proxy: string): boolean => /^(?!https?:)[\w+.-]+:\/\//i.test(proxy);

/** What gets further who has only such a proxy; undefined for all others. */
export function otherProxy(env: Environment): string | undefined {
  const name = variableFor('https:', env);
  return name !== undefined && isOther(readValue(name, env) ?? '')
    ? `belt only supports HTTP proxies, but ${name} specifies another type. Set HTTPS_PROXY=http://HOST:PORT.`
    : undefined;
}

/** The proxy for `url`, null where there is none or NO_PROXY excepts the host. Throws `config` for what is none. */
function proxyFor(url: string, env: Environment): URL | null {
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

/** Whether a list has the host: by its name, a domain that it is of, or a network that its address lies in. */
function isExcepted(host: string, list: string): boolean {
  const address = parseCidr(host);
  return list.split(/[\s,]+/).some((text) => {
    const one = hostOf(text.toLowerCase().replace(/^\*?\./, ''));
    const block = parseCidr(one);
    if (block !== null) return address !== null && contains(block, address);
    return one === '*' || (one !== '' && (host === one || host.endsWith(`.${one}`)));
  });
}

/** Agents for an HTTP client that knows no proxies itself; null where none is set. Node 24.5 and newer. */
export function proxyAgents(
  url: string,
  env: Environment,
  options: { readonly maxSockets?: number; readonly keepAlive?: boolean; readonly ca?: string[] } = {},
): { readonly http: HttpAgent; readonly https: Agent } | null {
  const proxy = proxyFor(url, env)?.href;
  if (proxy === undefined) return null;
  const settings = { ...options, proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } };
  return { http: new HttpAgent(settings), https: new Agent(settings) };
}

/** Throws `driver_unavailable` where `url`, or the proxy before it, takes no connection within four seconds. */
export async function needAnswer(cloud: string, url: string, env: Environment, signal: AbortSignal): Promise<void> {
  const proxy = proxyFor(url, env);
  const { hostname, port, protocol } = proxy ?? new URL(url);
  const host = hostOf(hostname);
  const late = AbortSignal.timeout(CONNECT_MS);
  const socket = connect({ host, port: Number(port) || (protocol === 'http:' ? 80 : 443) });
  try {
    await once(socket, 'connect', { signal: AbortSignal.any([signal, late]) });
  } catch (error) {
    signal.throwIfAborted();
    const why = late.aborted ? `timed out after ${CONNECT_MS / 1_000}s` : (error as NodeJS.ErrnoException).code;
    const what = proxy === null ? `Failed to connect to ${cloud}` : `Failed to connect to the proxy for ${cloud}`;
    throw new BeltError('driver_unavailable', `${what}: ${host}: ${why}`, {
      cause: error,
      hint: otherProxy(env) ?? cmd`curl -I ${url}`,
    });
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}

/** The command that reads variables without echo, which keeps secrets out of command lines and shell history. */
export function askFor(...names: string[]): Command {
  return names.flatMap((name) => cmd`&& read -rs ${name} && export ${name}`).slice(1);
}
