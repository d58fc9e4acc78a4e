/**
 * Calls the Docker API on a manager through its agent's port 2376, with the operator's certificate as `docker` does.
 * belt uses this for its own queries about services and tasks.
 */
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { connect, type TLSSocket } from 'node:tls';
import { getStreamAsBuffer, MaxBufferError } from 'get-stream';

import { currentTracer, waitingFor } from '../../concurrency/trace.ts';
import { within } from '../../concurrency/clock.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { RECOVER } from '../../hint.ts';
import { joinHostPort, requireHostPort } from '../../net/addresses.ts';
import { shownAddress } from './shown-address.ts';
import type { AgentClientOptions, AgentEndpoint, OperatorCredentials } from './agent-client.ts';
import { verifyAgent } from './verify-agent.ts';
import { parseExact, stringifyExact } from './exact-json.ts';
import { DialContext } from '../../swarm-agent/rpc/client.ts';
import { requestOn } from '../../swarm-agent/protocol/images.ts';
import { ENGINE_PORT } from '../../net/ports.ts';
import type { AgentRelay } from './agent-relay.ts';
import { RELAY_MS, RESPONSE_BYTES_MAX } from './relay-client.ts';
import { quoteMachine } from './agent-errors.ts';
import { PATIENT_CONNECT } from '../../net/address-families.ts';

export interface EngineRequest {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** Includes the query, such as `/services?status=true`. */
  readonly path: string;
  readonly body?: object;
  /** A registry login, encoded as Docker's client does. */
  readonly login?: string | undefined;
  /** Keep 64-bit integers exact, for an answer that is sent back. */
  readonly exact?: boolean;
  /** Fail at once without a leader, because the request is to find out whether there is one. */
  readonly isProbe?: boolean;
  /** Also wait for an engine that is down, unreachable or not yet a manager, because it may be restarting. */
  readonly awaitsEngine?: boolean;
}

export interface EngineCaller extends Pick<AgentClientOptions, 'identify' | 'isRevoked' | 'route'> {
  readonly credentials: OperatorCredentials;
  readonly signal: AbortSignal;
}

/** The timeouts for the TCP connection, the handshake and the whole call, in ms. */
const TIMEOUT_MS = { connect: 5_000, handshake: 15_000, call: RELAY_MS.call } as const;
/** Reused while the credentials stay the same, because a command makes several calls. */
const context = new DialContext();

/**
 * Returns the response of the engine behind `agent`, whose `address` has port 2376. Rejects with `unreachable`,
 * `certificate`, `timeout`, or `engine` with Docker's message. That error is `retryable` if another manager may answer.
 */
export async function callEngine(agent: AgentEndpoint, request: EngineRequest, caller: EngineCaller): Promise<unknown> {
  const signal = within(TIMEOUT_MS.call, caller.signal);
  let isSent = false;
  try {
    const socket = await openAgentPort(agent, caller, signal);
    try {
      isSent = true;
      return await waitingFor(`Docker on ${agent.machine}`, sendRequest(socket, agent.machine, request, signal));
    } finally {
      socket.destroy();
    }
  } catch (error) {
    if (isBeltError(error)) throw error;
    throw failureOf(agent.machine, error, { isInterrupted: caller.signal.aborted, isTimeout: signal.aborted, isSent });
  }
}

/** Like {@link callEngine}, over the open connection to the agent. Null if there is none. */
export async function relayToEngine(
  relay: AgentRelay,
  agent: AgentEndpoint,
  { method, path, body, login, exact = false }: EngineRequest,
  signal: AbortSignal,
): Promise<{ readonly value: unknown } | null> {
  const { machine } = agent;
  const failure = (error: unknown): BeltError =>
    failureOf(machine, error, {
      isInterrupted: signal.aborted,
      isTimeout: isBeltError(error, 'timeout'),
      isSent: true,
    });
  const headers = login ? { 'x-registry-auth': login } : {};
  const sent = body === undefined ? undefined : Buffer.from(stringifyExact(body));

  const relayed = relay
    .request(agent, { to: 'engine', method, path, headers, body: sent }, signal)
    .catch((error: unknown) => Promise.reject(failure(error)));
  const response = await waitingFor(`Docker on ${machine}`, relayed);
  try {
    return response && { value: read(response.body.toString(), response.status, machine, exact) };
  } catch (error) {
    throw isBeltError(error) ? error : failure(error);
  }
}

function failureOf(
  machine: string,
  cause: unknown,
  { isInterrupted, isTimeout, isSent }: Readonly<Record<'isInterrupted' | 'isTimeout' | 'isSent', boolean>>,
): BeltError {
  if (isInterrupted) return new BeltError('interrupted', 'interrupted', { cause });
  if (isTimeout)
    return new BeltError(
      'timeout',
      `Timed out waiting for Docker Engine on ${machine} after ${TIMEOUT_MS.call / 1000}s`,
      {
        machine,
      },
    );
  const message = `Docker Engine on ${machine} is unreachable: ${(cause as Error).message}`;
  return new BeltError('unreachable', message, { machine, cause, reason: isSent ? ANSWER_LOST : undefined });
}

/** The agent's endpoint with the port of the Docker API. */
export const engineOf = (agent: AgentEndpoint): AgentEndpoint => ({
  ...agent,
  address: joinHostPort(requireHostPort(agent.address).host, ENGINE_PORT),
});

