/**
 * Answers `node.request` and `node.observe` on a manager. Requests go through the code that serves the agent's ports,
 * so a deploy token meets the same gateway as on port 2376.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { type Duplex, duplexPair } from 'node:stream';

import { pause } from '../../concurrency/clock.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { decodeGrant } from '../../planning/tokens/grant.ts';
import type { VolumeReports } from '../../planning/tokens/policy.ts';
import type { EngineApiError } from '../engine/call.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import { RELAY_LIMITS, type Read } from '../protocol/relay-calls.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import type { CallerIdentity } from '../rpc/authorize.ts';
import { type CallContext, dispatch, type HandlerOf, type ResponseBody } from '../rpc/dispatch.ts';
import { ADMISSION } from '../transport/admission.ts';
import { runSteps } from './observation.ts';
import { mayBeProtected } from './visible-facts.ts';

export interface RelayOptions {
  readonly agent: AgentHandle;
  readonly volumes: () => VolumeReports;
  /** Serves the image store on a connection of that caller. */
  readonly serveImages: (connection: Duplex, caller: CallerIdentity) => Promise<void>;
  /** Logs what a token was refused. */
  readonly denied: (address: string, error: BeltError) => void;
  /** The handlers, including the guards for deploy tokens. */
  readonly handlerOf: HandlerOf;
}

type HttpRequest = CheckedParams<'node.request'>;

/** As much as a socket delivers at once. */
const CHUNK_BYTES = 64 * 1024;

export class Relay {
  readonly #options: RelayOptions;
  /** The calls in progress, by the name of the token. */
  readonly #tokenCalls = new Map<string, number>();

  constructor(options: RelayOptions) {
    this.#options = options;
  }

  async request(params: HttpRequest, context: CallContext): Promise<CallResult<'node.request'>> {
    if (context.caller.role === 'reader') return this.#listForReader(params, context);

    const isServed = params.to === 'images' || this.#options.agent.ports.engine.socketPath !== null;
    const forward = async (body: ResponseBody): Promise<number | null> => {
      const response = await this.#send(params, context, body.signal).catch(nullIfNotListening);
      if (response === null) return null;
      for await (const chunk of response) await body.write(chunk);
      return response.statusCode ?? 502;
    };
    return { status: isServed ? await this.#admitted(context, forward) : null };
  }

  async #listForReader(params: HttpRequest, context: CallContext): Promise<CallResult<'node.request'>> {
    const list = (await import('./reader-view.ts')).listForReader(params);
    const { socketPath } = this.#options.agent.ports.engine;
    if (socketPath === null) return { status: null };

    const answer = async (body: ResponseBody): Promise<number> => {
      // Docker's own error tells the caller to wait for an election, or to ask another manager.
      const { status, content } = await list(socketPath, body.signal).then(
        (listed) => ({ status: 200, content: listed }),
        ({ statusCode = 503, json, message }: Partial<EngineApiError>) => ({
          status: statusCode,
          content: Buffer.from(JSON.stringify({ message: json?.message ?? message })),
        }),
      );
      for (let at = 0; at < content.length; at += CHUNK_BYTES) await body.write(content.subarray(at, at + CHUNK_BYTES));
      return status;
    };
    return { status: await this.#admitted(context, answer) };
  }

  async observe(params: CheckedParams<'node.observe'>, context: CallContext): Promise<CallResult<'node.observe'>> {
    const { steps, everyMs } = params;
    const { clock } = this.#options.agent.ports;
    const limits = context.caller.role === 'operator' ? RELAY_LIMITS : RELAY_LIMITS.token;

    await this.#admitted(context, async (body) => {
      for (let previous = ''; !body.signal.aborted; await pause(clock, everyMs ?? 0, body.signal)) {
        const responses = await runSteps(steps, limits, (read, take) => this.#read(read, context, body.signal, take));
        if (body.signal.aborted) return;
        const digest = responses.reduce((hash, one) => hash.update(one.body), createHash('sha256')).digest('hex');
        const isNew = digest !== previous;
        previous = digest;

        for (const response of isNew ? responses : []) await body.write(response.body);
        await body.write(Buffer.alloc(0));
        context.stream.send({
          reads: isNew ? responses.map((one) => ({ read: one.read, bytes: one.body.length })) : null,
        });
        if (everyMs === undefined) return;
      }
    });
    return {};
  }

