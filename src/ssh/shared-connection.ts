/** Connections to a machine that share one login. */
import type { Duplex } from 'node:stream';

import { BeltError, isBeltError } from '../errors.ts';
import { NO_SESSION } from './channel.ts';
import { connectionOf, logIn, privateKeyOf, type SshConnection, type SshConnectOptions } from './client.ts';
import { isPinned } from './host-key.ts';
import { acquireLogin, type Login, type LoginRequest } from './logins.ts';

/** A loaded server can take much longer to log a user in than to accept the TCP connection, ms. */
export const LOGIN_MS = 45_000;

/** A key that was learned over a login is only as trustworthy as that login, so a new login would prove nothing more. */
const newHostKeys = new WeakMap<Login['client'], string>();

/** The logins that were opened in advance, and that nobody has used yet. */
const unusedLogins = new WeakSet<Login['client']>();
/** How long such a login is used without a check, ms. */
const FRESH_MS = 10_000;

interface Sharing extends Pick<LoginRequest, 'route' | 'endpoint'> {
  /** Opens the transport. Its time does not count against the login's. */
  readonly dial: () => Promise<Duplex>;
}

/** As `connectSsh()`. Closing the connection ends its commands and forwardings, and leaves the login to others. */
export async function connectShared(options: SshConnectOptions, sharing: Sharing): Promise<SshConnection> {
  const { route, endpoint, dial } = sharing;
  const machine = options.machine ?? options.host;
  const { publicKey } = privateKeyOf(options);
  const open = async (): Promise<Login> => {
    const transport = dial();
    await transport.catch(() => undefined);
    const login = await logIn({ timeoutMs: LOGIN_MS, ...options, via: () => transport });
    if (options.isAhead === true) unusedLogins.add(login.client);
    return login;
  };
  const skipsCheck = ({ client, silentMs }: Login): boolean =>
    options.isAhead === true || (unusedLogins.delete(client) && silentMs() < FRESH_MS);
  const accepts = ({ client, credential, hostKey }: Login): boolean =>
    !options.forceLogin &&
    credential === publicKey &&
    (options.hostKey === 'first-sight' ||
      isPinned(options.hostKey.pinned, hostKey) ||
      options.hostKey.pinned.some((key) => key === newHostKeys.get(client)));

  const shared = await acquireLogin({ route, endpoint, accepts, open, skipsCheck });
  const connection = connectionOf(shared, machine);
  const ended = new AbortController();
  const onEnd = (act: () => void): void => ended.signal.addEventListener('abort', act, { once: true });

  // sshd limits the sessions of one login (MaxSessions), and other connections may have used them up.
  let own: Promise<SshConnection> | undefined;
  const inSession = async <T>(start: (on: SshConnection) => Promise<T>): Promise<T> => {
    ended.signal.throwIfAborted();
    try {
      return await start(own === undefined ? connection : await own);
    } catch (error) {
      if (!isBeltError(error, 'remote_command') || error.reason !== NO_SESSION) throw error;
      own ??= open().then((login) => connectionOf(login, machine));
      return start(await own);
    }
  };

  const close = async (): Promise<void> => {
    ended.abort(new BeltError('unreachable', `The connection to ${machine} is closed`, { machine }));
    shared.release();
    await (await own?.catch(() => undefined))?.close();
  };
  return {
    hostKey: shared.hostKey,
    machine,
    exec: (command, { signal, ...more } = {}) =>
      inSession((on) => on.exec(command, { ...more, signal: AbortSignal.any([ended.signal, signal ?? ended.signal]) })),
    async stream(command, streamOptions) {
      const stream = await inSession((on) => on.stream(command, streamOptions));
      const closeStream = (): void => stream.close();
      onEnd(closeStream);
      stream.exit.finally(() => ended.signal.removeEventListener('abort', closeStream)).catch(() => {});
      return stream;
    },
    async forward(host, port) {
      const channel = await connection.forward(host, port);
      const closeChannel = (): void => void channel.destroy();
      onEnd(closeChannel);
      return channel.once('close', () => ended.signal.removeEventListener('abort', closeChannel));
    },
    noteNewHostKey: (key) => void (own === undefined && newHostKeys.set(shared.client, key)),
    closed: Promise.race([shared.closed, new Promise<void>((resolve) => onEnd(resolve))]),
    close,
    [Symbol.asyncDispose]: close,
  };
}