/** Connects as the operator and verifies the agent. `protocol` is an ALPN name. */
export async function openAgentPort(
  agent: AgentEndpoint,
  caller: EngineCaller,
  signal: AbortSignal,
  protocol?: string,
): Promise<TLSSocket> {
  const { credentials, route } = caller;
  const dialed = (await route?.(agent)) ?? agent.address;
  const { host, port } = requireHostPort(dialed);
  const { key, cert, roots, clusterId } = credentials;
  const socket = connect({
    host,
    port,
    ...PATIENT_CONNECT,
    secureContext: context.of({ identity: { key, cert }, roots }),
    rejectUnauthorized: false,
    ALPNProtocols: protocol === undefined ? [] : [protocol],
    checkServerIdentity: () => undefined,
  });
  // Otherwise the request waits until the end of the handshake is acknowledged, which costs a round trip.
  socket.setNoDelay(true);
  currentTracer()?.socket(socket);
  // Errors of the call are reported by its request. A later one must not end the process.
  socket.on('error', () => undefined);
  try {
    // The signal is not passed to `connect`: it would destroy the socket whenever it fires, also during the call.
    await awaitConnection(socket, shownAddress(agent.address, dialed), signal);
    verifyAgent(socket, agent, clusterId, caller);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  return socket;
}

/** A machine that has accepted the connection is running, and gets more time for the handshake. */
async function awaitConnection(socket: TLSSocket, address: string, signal: AbortSignal): Promise<void> {
  const awaitEvent = async (event: string, ms: number, failure: string): Promise<void> => {
    const limit = within(ms, signal);
    await once(socket, event, { signal: limit }).catch((error: unknown) => {
      if (signal.aborted || !limit.aborted) throw error;
      throw Object.assign(new Error(`${address} ${failure} within ${ms / 1000}s`), { code: 'ETIMEDOUT' });
    });
  };

  await awaitEvent('connect', TIMEOUT_MS.connect, 'did not accept the connection');
  await awaitEvent('secureConnect', TIMEOUT_MS.handshake, 'accepted the connection, but did not respond');
}

async function sendRequest(
  socket: TLSSocket,
  machine: string,
  { method, path, body, login, exact = false }: EngineRequest,
  signal: AbortSignal,
): Promise<unknown> {
  const sent = body === undefined ? undefined : Buffer.from(stringifyExact(body));
  const headers = {
    host: 'docker',
    connection: 'close',
    ...(login && { 'x-registry-auth': login }),
    ...(sent && { 'content-type': 'application/json', 'content-length': sent.length }),
  };

  // `signal` limits the whole call, so it requires no idle timeout.
  const response = await requestOn(socket, {
    method,
    path,
    headers,
    signal,
    idleMs: 0,
    ...(sent && { body: Readable.from([sent]) }),
  });
  const received = await getStreamAsBuffer(response, { maxBuffer: RESPONSE_BYTES_MAX }).catch((error: unknown) => {
    throw error instanceof MaxBufferError
      ? new Error(`the response is larger than ${RESPONSE_BYTES_MAX} bytes`)
      : error;
  });
  return read(received.toString(), response.statusCode ?? 0, machine, exact);
}

/** The error reason for an update that is based on an outdated object version. */
export const OUTDATED = 'out of sequence';
/** The object does not exist. Registries give the same answer for one that the caller may not see. */
export const NOT_FOUND = 'not found';
export const RATE_LIMITED = 'rate limited';
/** An update would change the content of a config or secret. */
export const IMMUTABLE = 'immutable';

/** An object of that name exists. */
export const EXISTS = 'already exists';
/** A service, task or container uses the object. */
export const IN_USE = 'in use';
/** Docker's managers are electing a leader, or have lost their quorum. */
export const NO_LEADER = 'no leader';
/** The connection failed after the request was sent, so a write may have been carried out. */
export const ANSWER_LOST = 'answer lost';

/** The agent cannot connect to the Docker socket of its machine. */
export const ENGINE_STOPPED = 'engine stopped';
/** How an agent of any release responds then. The response has no code. */
const NO_SOCKET = /^Docker Engine is not responding on this machine: connect (ENOENT|ECONNREFUSED)/;

/** Docker has no codes for these. */
const REASONS = [
  [OUTDATED, /out of sequence/],
  [IMMUTABLE, /only updates to Labels/],
  [
    NO_LEADER,
    /does not have a leader|no elected cluster leader|lost leader status|code = (Unavailable|DeadlineExceeded)/,
  ],
  [EXISTS, /already exists|conflicts with an existing object/],
  [IN_USE, /is in use|has active endpoints|conflict: unable to/],
  [RATE_LIMITED, /toomanyrequests|Too Many Requests/],
  [NOT_FOUND, /not found|no such (container|image|network|service)|manifest unknown|name unknown|denied|unauthorized/i],
] as const;

export const reasonOf = (message: unknown): string | undefined =>
  REASONS.find(([, pattern]) => pattern.test(String(message)))?.[0];

function read(text: string, status: number, machine: string, exact: boolean): unknown {
  const value: unknown = text === '' ? null : exact ? parseExact(text) : JSON.parse(text);
  if (status < 400) return value;
  const message = (value as { message?: unknown } | null)?.message;
  if (status === 403 && String(message).startsWith('The deploy token'))
    throw new BeltError('forbidden', quoteMachine(machine, String(message)), {
      machine,
      hint: cmd`belt stack token --help`,
    });
  if (status === 503 && NO_SOCKET.test(String(message)))
    throw new BeltError('engine', `Docker is not running on ${machine}`, {
      machine,
      reason: ENGINE_STOPPED,
      retryable: true,
      hint: { commands: [RECOVER, cmd`belt logs --unit engine ${machine}`] },
    });
  throw new BeltError('engine', `Docker on ${machine} reported: ${typeof message === 'string' ? message : status}`, {
    machine,
    reason: reasonOf(message),
    // The engine is not a Swarm manager, or currently has no leader.
    retryable: status >= 500,
  });
}
