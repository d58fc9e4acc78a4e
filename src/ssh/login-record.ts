/** Records what a server sends until the login succeeds, so that a failure can be diagnosed. */
import type { Duplex } from 'node:stream';
import type { AuthenticationType, AuthHandlerMiddleware, Client, ParsedKey } from 'ssh2';
import type { SeenServer } from './connect-error.ts';
import { type Offers, OPENING_MAX, readOpening } from './opening.ts';

/** The maximum length of the recorded banner, in characters. */
const BANNER_MAX = 2_000;

export class LoginRecord {
  readonly #ours: Offers;
  readonly #onData = (bytes: Buffer): void => {
    if (this.#opening.length < OPENING_MAX)
      this.#opening = Buffer.concat([this.#opening, bytes]).subarray(0, OPENING_MAX);
  };
  #isConnected = false;
  #opening: Buffer = Buffer.alloc(0);
  #banner = '';
  #asked = false;
  #methods: readonly string[] | null = null;
  #partial = false;

  /** `ours` is only required to diagnose a mismatch of algorithms. */
  constructor(ours: Offers = { kex: [], hostKey: [], cipher: [], mac: [] }) {
    this.#ours = ours;
  }

  /** Starts recording. Call after the socket has connected and before the client starts. */
  listenTo(socket: Duplex, client: Client): void {
    this.#isConnected = true;
    // A data listener puts the socket in flowing mode, so wait for the client's own listener. The client adds that one
    // when it first uses its ciphers.
    const begin = (event: string | symbol): void => {
      if (event !== 'data') return;
      socket.off('newListener', begin);
      socket.on('data', this.#onData);
    };
    socket.on('newListener', begin);
    client.on('banner', (text: string) => {
      this.#banner = (this.#banner + text).slice(0, BANNER_MAX);
    });
  }

  /** Stops recording and discards the recorded bytes after a successful login. */
  done(socket: Duplex): void {
    socket.off('data', this.#onData);
    this.#opening = Buffer.alloc(0);
  }

  /** Offers the key once. A `none` probe costs a round trip, and retries count (MaxAuthTries, PerSourcePenalties). */
  authHandler(key: { readonly type: 'publickey'; readonly username: string; readonly key: ParsedKey }) {
    const handler: AuthHandlerMiddleware = (methods, partial, next) => {
      if (!this.#asked) {
        this.#asked = true;
        next(key as unknown as AuthenticationType);
        return;
      }
      this.#methods = methods ?? null;
      this.#partial = partial === true;
      // `false` means that no methods are left to try. ssh2's types omit this value.
      next(false as unknown as AuthenticationType);
    };
    return handler;
  }

  /** Returns what the server sent, or undefined if no connection was established. */
  seen(): SeenServer | undefined {
    if (!this.#isConnected) return undefined;
    return {
      opening: readOpening(this.#opening),
      ours: this.#ours,
      banner: this.#banner,
      asked: this.#asked,
      methods: this.#methods,
      partial: this.#partial,
    };
  }
}
