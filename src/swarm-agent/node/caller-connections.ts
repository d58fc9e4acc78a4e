/**
 * Who is connected to this agent's calls: lets callers in, and sends them away again when what they showed counts no
 * more.
 */
import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

import { signedByOne } from '../../certs/identity.ts';
import { forEachInBatches } from '../../concurrency/turns.ts';
import { BeltError } from '../../errors.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import { isRevoked } from '../../schemas/revoked.ts';
import type { AgentPorts } from '../recovery/agent-handle.ts';
import { ALPN } from '../transport/listener.ts';
import { Refusals } from '../transport/refusals.ts';
import { type PeerIdentity, grantOn } from '../transport/tls-identity.ts';
import type { CallerIdentity } from '../rpc/authorize.ts';
import { callMemories } from '../rpc/call-memory.ts';
import { CALLER_RATE, isPaced, JOIN_RATE, RateLimiters } from '../rpc/limiter.ts';
import { CALLS, type Caller } from '../protocol/calls.ts';
import { refuse, serveCalls, serveJoin, type ServeOptions, type Served } from '../rpc/server.ts';
import { blockOf } from '../transport/admission.ts';
import type { HandlerOf } from '../rpc/dispatch.ts';

/** Roles that may make a call at all. */
const CALLERS_SERVED: ReadonlySet<Caller> = new Set(
  Object.values(CALLS).flatMap(({ roles }): readonly Caller[] => roles),
);

/** Callers whose certificates are checked in one turn, some milliseconds. */
const JUDGED_A_TURN = 50;

export interface CallerConnectionsOptions {
  readonly ports: Pick<AgentPorts, 'clock' | 'log' | 'logRefusal'>;
  readonly identity: AgentIdentity;
  readonly handlerOf: HandlerOf;
  /** What the cluster's state says of a caller's role. */
  readonly effective: (caller: CallerIdentity) => CallerIdentity;
}

export class CallerConnections {
  /** What the log says of those who do not get in. */
  readonly refusals: Refusals;
  readonly #options: CallerConnectionsOptions;
  readonly #serve: ServeOptions;
  /** By address, so that a stranger takes the turns of its neighbours at most. */
  readonly #joins = new RateLimiters(JOIN_RATE);
  /** Of those that {@link isPaced} names. */
  readonly #others = new RateLimiters(CALLER_RATE);
  /** Those that were trusted at the last review. */
  #roots: readonly string[];
  /** The callers inside; their certificates are read from the connection when one is asked for. */
  readonly #inside = new Map<Served, TLSSocket>();

  constructor(options: CallerConnectionsOptions) {
    const { handlerOf } = options;
    const { clock, log, logRefusal = log } = options.ports;
    this.#options = options;
    this.#roots = options.identity.roots;
    this.refusals = new Refusals(clock, logRefusal);
    this.#serve = {
      clock,
      handlerOf,
      recheck: (caller, serial) => this.#recheck(caller, serial),
      charge: (caller) => {
        const known = options.effective(caller);
        const now = clock.monotonic();
        return isPaced(known) ? this.#others.of(`${known.role} ${known.name}`, now).charge(now) : 0;
      },
      memory: callMemories(),
      onBug: (call, error) =>
        log(`bug in ${call}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`),
    };
  }

  /** A caller whose certificate was judged already. */
  admit(socket: TLSSocket, { role, name, serial }: PeerIdentity): void {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined)
      return refuse(socket, new BeltError('certificate', 'The peer presented no certificate'));
    if (!CALLERS_SERVED.has(role))
      return refuse(
        socket,
        new BeltError('forbidden', `A certificate with role ${role} (${name}) is not allowed to use ${ALPN.call}`),
      );
    const caller = role === 'deployer' ? { role, name, grant: grantOn(socket) } : { role, name };
    this.#keep(socket, serveCalls(socket, caller, serial, certificate.validToDate.getTime(), this.#serve));
  }

  /** Every stranger, for one call. */
  admitJoiner(socket: TLSSocket): void {
    const now = this.#options.ports.clock.monotonic();
    const wait = this.#joins.of(blockOf(socket.remoteAddress ?? ''), now).take(now);
    if (wait > 0)
      refuse(socket, new BeltError('refused', 'Too many concurrent joins', { retryable: true, retryAfterMs: wait }));
    else this.#keep(socket, serveJoin(socket, this.#serve));
  }

  /** Sends away whose certificate is revoked and, where a root was dropped, whose is of that one. */
  review(): void {
    const { revoked, roots } = this.#options.identity;
    for (const served of this.#inside.keys()) {
      const { caller, serial } = served;
      if (serial !== null && isRevoked(revoked, { ...caller, serial })) served.end(revokedError(caller));
    }
    const isDropped = this.#roots.some((root) => !roots.includes(root));
    this.#roots = roots;
    if (!isDropped) return;
    const trusted = roots.map((pem) => new X509Certificate(pem));
    void forEachInBatches(this.#options.ports.clock, [...this.#inside], JUDGED_A_TURN, ([served, socket]) => {
      const { role, name } = served.caller;
      const certificate = served.serial === null ? undefined : socket.getPeerX509Certificate();
      if (certificate !== undefined && !signedByOne(certificate, trusted))
        served.end(new BeltError('certificate', `The certificate of ${role} ${name} was signed by a previous CA`));
    });
  }

  #keep(socket: TLSSocket, served: Served): void {
    this.#inside.set(served, socket);
    socket.once('close', () => this.#inside.delete(served));
  }

  #recheck(caller: CallerIdentity, serial: string | null): CallerIdentity {
    if (serial !== null && isRevoked(this.#options.identity.revoked, { ...caller, serial })) throw revokedError(caller);
    return this.#options.effective(caller);
  }
}

function revokedError({ role, name }: CallerIdentity): BeltError {
  return new BeltError('certificate', `The certificate of ${role} ${name} is revoked`, {
    hint: 'Get a new certificate with belt certs renew (machines) or belt certs operator.',
  });
}
