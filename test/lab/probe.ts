/**
 * Probes ports from a lab namespace. No listener is required: a reachable host refuses immediately, and a firewall drop
 * causes a timeout.
 */
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

import { type Namespace, run } from './namespaces.ts';

export interface Target {
  readonly address: string;
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** Datagram payload in bytes. It is fragmented only if the sender already knows a smaller path MTU. */
  readonly size?: number;
}

/** `open` means accepted. Accepted UDP is indistinguishable from a drop, so probe UDP ports without a listener. */
export type ProbeResult = 'open' | 'refused' | 'silent' | 'too large' | 'no route';

/** Probe timeout in ms. A reply within the lab takes less than 1 ms. */
const TIMEOUT_MS = 900;

/** Probes all targets concurrently from the namespace. */
export async function probe(from: Namespace, targets: readonly Target[]): Promise<ProbeResult[]> {
  const script = `exec '${process.execPath}' '${fileURLToPath(import.meta.url)}' <<'END'\n${JSON.stringify(targets)}\nEND\n`;
  return JSON.parse(await run(from, script)) as ProbeResult[];
}

function verdict(error: NodeJS.ErrnoException): ProbeResult {
  if (error.code === 'EMSGSIZE') return 'too large';
  return error.code === 'ECONNREFUSED' ? 'refused' : 'no route';
}

function tryTcp({ address, port }: Target): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port, timeout: TIMEOUT_MS });
    const end = (reached: ProbeResult): void => {
      socket.destroy();
      resolve(reached);
    };
    socket
      .once('connect', () => end('open'))
      .once('timeout', () => end('silent'))
      .once('error', (error) => end(verdict(error)));
  });
}

function tryUdp({ address, port, size = 1 }: Target): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    let timer: NodeJS.Timeout | undefined;
    const end = (reached: ProbeResult): void => {
      clearTimeout(timer);
      socket.close();
      resolve(reached);
    };
    socket.once('error', (error) => end(verdict(error)));
    socket.once('connect', () => {
      timer = setTimeout(() => end('silent'), TIMEOUT_MS);
      socket.send(Buffer.alloc(size), (error) => (error === null ? undefined : end(verdict(error))));
    });
    socket.connect(port, address);
  });
}

if (import.meta.main) {
  const targets = JSON.parse(await text(process.stdin)) as Target[];
  const reached = await Promise.all(targets.map((one) => (one.protocol === 'tcp' ? tryTcp(one) : tryUdp(one))));
  console.log(JSON.stringify(reached));
}
