/** Connections to managers, for calls of one agent to another: dialed when needed, kept while used, one per manager. */
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

import { dialAddress } from '../protocol/endpoint.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { CallName, CallParams, CallResult } from '../protocol/calls.ts';
import { DialContext } from './dial-context.ts';
import { dial, type CallClient, type CallDialOptions, type CallOptions } from './client.ts';
import type { HandshakeOptions } from './handshake.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import type { Clock } from '../../concurrency/clock.ts';
import { peerOf, type Credentials, type Identify } from '../transport/tls-identity.ts';

export interface ManagerConnectionsOptions {
  readonly clock: Clock;
  /** Asked at each dial, so that a renewed certificate is used from then on. */
  readonly credentials: () => Credentials;
  readonly identify: Identify;
  /** Networks in which this machine reaches managers by their private addresses. */
  readonly networks: () => readonly string[];
  /** The manager at the address where an operator says that it is now, else as it is. */
  readonly moved?: (manager: ManagerAddress) => ManagerAddress;
  /** A manager shows a root we do not know; resolves when it is known, rejects when it must not be. */
  readonly onUnknownRoot: (manager: ManagerAddress) => Promise<void>;
}

type DialPatience = Pick<HandshakeOptions, 'timeoutMs' | 'handshakeMs'> & Pick<CallDialOptions, 'isPatient'>;

/** A manager that takes longer is as good as down. */
const PATIENCE: DialPatience = { timeoutMs: 2000 };
/** OpenSSL's verdicts on a chain that ends in a root that is not among ours. */
const UNKNOWN_ROOT = /SELF_SIGNED_CERT_IN_CHAIN|UNABLE_TO_(GET_ISSUER_CERT|VERIFY_LEAF)/;

export class ManagerConnections {
  readonly #options: ManagerConnectionsOptions;
  readonly #open = new Map<string, Promise<CallClient>>();
  readonly #context = new DialContext();
  /** What managers have shown: a client's socket tells its peer's certificate only once (Node.js 24). */
  readonly #shown = new WeakMap<TLSSocket, X509Certificate>();

  constructor(options: ManagerConnectionsOptions) {
    this.#options = options;
  }

  /**
   * Makes a call on the connection to `manager`. Rejects with `unreachable` where it does not answer, `certificate`
   * where it is another node.
   */
  async call<N extends CallName>(
    manager: ManagerAddress,
    name: N,
    params: CallParams<N>,
    options: CallOptions = {},
  ): Promise<CallResult<N>> {
    return (await this.connect(manager)).call(name, params, options);
  }

  /**
   * The first answer of `managers`, asked one after another: the next is asked where one is unreachable, has no
   * quorum, or is no longer that manager.
   */
  async any<N extends CallName>(
    managers: readonly ManagerAddress[],
    name: N,
    params: CallParams<N>,
    options: CallOptions = {},
  ): Promise<CallResult<N>> {
    let last = new BeltError('unreachable', 'No manager is known');
    let untrusted: BeltError | undefined;
    for (const manager of managers) {
      let client: CallClient | undefined;
      try {
        client = await this.connect(manager);
        return await client.call(name, params, options);
      } catch (error) {
        if (!isBeltError(error)) throw error;
        if (error.retryable) last = error;
        else if (client === undefined && error.code === 'certificate') untrusted ??= error;
        else throw error;
      }
    }
    throw untrusted ?? last;
  }

  connect(named: ManagerAddress): Promise<CallClient> {
    const manager = this.#moved(named);
    // A new manager can have the address of a destroyed one, and each connection is verified for one node.
    const key = `${manager.id} ${manager.address}`;
    const known = this.#open.get(key);
    if (known !== undefined) return known;
    const fresh = this.dial(manager);
    this.#open.set(key, fresh);
    const forget = (): void => {
      if (this.#open.get(key) === fresh) this.#open.delete(key);
    };
    fresh.then((client) => client.onClose(forget), forget);
    return fresh;
  }

  /** A connection of one's own, for a session. */
  async dial(named: ManagerAddress, signal?: AbortSignal, patience = PATIENCE): Promise<CallClient> {
    const manager = this.#moved(named);
    try {
      return await this.#dial(manager, patience, signal);
    } catch (error) {
      if (!isBeltError(error, 'certificate') || !UNKNOWN_ROOT.test(error.message)) throw error;
      await this.#options.onUnknownRoot(manager);
      return this.#dial(manager, patience, signal);
    }
  }

  #moved(manager: ManagerAddress): ManagerAddress {
    return this.#options.moved?.(manager) ?? manager;
  }

  #dial(manager: ManagerAddress, patience: DialPatience, signal?: AbortSignal): Promise<CallClient> {
    const { key, cert, ca } = this.#options.credentials();
    const verify = (socket: TLSSocket): void => this.#verify(socket, manager);
    return dial({
      address: dialAddress(this.#options.networks(), manager),
      machine: manager.name,
      protocol: 'belt/1',
      identity: { key, cert },
      roots: ca,
      context: this.#context,
      ...patience,
      verify,
      signal,
    });
  }

  /**
   * Forgets all connections: after a new certificate or new roots. What is under way on them ends first, within
   * `graceMs`.
   */
  renew(graceMs = 5000): void {
    const old = [...this.#open.values()];
    this.#open.clear();
    const close = (): void => {
      for (const client of old)
        void client.then(
          (open) => open.close(),
          () => undefined,
        );
    };
    if (graceMs === 0) close();
    else this.#options.clock.after(graceMs, close);
  }

  /** The certificate that the manager at the other end has shown. */
  certificateOf({ socket }: CallClient): X509Certificate | undefined {
    return this.#shown.get(socket);
  }

  #verify(socket: TLSSocket, manager: ManagerAddress): void {
    const { clock, identify } = this.#options;
    const judge: Identify = (certificate) => {
      this.#shown.set(socket, certificate);
      return identify(certificate);
    };
    const peer = peerOf(socket, judge, clock.now());
    if (peer.role !== 'manager')
      throw new BeltError(
        'certificate',
        `${manager.name} (${manager.address}) presented a certificate with role ${peer.role} instead of manager`,
        { machine: manager.name },
      );
    if (manager.id !== '' && peer.name !== manager.id)
      throw new BeltError(
        'certificate',
        `${manager.name} (${manager.address}) is node ${peer.name}, not ${manager.id}`,
        { machine: manager.name },
      );
  }
}
