/**
 * The operator's side of the agents' API: mutual TLS as `belt/1`, one connection per agent, kept while the client
 * lives or until a caller needs it no more.
 */
import { X509Certificate } from 'node:crypto';

import { untilAborted } from '../../concurrency/clock.ts';
import { assert, BeltError, isBeltError, cmd } from '../../errors.ts';
import { shownAddress } from './shown-address.ts';
import type { CALLS, CallName, CallParams, CallResult } from '../../swarm-agent/protocol/calls.ts';
import { dial, DialContext, type CallClient, type CallOptions } from '../../swarm-agent/rpc/client.ts';
import { translateAgentError, certificateRejection } from './agent-errors.ts';
import type { IdleConnections } from './idle-connections.ts';
import {
  type AgentChecks,
  type AgentEndpoint,
  type CertificateIdentity,
  verifyAgent,
  identityMismatch,
} from './verify-agent.ts';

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
  /** Where connections to managers come from, and go when the client is closed. */
  readonly idle?: IdleConnections<Peer> | undefined;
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
  /** Who the agent is, by the certificate of its last connection. Null before the first one. */
  identityOf(agent: AgentEndpoint): CertificateIdentity | null;
  /** The certificate of its last connection, if `identify` kept it. */
  certificateOf(agent: AgentEndpoint): X509Certificate | undefined;
  /** Connections to agents that were no managers when they were made are not used any more: their roles may change. */
  dropOthersThanManagers(): void;
  close(): void;
}

/** A client with connections of its own; nothing is dialed before the first call. */
export function createAgentClient(credentials: OperatorCredentials, options: AgentClientOptions): AgentClient {
  const connections = new Connections(credentials, options);

  async function ask<N extends CallName>(
    agent: AgentEndpoint,
    name: N,
    params: CallParams<N>,
    { isLast = false, connectMs = options.connectTimeoutMs ?? 3000, timeoutMs = CALL_MS, ...call }: AgentCallOptions,
  ): Promise<CallResult<N>> {
    call.signal?.throwIfAborted();
    const handshakeMs = Math.max(connectMs, Math.min(timeoutMs, HANDSHAKE_MAX_MS));
    const opening = connections.to(agent, { connectMs, handshakeMs });
    const interrupted = (): BeltError =>
      new BeltError('interrupted', `The call to ${agent.machine} was interrupted`, { machine: agent.machine });
    const client = await (call.signal === undefined ? opening : untilAborted(opening, call.signal, interrupted));

    try {
      return await client.call(name, params, { ...call, timeoutMs });
    } finally {
      if (isLast) client.close();
    }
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
    identityOf: (agent) => connections.identityOf(agent),
    certificateOf: (agent) => {
      const der = connections.identityOf(agent)?.der;
      return der && new X509Certificate(der);
    },
    dropOthersThanManagers: () => connections.dropOthersThanManagers(),
    close: () => connections.close(),
  };
}

/**
 * A connection is verified for one machine, and a cloud can give a destroyed machine's address to a new one. By address
 * alone, a call for the old machine would reach the new one.
 */
const connectionKey = ({ machine, address }: AgentEndpoint): string => `${machine} ${address}`;

interface DialTimeouts {
  readonly connectMs: number;
  readonly handshakeMs: number;
}

/** One connection to each agent, with who it is by its certificate. */
class Connections {
  readonly #credentials: OperatorCredentials;
  readonly #options: AgentClientOptions;
  /** Those that new calls go by, by {@link connectionKey}. */
  readonly #current = new Map<string, Promise<Peer>>();
  readonly #identities = new Map<string, CertificateIdentity>();
  readonly #all = new Set<CallClient>();
  /** The connections that may be passed on. */
  readonly #reusable = new Map<CallClient, (idle: IdleConnections<Peer>) => void>();
  readonly #context = new DialContext();
  /** Ends the unfinished handshakes, which would keep the process alive after the command. */
  readonly #dialing = new Set<AbortController>();

