/**
 * The operator's side of the agents' API: mutual TLS as `belt/1`, one connection per agent, kept while the client
 * lives or until a caller needs it no more.
 */
import { X509Certificate } from 'node:crypto';

import { waitingFor } from '../../concurrency/trace.ts';
import { untilAborted } from '../../concurrency/clock.ts';
import { assert, BeltError, CONNECT_FAILURE, isBeltError, cmd } from '../../errors.ts';
import { shownAddress } from './shown-address.ts';
import type { CALLS, CallName, CallParams, CallResult } from '../../swarm-agent/protocol/calls.ts';
import { dial, DialContext, type CallClient, type CallOptions } from '../../swarm-agent/rpc/client.ts';
import { translateAgentError, certificateRejection } from './agent-errors.ts';
import { AgentRelay } from './agent-relay.ts';
import type { CommandLink } from './command-link.ts';
import type { ConnectionUse, DialTimeouts, Peer, SharedConnections } from './shared-connections.ts';
import { isChangeCall, isReadCall } from './shared-reads.ts';
import {
  type AgentChecks,
  type AgentEndpoint,
  type CertificateIdentity,
  verifyAgent,
  identityMismatch,
} from './verify-agent.ts';
import { beginCall } from './active-calls.ts';

export type { AgentEndpoint, CertificateIdentity };

/** An operator's certificate and the roots it trusts, PEM. */
export interface OperatorCredentials {
  readonly clusterId: string;
  readonly key: string;
  readonly cert: string;
  /** The roots in force: two while the CA is rotated. */
  readonly roots: readonly string[];
}

export interface AgentClientOptions extends AgentChecks {
  /** The timeout for the TCP connection, and the shortest one for the handshake, ms. Default 3,000. */
  readonly connectTimeoutMs?: number;
  /** Ends the connections, including those that are still being opened. */
  readonly signal?: AbortSignal;
  /** Where an agent that is not reached directly is dialed, `host:port`. */
  readonly route?: ((agent: AgentEndpoint) => Promise<string>) | undefined;
  /** Called before the first call on a connection to a machine that is no node yet; what it asks is awaited. */
  readonly onBareMachine?: ((connection: CallClient) => Promise<unknown>) | undefined;
  /** Gets the machines whose agents do not accept a connection, and loses those that do. */
  readonly unreached?: Set<string> | undefined;
  /** Shares connections and reads with the other clients of the command. */
  readonly link?: CommandLink | undefined;
  /** This client only sends reads whose answers the others will use. */
  readonly readsAhead?: boolean;
  /** Whether `route` leads through a tunnel that ends with this client, so that the connection cannot be shared. */
  readonly hasOwnRoute?: ((agent: AgentEndpoint) => boolean) | undefined;
}

/** How long an agent has for a call without `timeoutMs`. */
export const CALL_MS = 15_000;
/** A machine that has accepted the connection is running, so it gets the call's timeout for the handshake, up to this. */
const HANDSHAKE_MAX_MS = 30_000;

export interface AgentCallOptions extends Omit<CallOptions, 'onEvent'> {
  /** Replaces the client's `connectTimeoutMs`. */
  readonly connectMs?: number | undefined;
  /** The connection is closed after the answer: who asks thousands of machines has no room for one to each. */
  readonly isLast?: boolean | undefined;
}

/** Calls that the agent asked must answer itself, and calls that any manager passes to the leader. */
export type NodeCall = { [N in CallName]: (typeof CALLS)[N]['plane'] extends 'node' ? N : never }[CallName];
export type ClusterCall = { [N in CallName]: (typeof CALLS)[N]['plane'] extends 'cluster' ? N : never }[CallName];

