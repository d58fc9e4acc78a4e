/** Requests to a manager's Docker Engine and image store over the connection that is already open to its agent. */
import { X509Certificate } from 'node:crypto';

import { factsOf } from '../../certs/identity.ts';
import { untilAborted } from '../../concurrency/clock.ts';
import { RELAY_LIMITS, type ReadStep } from '../../swarm-agent/protocol/relay-calls.ts';
import type { CallClient } from '../../swarm-agent/rpc/client.ts';
import type { CommandLink } from './command-link.ts';
import type { Subscribe } from './observation-feed.ts';
import {
  type Observation,
  type RelayRequest,
  type RelayResponse,
  relayObservations,
  relayRequest,
} from './relay-client.ts';
import type { SharedReads } from './shared-reads.ts';
import type { AgentEndpoint } from './verify-agent.ts';

/** A larger request would hold up the other calls on a slow uplink. A token's calls have at most 64 KB, with base64. */
export const RELAYED_BYTES = { operator: 256 * 1024, others: 40 * 1024 } as const;

const sizeOf = ({ path, headers, body }: RelayRequest): number =>
  path.length + JSON.stringify(headers ?? {}).length + (body?.length ?? 0);

const isPlainRead = ({ method, headers = {} }: RelayRequest): boolean =>
  method === 'GET' && Object.keys(headers).length === 0;

export class AgentRelay {
  readonly #connectionTo: (agent: AgentEndpoint) => Promise<CallClient | null>;
  readonly #certificate: string;
  readonly #reads: SharedReads | undefined;
  /** Docker's state is often polled, so only the answers that were requested in advance are shared. */
  readonly #sharing: { readonly shares: boolean };

  /** `connectionTo` returns null unless a verified connection to that manager exists. */
  constructor(
    connectionTo: (agent: AgentEndpoint) => Promise<CallClient | null>,
    certificate: string,
    { link, readsAhead = false }: { readonly link?: CommandLink | undefined; readonly readsAhead?: boolean },
  ) {
    this.#connectionTo = connectionTo;
    this.#certificate = certificate;
    this.#reads = link?.reads;
    this.#sharing = { shares: readsAhead };
  }

  /** Null if the request has to use a connection of its own. */
  async request(agent: AgentEndpoint, request: RelayRequest, signal: AbortSignal): Promise<RelayResponse | null> {
    if (request.method !== 'GET' && request.method !== 'HEAD') this.#reads?.end();
    const client = this.#fits(request) ? await untilAborted(this.#connectionTo(agent), signal) : null;
    if (client === null) return null;

    if (!isPlainRead(request) || this.#reads?.isOpen !== true) return relayRequest(client, request, signal);
    const key = `node.request ${request.to} ${request.path}`;
    return untilAborted(
      this.#reads.read(client, key, () => relayRequest(client, request), this.#sharing),
      signal,
    );
  }

  /** Null if the agent has not run the steps. */
  async observe(agent: AgentEndpoint, steps: readonly ReadStep[], signal: AbortSignal): Promise<Observation | null> {
    const client = await untilAborted(this.#connectionTo(agent), signal);
    if (client === null) return null;

    const ask = async (): Promise<Observation | null> => {
      const observations: Observation[] = [];
      await relayObservations(client, { steps }, (observation) => observations.splice(0, 1, observation));
      return observations[0] ?? null;
    };
    const key = `node.observe ${JSON.stringify(steps)}`;
    return untilAborted(this.#reads?.read(client, key, ask, this.#sharing) ?? ask(), signal);
  }

  async watch(agent: AgentEndpoint, steps: readonly ReadStep[], ...[receive, signal]: Parameters<Subscribe>) {
    const client = await this.#connectionTo(agent);
    if (client !== null) await relayObservations(client, { steps, everyMs: RELAY_LIMITS.everyMs }, receive, signal);
  }

  #fits(request: RelayRequest): boolean {
    const size = sizeOf(request);
    if (size <= RELAYED_BYTES.others) return true;
    const isOperator = factsOf(new X509Certificate(this.#certificate)).role === 'operator';
    return isOperator && size <= RELAYED_BYTES.operator && request.path.length <= RELAYED_BYTES.others;
  }
}
