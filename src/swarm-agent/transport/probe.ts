/** Probes addresses over TCP, TLS and UDP, and reports whether each responds, refuses or times out. */
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';

import { requireHostPort } from '../../net/addresses.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import type { AttemptOutcome } from '../protocol/network-calls.ts';
import { cachedPathMtus, mtuFrom } from './packet-size.ts';

export type ProbeRequest = CheckedParams<'node.try'>['tries'][number];

/** Probe timeouts in ms. `tcp` allows for two lost packets, and `udp` is the wait for a datagram's rejection. */
export const PROBE_TIMEOUT_MS = { tcp: 4_000, udp: 700 } as const;
/** The maximum number of concurrent probes. Each holds a socket. */
const CONCURRENCY = 256;

/** The size of the IPv4 and UDP headers, in bytes. */
const HEADERS = 28;

interface ProbeResult {
  readonly outcome: AttemptOutcome;
  /** The largest packet that leaves this machine unfragmented on this route, in bytes. Null if not relevant. */
  readonly sends: number | null;
}

/** Runs the probes and returns their results in input order. */
export async function probeAll(
  probes: readonly ProbeRequest[],
  timeouts: Readonly<Record<keyof typeof PROBE_TIMEOUT_MS, number>> = PROBE_TIMEOUT_MS,
): Promise<{ outcomes: AttemptOutcome[]; sends: (number | null)[] }> {
  const pathMtus = probes.some(({ sizes }) => sizes.length > 1) ? await cachedPathMtus() : new Map<string, number>();
  const done: ProbeResult[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    for (let at = next++; at < probes.length; at = next++)
      done[at] = await probe(probes[at] as ProbeRequest, timeouts, pathMtus);
  };
  const workers: Promise<void>[] = [];
  while (workers.length < Math.min(CONCURRENCY, probes.length)) workers.push(work());
  for (const worker of workers) await worker;
  return { outcomes: done.map(({ outcome }) => outcome), sends: done.map(({ sends }) => sends) };
}

/** Returns the addresses that are unreachable over TCP. A refused connection counts as reachable. */
export async function unreached(addresses: readonly string[]): Promise<CallResult<'node.reach'>['unreached']> {
  const { outcomes } = await probeAll(addresses.map((address) => ({ kind: 'tcp', address, sizes: [] })));
  return addresses.flatMap((address, at) => {
    const outcome = outcomes[at] ?? 'silent';
    if (outcome === 'open' || outcome === 'refused') return [];
    return {
      address,
      why: outcome === 'silent' ? `timed out after ${PROBE_TIMEOUT_MS.tcp / 1000}s` : outcome.replace('_', ' '),
    };
  });
}

/** Sends datagrams smallest first. Skips any that would be fragmented, since its arrival proves nothing about MTU. */
async function probe(
  { kind, address, sizes }: ProbeRequest,
  timeouts: Readonly<Record<keyof typeof PROBE_TIMEOUT_MS, number>>,
  pathMtus: ReadonlyMap<string, number>,
): Promise<ProbeResult> {
  if (kind !== 'udp') return { outcome: await probeStream(address, kind, timeouts.tcp), sends: null };
  let worst: AttemptOutcome = 'silent';
  let sends: number | null = null;
  const pathMtu = pathMtus.get(requireHostPort(address).host) ?? Infinity;
  for (const size of sizes.length === 0 ? [1] : sizes) {
    if (size + HEADERS > Math.min(pathMtu, sends ?? Infinity)) break;
    const { outcome, from } = await probeDatagram(address, size, timeouts.udp);
    if (outcome === 'no_route') return { outcome, sends };
    if (outcome === 'too_large') break;
    if (outcome !== 'silent') worst = outcome;
    if (sizes.length > 1) sends ??= mtuFrom(from);
  }
  return { outcome: worst, sends };
}

function probeStream(address: string, kind: 'tcp' | 'tls', timeoutMs: number): Promise<AttemptOutcome> {
  return new Promise((resolve) => {
    const target = requireHostPort(address);
    let isConnected = false;
    const socket = connect(target);
    const end = (outcome: AttemptOutcome): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(outcome);
    };
    // `stuck` means that TCP connected, but the handshake's full-size packets are dropped.
    const timer = setTimeout(() => end(isConnected ? 'stuck' : 'silent'), timeoutMs);
    socket.on('error', (error: NodeJS.ErrnoException) => end(outcomeOf(error)));
    socket.once('connect', () => {
      isConnected = true;
      if (kind === 'tcp') return end('open');
      // The certificate needs no verification, because nothing but the handshake is sent.
      const secure = connectTls({ socket, ca: [], rejectUnauthorized: false, ALPNProtocols: ['belt-join/1'] });
      // The other side logs a refusal unless it receives the last message of the handshake.
      secure.once('secureConnect', () => secure.end(() => end('open')));
      secure.on('error', () => end('open'));
    });
  });
}

/** Sends one datagram from a new source port, so that the receiver counts each datagram as a connection. */
function probeDatagram(
  address: string,
  size: number,
  timeoutMs: number,
): Promise<{ outcome: AttemptOutcome | 'too_large'; from: string }> {
  return new Promise((resolve) => {
    const { host, port } = requireHostPort(address);
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    let isDone = false;
    let from = '';
    const end = (outcome: AttemptOutcome | 'too_large'): void => {
      if (isDone) return;
      isDone = true;
      clearTimeout(timer);
      socket.close();
      resolve({ outcome, from });
    };
    const timer = setTimeout(() => end('silent'), timeoutMs);
    const fail = (error: NodeJS.ErrnoException): void =>
      end(error.code === 'EMSGSIZE' ? 'too_large' : outcomeOf(error));
    socket.on('error', fail);
    // A connected socket receives ICMP errors for closed ports and for datagrams that exceed a router's MTU.
    socket.connect(port, host, () => {
      from = socket.address().address;
      socket.send(Buffer.alloc(size), (error) => {
        if (error !== null) fail(error);
      });
    });
  });
}

function outcomeOf({ code }: NodeJS.ErrnoException): AttemptOutcome {
  if (code === 'ECONNREFUSED') return 'refused';
  if (code === 'ECONNRESET') return 'open';
  if (code === 'ENETUNREACH' || code === 'ENETDOWN' || code === 'EINVAL') return 'no_route';
  return code === 'ETIMEDOUT' ? 'silent' : 'unreachable';
}