export interface AgentClient {
  /**
   * Asks this agent. Rejects with the agent's `BeltError`, or `unreachable`, `certificate`, `timeout`,
   * `outcome_unknown`.
   */
  call<N extends NodeCall>(
    agent: AgentEndpoint,
    name: N,
    params: CallParams<N>,
    options?: AgentCallOptions,
  ): Promise<CallResult<N>>;
  /**
   * Asks the managers in turn until one takes the call: an unreachable one is passed over, any other failure is the
   * answer. A write that was sent and not answered is `outcome_unknown` at once. With none reachable: `no_quorum`.
   */
  cluster<N extends ClusterCall>(
    managers: readonly AgentEndpoint[],
    name: N,
    params: CallParams<N>,
    options?: AgentCallOptions,
  ): Promise<CallResult<N>>;
  /** Starts connecting for a later call, which reports any failure. */
  connect?(agent: AgentEndpoint): void;
  /** Who the agent is, by the certificate of its last connection. Null before the first one. */
  identityOf(agent: AgentEndpoint): CertificateIdentity | null;
  /** The certificate of its last connection, if `identify` kept it. */
  certificateOf(agent: AgentEndpoint): X509Certificate | undefined;
  /** Connections to agents that were no managers when they were made are not used any more: their roles may change. */
  dropOthersThanManagers(): void;
  /** Without it, each request to an engine or an image store opens a connection. */
  readonly relay?: AgentRelay;
  close(): void;
}

/** How a client reaches the agents. The simulator replaces only this, so its commands share reads as real ones do. */
type AgentConnections = Pick<Connections, keyof Connections>;

/** A client with connections of its own; nothing is dialed before the first call. */
export function createAgentClient(
  credentials: OperatorCredentials,
  options: AgentClientOptions,
  connections: AgentConnections = new Connections(credentials, options),
): AgentClient {
  const reads = options.link?.reads;

  async function openManager(agent: AgentEndpoint): Promise<CallClient | null> {
    if (!connections.has(agent)) return null;
    const timeouts = { connectMs: options.connectTimeoutMs ?? 3000, handshakeMs: CALL_MS };
    const peer = await connections.to(agent, timeouts).catch(() => null);
    return peer?.identity.role === 'manager' ? peer.client : null;
  }

  async function ask<N extends CallName>(
    agent: AgentEndpoint,
    name: N,
    params: CallParams<N>,
    { isLast = false, connectMs = options.connectTimeoutMs ?? 3000, timeoutMs = CALL_MS, ...call }: AgentCallOptions,
  ): Promise<CallResult<N>> {
    call.signal?.throwIfAborted();
    const handshakeMs = Math.max(connectMs, Math.min(timeoutMs, HANDSHAKE_MAX_MS));
    using active = beginCall(options.link ?? connections, connectionKey(agent));
    const opening = connections.to(agent, { connectMs, handshakeMs });
    const interrupted = (): BeltError =>
      new BeltError('interrupted', `The call to ${agent.machine} was interrupted`, {
        machine: agent.machine,
        cause: call.signal?.reason,
      });
    const unlessAborted = <T>(promise: Promise<T>): Promise<T> =>
      call.signal === undefined ? promise : untilAborted(promise, call.signal, interrupted);
    const { client, identity } = await waitingFor(`a connection to ${agent.machine}`, unlessAborted(opening));
    const isShared = reads !== undefined && identity.role === 'manager';

    if (isChangeCall(name)) reads?.end();
    else if (isReadCall(name) && isShared && reads.isOpen) {
      const send = async () => ({ result: await client.call(name, params, { timeoutMs }), at: performance.now() });
      const reading = reads.read(client, `${name} ${JSON.stringify(params)}`, send);
      const { result, at } = await waitingFor(`${name} on ${agent.machine}`, unlessAborted(reading));
      return name === 'notes.read' ? withCurrentTime(result, performance.now() - at) : result;
    }

    if (isLast && !isShared) active.closeWhenIdle(client);
    const result = await waitingFor(`${name} on ${agent.machine}`, client.call(name, params, { ...call, timeoutMs }));
    // The connection would keep the former node's identity, even after the machine has become another manager.
    if (name === 'node.leave') connections.drop(agent);
    return result;
  }

  return {
    call: (agent, name, params, call = {}) => ask(agent, name, params, call),
    cluster: async (managers, name, params, call = {}) => {
      let last: BeltError | null = null;
      for (const manager of managers) {
        try {
          return await ask(manager, name, params, call);
        } catch (error) {
          if (!isBeltError(error, 'unreachable')) throw error;
          last = error;
        }
      }
      throw new BeltError('no_quorum', `No manager is reachable${last === null ? '' : `: ${last.message}`}`, {
        cause: last ?? undefined,
        hint: cmd`belt swarm status`,
      });
    },
    connect: (agent) => {
      const timeouts = { connectMs: options.connectTimeoutMs ?? 3000, handshakeMs: HANDSHAKE_MAX_MS };
      connections.to(agent, timeouts).catch(() => undefined);
    },
    identityOf: (agent) => connections.identityOf(agent),
    certificateOf: (agent) => {
      const der = connections.identityOf(agent)?.der;
      return der && new X509Certificate(der);
    },
    dropOthersThanManagers: () => connections.dropOthersThanManagers(),
    relay: new AgentRelay(openManager, credentials.cert, options),
    close: () => connections.close(),
  };
}