  constructor(credentials: OperatorCredentials, options: AgentClientOptions) {
    this.#credentials = credentials;
    this.#options = options;
  }

  /** A connection to an agent that is who it shall be. */
  async to(agent: AgentEndpoint, timeouts: DialTimeouts): Promise<CallClient> {
    const key = connectionKey(agent);
    const known = this.#current.get(key);
    if (known !== undefined) {
      const { client, identity } = await known;
      // Who has another role by now shows its certificate of now on the next connection.
      if (identityMismatch(identity, agent, this.#isRevoked) === null) return client;
      if (this.#current.get(key) === known) this.#current.delete(key);
      return this.to(agent, timeouts);
    }
    const fresh = this.#open(agent, timeouts);
    this.#current.set(key, fresh);
    const forget = (): void => {
      if (this.#current.get(key) === fresh) this.#current.delete(key);
    };
    fresh.then(({ client }) => client.onClose(forget), forget);
    return (await fresh).client;
  }

  identityOf(agent: AgentEndpoint): CertificateIdentity | null {
    return this.#identities.get(connectionKey(agent)) ?? null;
  }

  dropOthersThanManagers(): void {
    this.#options.idle?.clear();
    for (const [key, { role }] of this.#identities) if (role !== 'manager') this.#current.delete(key);
  }

  close(): void {
    const { idle } = this.#options;
    const open = new Set(this.#all);
    for (const client of open) {
      const passOn = this.#reusable.get(client);
      if (idle === undefined || passOn === undefined) client.close();
      else passOn(idle);
    }
    for (const opening of this.#current.values())
      void opening.then(
        ({ client }) => open.has(client) || client.close(),
        () => undefined,
      );
    for (const dialing of this.#dialing) dialing.abort();
    this.#current.clear();
    this.#all.clear();
    this.#reusable.clear();
  }

  readonly #isRevoked = (serial: string): boolean => this.#options.isRevoked?.(serial) ?? false;

  async #open(agent: AgentEndpoint, timeouts: DialTimeouts): Promise<Peer> {
    const { idle, route, onBareMachine } = this.#options;
    const address = (await route?.(agent)) ?? agent.address;
    const [key, generation] = [connectionKey({ ...agent, address }), idle?.generation ?? 0];
    const kept = idle?.take(key);
    const fits = kept !== undefined && identityMismatch(kept.identity, agent, this.#isRevoked) === null;
    if (!fits) kept?.client.close();
    const peer = fits ? kept : await this.#dialUntilClosed(agent, address, timeouts);
    const { client, identity } = peer;
    this.#all.add(client);
    // A tunnel ends with the step that opened it.
    if (identity.role === 'manager' && address === agent.address && agent.anyMachine !== true)
      this.#reusable.set(client, (next) => next.put(key, peer, generation));
    client.onClose(() => this.#all.delete(client) && this.#reusable.delete(client));
    this.#identities.set(connectionKey(agent), identity);
    if (identity.role === 'machine') await onBareMachine?.(client);
    return peer;
  }

  async #dialUntilClosed(agent: AgentEndpoint, address: string, timeouts: DialTimeouts): Promise<Peer> {
    const { machine } = agent;
    const { signal: outer } = this.#options;
    const dialing = new AbortController();
    const signal = outer === undefined ? dialing.signal : AbortSignal.any([outer, dialing.signal]);

    this.#dialing.add(dialing);
    try {
      return await this.#dial(agent, address, timeouts, signal);
    } catch (error) {
      if (!dialing.signal.aborted) throw error;
      throw new BeltError('unreachable', `The connection to ${machine} was closed`, { machine });
    } finally {
      this.#dialing.delete(dialing);
    }
  }

  async #dial(agent: AgentEndpoint, address: string, timeouts: DialTimeouts, signal: AbortSignal): Promise<Peer> {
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

export interface Peer {
  readonly client: CallClient;
  readonly identity: CertificateIdentity;
}
