/**
 * The operator's side of the agents' API: mutual TLS as `belt/1`, one connection per agent, kept while the client
 * lives or until a caller needs it no more.
 */
import { X509Certificate } from 'node:crypto';

import { assert, BeltError, isBeltError, cmd } from '../../errors.ts';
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
  /** Connect and handshake, ms. Default 3,000. */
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

/** Without `timeoutMs` the agent has 15 s. */
export interface AgentCallOptions extends Omit<CallOptions, 'onEvent'> {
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
    { isLast = false, ...call }: AgentCallOptions,
  ): Promise<CallResult<N>> {
    call.signal?.throwIfAborted();
    const client = await connections.to(agent);
    try {
      return await client.call(name, params, { timeoutMs: 15_000, ...call });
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
      throw new BeltError('no_quorum', `None of the ${managers.length} known managers is reachable`, {
        cause: last ?? undefined,
        hint: {
          commands: [cmd`belt ls`, cmd`belt swarm rebuild --create --dry-run`],
          text: 'Check that the managers are running. Rebuild the swarm only if they are permanently lost.',
        },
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

  constructor(credentials: OperatorCredentials, options: AgentClientOptions) {
    this.#credentials = credentials;
    this.#options = options;
  }

  /** A connection to an agent that is who it shall be. */
  async to(agent: AgentEndpoint): Promise<CallClient> {
    const key = connectionKey(agent);
    const known = this.#current.get(key);
    if (known !== undefined) {
      const { client, identity } = await known;
      // Who has another role by now shows its certificate of now on the next connection.
      if (identityMismatch(identity, agent, this.#isRevoked) === null) return client;
      if (this.#current.get(key) === known) this.#current.delete(key);
      return this.to(agent);
    }
    const fresh = this.#open(agent);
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
    this.#current.clear();
    this.#all.clear();
    this.#reusable.clear();
  }

  readonly #isRevoked = (serial: string): boolean => this.#options.isRevoked?.(serial) ?? false;

  async #open(agent: AgentEndpoint): Promise<Peer> {
    const { idle, route, onBareMachine } = this.#options;
    const address = (await route?.(agent)) ?? agent.address;
    const [key, generation] = [connectionKey({ ...agent, address }), idle?.generation ?? 0];
    const kept = idle?.take(key);
    const fits = kept !== undefined && identityMismatch(kept.identity, agent, this.#isRevoked) === null;
    if (!fits) kept?.client.close();
    const peer = fits ? kept : await this.#dial(agent, address);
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

  async #dial(agent: AgentEndpoint, address: string): Promise<Peer> {
    const { key, cert, roots, clusterId } = this.#credentials;
    const { connectTimeoutMs = 3000, signal } = this.#options;
    let identity: CertificateIdentity | undefined;
    const client = await dial({
      address,
      machine: agent.machine,
      protocol: 'belt/1',
      identity: { key, cert },
      roots,
      context: this.#context,
      timeoutMs: connectTimeoutMs,
      ...(signal && { signal }),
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