/** The leader's time in a shared answer has passed, and a lease would look older than it is. */
function withCurrentTime<T>(result: T, ageMs: number): T {
  const { now } = result as CallResult<'notes.read'>;
  return now === undefined ? result : { ...result, now: now + Math.floor(ageMs) };
}

/**
 * A connection is verified for one machine, and a cloud can give a destroyed machine's address to a new one. By address
 * alone, a call for the old machine would reach the new one.
 */
const connectionKey = ({ machine, address }: AgentEndpoint): string => `${machine} ${address}`;

/** Whether a dial with the timeouts `own` would fail like the one with `other` just has. */
function failsAlike(error: unknown, other: DialTimeouts, own: DialTimeouts): boolean {
  if (!isBeltError(error, 'unreachable')) return false;
  if (error.reason === CONNECT_FAILURE.timedOut) return other.connectMs >= own.connectMs;
  return error.reason === CONNECT_FAILURE.slow && other.handshakeMs >= own.handshakeMs;
}

/** One connection to each agent, with who it is by its certificate. */
class Connections {
  readonly #credentials: OperatorCredentials;
  readonly #options: AgentClientOptions;
  /** Those that new calls go by, by {@link connectionKey}. */
  readonly #current = new Map<string, Promise<Peer>>();
  readonly #identities = new Map<string, CertificateIdentity>();
  /** Each function gives up one connection. An unfinished handshake would keep the process alive after the command. */
  readonly #releases = new Set<() => void>();
  readonly #context = new DialContext();

  constructor(credentials: OperatorCredentials, options: AgentClientOptions) {
    this.#credentials = credentials;
    this.#options = options;
  }