  /** Returns null without running `act` unless this is a manager. A token gets as many calls as it gets connections. */
  async #admitted<T>(context: CallContext, act: (body: ResponseBody) => Promise<T>): Promise<T | null> {
    const { agent } = this.#options;
    const { role, name } = context.caller;
    const running = role === 'operator' ? 0 : (this.#tokenCalls.get(name) ?? 0);
    if (agent.manager === null || running >= ADMISSION.perCaller.deployer) return null;

    const body = context.stream.openBody(context.deadline);
    if (role !== 'operator') this.#tokenCalls.set(name, running + 1);
    try {
      // An empty chunk shows the caller that the agent is alive, however long the engine takes.
      await body.write(Buffer.alloc(0));
      return await act(body);
    } catch (error) {
      if (body.signal.aborted) throw new BeltError('timeout', 'The request timed out');
      throw new BeltError('unreachable', `The request failed: ${asBeltError(error).message}`);
    } finally {
      if (role !== 'operator') this.#endTokenCall(name);
    }
  }

  #endTokenCall(name: string): void {
    const running = (this.#tokenCalls.get(name) ?? 1) - 1;
    if (running === 0) this.#tokenCalls.delete(name);
    else this.#tokenCalls.set(name, running);
  }

  async #read(read: Read, context: CallContext, signal: AbortSignal, take: (bytes: number) => void): Promise<Buffer> {
    if ('call' in read) {
      const result = await dispatch(this.#options.handlerOf, read.call, read.params, 'call', context);
      const body = Buffer.from(JSON.stringify(result));
      take(body.length);
      return body;
    }

    const response = await this.#send({ to: 'engine', method: 'GET', path: read.path, headers: {} }, context, signal);
    const chunks: Buffer[] = [];
    for await (const chunk of response as AsyncIterable<Buffer>) {
      take(chunk.length);
      chunks.push(chunk);
    }
    if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}`);
    return Buffer.concat(chunks);
  }

  async #send(request: HttpRequest, context: CallContext, signal: AbortSignal): Promise<IncomingMessage> {
    const { to, method, path } = request;
    const connection = await (to === 'images' ? this.#toImages(context) : this.#toEngine(context));
    const body = request.body === undefined ? undefined : Buffer.from(request.body, 'base64');
    const content = body && { 'content-type': 'application/json', 'content-length': body.length };
    const headers = { ...request.headers, ...content, host: 'docker', connection: 'close' };

    return new Promise((resolve, reject) => {
      httpRequest({ method, path, headers, signal, createConnection: () => connection }, resolve)
        .on('error', reject)
        .end(body);
    });
  }

  async #toImages({ caller }: CallContext): Promise<Duplex> {
    const [client, server] = connectedPair();
    await this.#options.serveImages(server, caller);
    return client;
  }

  async #toEngine({ caller, from }: CallContext): Promise<Duplex> {
    const { agent, volumes, denied } = this.#options;
    const { socketPath } = agent.ports.engine;
    if (socketPath === null) throw new BeltError('no_engine', 'This machine has no Docker Engine');
    if (caller.role === 'operator') {
      const socket = connect(socketPath).on('error', () => undefined);
      await once(socket, 'connect');
      return socket;
    }

    // A reader's observation ends at its first request to Docker, which it then sends by itself.
    if (caller.role !== 'deployer') throw new BeltError('forbidden', `A ${caller.role} has no access to Docker's API`);

    const { serveToken } = await import('../engine/token-gateway.ts');
    const [client, server] = connectedPair();
    serveToken(server, {
      socketPath,
      volumes,
      grant: decodeGrant(caller.grant),
      isProtected: () => mayBeProtected(agent.manager?.group.state),
      denied: (error) => denied(from ?? '?', error),
    });
    return client;
  }
}

/** The engine is stopped, so the request was not sent. The agent's port for Docker reports that. */
function nullIfNotListening(error: NodeJS.ErrnoException): null {
  if (error.syscall === 'connect') return null;
  throw error;
}

/** Two streams that behave like the ends of a connection, of which one notices that the other is gone. */
function connectedPair(): [client: Duplex, server: Duplex] {
  const [client, server] = duplexPair();
  client.on('error', () => undefined).once('close', () => server.destroy());
  server.on('error', () => server.destroy());
  // The client may still be reading a complete response.
  server.once('close', () => server.writableFinished || client.destroy());
  return [client, server];
}
