/**
 * A delay and a shared uplink on this computer's connections to a benchmark's machines. It needs root, but no netem,
 * which some kernels lack.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

import { AGENT_PORT, ENGINE_PORT, SSH_PORT } from '../src/net/ports.ts';

/** The source ports of the proxies' own connections. They are above the kernel's ephemeral range. */
const OWN_PORTS = { first: 61_000, last: 64_999 } as const;
/** The most bytes in flight in one direction, like a TCP window. */
const WINDOW = 4 << 20;

const iptables = (action: '-I' | '-D', rule: string): Promise<unknown> =>
  promisify(execFile)('iptables', ['--wait', '-t', 'nat', action, ...rule.split(' ')]);

/** The ports of an earlier run may still be in TIME_WAIT. */
let nextPort = Date.now();

export class SlowLink implements AsyncDisposable {
  /** Change it only while no connection is open. */
  roundTripMs: number;
  /** The connections so far. */
  connections = 0;
  /** The rate that all connections share towards the machines. */
  uplinkBitsPerSecond = Number.POSITIVE_INFINITY;
  /** The bytes so far towards the machines. */
  bytesSent = 0;
  /** When the uplink has sent everything that is queued, as `performance.now()`. */
  #uplinkFreeAt = 0;
  readonly #rules: string[] = [];
  readonly #servers: Server[] = [];

  private constructor(roundTripMs: number) {
    this.roundTripMs = roundTripMs;
  }

  /** Redirects the connections to SSH, Docker and the agent at these addresses through proxies. */
  static async to(addresses: readonly string[], roundTripMs: number): Promise<SlowLink> {
    const link = new SlowLink(roundTripMs);
    for (const address of addresses)
      for (const port of [SSH_PORT, ENGINE_PORT, AGENT_PORT]) {
        const match = `-d ${address} -p tcp --dport ${port} ! --sport ${OWN_PORTS.first}:${OWN_PORTS.last}`;
        const rule = `OUTPUT ${match} -j DNAT --to-destination 127.0.0.1:${await link.proxy(address, port)}`;
        await iptables('-I', rule);
        link.#rules.push(rule);
      }
    return link;
  }

  /** Returns the loopback port of a proxy that delays both directions, and charges one round trip for TCP's handshake. */
  async proxy(host: string, port: number, { listenOn = 0 } = {}): Promise<number> {
    const server = createServer({ pauseOnConnect: true }, (client) => {
      this.connections += 1;
      client.on('error', () => undefined);
      this.#after(this.roundTripMs, () => {
        nextPort += 1;
        const localPort = OWN_PORTS.first + (nextPort % (OWN_PORTS.last - OWN_PORTS.first));
        const target = connect({ host, port, localPort });
        this.#forward(client, target, (bytes) => this.#queueOnUplink(bytes));
        this.#forward(target, client, () => 0);
        client.resume();
      });
    });
    this.#servers.push(server);
    await once(server.listen(listenOn, '127.0.0.1').unref(), 'listening');
    return (server.address() as AddressInfo).port;
  }

  #after(ms: number, act: () => void): void {
    if (ms === 0) act();
    else setTimeout(act, ms);
  }

  /** Returns the time until the uplink has sent these bytes, ms. */
  #queueOnUplink(bytes: number): number {
    const now = performance.now();
    this.bytesSent += bytes;
    this.#uplinkFreeAt = Math.max(now, this.#uplinkFreeAt) + (bytes * 8_000) / this.uplinkBitsPerSecond;
    return this.#uplinkFreeAt - now;
  }

  #forward(from: Socket, to: Socket, queuedMs: (bytes: number) => number): void {
    // Timers with different delays may fire out of order, so each action waits for the one before it.
    let last: Promise<unknown> = Promise.resolve();
    const deliver = (bytes: number, act: () => void): void => {
      const delayMs = this.roundTripMs / 2 + queuedMs(bytes);
      last = Promise.all([last, delayMs < 1 ? null : sleep(delayMs)]).then(act);
    };

    let inFlight = 0;
    from.setNoDelay(true);
    from.on('data', (chunk: Buffer) => {
      inFlight += chunk.length;
      if (inFlight > WINDOW) from.pause();
      const sent = (): void => {
        inFlight -= chunk.length;
        from.resume();
      };
      deliver(chunk.length, () => to.write(chunk, sent));
    });
    from.on('error', () => undefined).on('close', () => deliver(0, () => to.destroySoon()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers) server.close();
    for (const rule of this.#rules.splice(0)) await iptables('-D', rule);
  }
}
