/** Checks first that a cloud's API is reachable, through any proxy, so that an offline computer fails in seconds. */
import { once } from 'node:events';
import { connect } from 'node:net';

import { BeltError, cmd } from '../errors.ts';
import { hostOf } from '../net/addresses.ts';
import { otherProxy, proxyFor } from '../http/proxy.ts';
import { PATIENT_CONNECT } from '../net/address-families.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** The connection timeout in ms, including the DNS lookup. */
const CONNECT_MS = 4_000;

/** Throws `driver_unavailable` if `url`, or its proxy, does not accept a connection within four seconds. */
export async function requireApiReachable(
  cloud: string,
  url: string,
  env: Environment,
  signal: AbortSignal,
): Promise<void> {
  const proxy = proxyFor(url, env);
  const { hostname, port, protocol } = proxy ?? new URL(url);
  const host = hostOf(hostname);
  const timeout = AbortSignal.timeout(CONNECT_MS);
  const socket = connect({ host, port: Number(port) || (protocol === 'http:' ? 80 : 443), ...PATIENT_CONNECT });
  try {
    await once(socket, 'connect', { signal: AbortSignal.any([signal, timeout]) });
  } catch (error) {
    signal.throwIfAborted();
    const why = timeout.aborted ? `timed out after ${CONNECT_MS / 1_000}s` : (error as NodeJS.ErrnoException).code;
    const what = proxy === null ? `Failed to connect to ${cloud}` : `Failed to connect to the proxy for ${cloud}`;
    throw new BeltError('driver_unavailable', `${what}: ${host}: ${why}`, {
      cause: error,
      hint: otherProxy(env) ?? cmd`curl -I ${url}`,
    });
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}