  /** A connection to an agent that is who it shall be. */
  async to(agent: AgentEndpoint, timeouts: DialTimeouts): Promise<Peer> {
    const key = connectionKey(agent);
    const known = this.#current.get(key);
    if (known !== undefined) {
      const peer = await known;
      // Who has another role by now shows its certificate of now on the next connection.
      if (identityMismatch(peer.identity, agent, this.#isRevoked) === null) return peer;
      if (this.#current.get(key) === known) this.#current.delete(key);
      return this.to(agent, timeouts);
    }
    const fresh = this.#open(agent, timeouts);
    this.#current.set(key, fresh);
    const forget = (): void => {
      if (this.#current.get(key) === fresh) this.#current.delete(key);
    };
    fresh.then(({ client }) => client.onClose(forget), forget);
    return fresh;
  }

  /** Whether {@link to} would use a connection that exists or is being opened. */
  has(agent: AgentEndpoint): boolean {
    return this.#current.has(connectionKey(agent)) || this.#sharedFor(agent)?.has(this.#sharedKey(agent)) === true;
  }

  identityOf(agent: AgentEndpoint): CertificateIdentity | null {
    return this.#identities.get(connectionKey(agent)) ?? null;
  }

  /** The next call opens a new connection. */
  drop(agent: AgentEndpoint): void {
    this.#current.delete(connectionKey(agent));
  }

  dropOthersThanManagers(): void {
    for (const [key, { role }] of this.#identities) if (role !== 'manager') this.#current.delete(key);
  }

  close(): void {
    for (const release of [...this.#releases]) release();
    this.#current.clear();
  }

  readonly #isRevoked = (serial: string): boolean => this.#options.isRevoked?.(serial) ?? false;

  #sharedFor(agent: AgentEndpoint): SharedConnections | undefined {
    const { link, hasOwnRoute } = this.#options;
    return agent.anyMachine === true || hasOwnRoute?.(agent) === true ? undefined : link?.connections;
  }

  /** A connection speaks for the certificate that opened it. Its last characters are those of its signature. */
  #sharedKey(agent: AgentEndpoint): string {
    return `${connectionKey(agent)} ${this.#credentials.cert.slice(-100)}`;
  }

  async #open(agent: AgentEndpoint, timeouts: DialTimeouts): Promise<Peer> {
    const peer = await this.#obtain(agent, timeouts, this.#sharedFor(agent));
    this.#identities.set(connectionKey(agent), peer.identity);
    if (peer.identity.role === 'machine') await this.#options.onBareMachine?.(peer.client);
    return peer;
  }

  async #obtain(agent: AgentEndpoint, timeouts: DialTimeouts, shared: SharedConnections | undefined): Promise<Peer> {
    const dial = (signal: AbortSignal): Promise<Peer> => this.#noting(agent, this.#dial(agent, timeouts, signal));
    const use = shared?.use(this.#sharedKey(agent), dial, timeouts) ?? ownConnection(dial, this.#options.signal);
    const released = new AbortController();
    const release = (): void => {
      if (!this.#releases.delete(release)) return;
      released.abort();
      use.release();
    };
    this.#releases.add(release);

    const { reusedFrom } = use;
    const { machine } = agent;
    const closed = (): BeltError =>
      new BeltError('unreachable', `The connection to ${machine} was closed`, { machine });
    try {
      const peer = await untilAborted(use.peer, released.signal, closed);
      const fits = peer.identity.role === 'manager' && identityMismatch(peer.identity, agent, this.#isRevoked) === null;
      if (fits || reusedFrom === undefined) {
        peer.client.onClose(release);
        return peer;
      }
    } catch (error) {
      if (reusedFrom === undefined || released.signal.aborted || failsAlike(error, reusedFrom, timeouts)) {
        release();
        throw error;
      }
    }

    // The other step may have had a shorter timeout, or expected another identity.
    release();
    return this.#obtain(agent, timeouts, undefined);
  }

  async #noting({ machine }: AgentEndpoint, dialing: Promise<Peer>): Promise<Peer> {
    const { unreached } = this.#options;
    try {
      const peer = await dialing;
      unreached?.delete(machine);
      return peer;
    } catch (error) {
      if (isBeltError(error, 'unreachable') && error.reason !== CONNECT_FAILURE.slow) unreached?.add(machine);
      throw error;
    }
  }

  async #dial(agent: AgentEndpoint, timeouts: DialTimeouts, signal: AbortSignal): Promise<Peer> {
    const address = (await this.#options.route?.(agent)) ?? agent.address;
    const { key, cert, roots, clusterId } = this.#credentials;
    let identity: CertificateIdentity | undefined;
    const client = await dial({
      address,
      shownAs: shownAddress(agent.address, address),
      machine: agent.machine,
      protocol: 'belt/1',
      identity: { key, cert },
      roots,
      context: this.#context,
      timeoutMs: timeouts.connectMs,
      handshakeMs: timeouts.handshakeMs,
      signal,
      hear: (error, isGoodbye) =>
        (isGoodbye && error.code === 'certificate' ? certificateRejection : translateAgentError)(
          error,
          agent.machine,
          this.#credentials,
        ),
      verify: (socket) => {
        identity = verifyAgent(socket, agent, clusterId, this.#options);
      },
    });
    assert(identity !== undefined, 'a connection that is open was judged');
    return { client, identity };
  }
}

/** A connection that ends with its only use, or when `outer` aborts. */
function ownConnection(dial: (signal: AbortSignal) => Promise<Peer>, outer: AbortSignal | undefined): ConnectionUse {
  const dialing = new AbortController();
  const peer = dial(outer === undefined ? dialing.signal : AbortSignal.any([outer, dialing.signal]));
  let open: Peer | undefined;
  peer.then(
    (opened) => {
      open = opened;
    },
    () => undefined,
  );
  return { peer, release: () => (open === undefined ? dialing.abort() : open.client.close()) };
}
