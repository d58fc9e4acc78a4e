/**
 * Lets Docker promote a worker whose original manager is gone. Until dockerd restarts, a promoted worker joins Docker's
 * Raft only through the address that it joined the swarm through. If that fails, it forgets all other managers and
 * stays down, even after a reboot (swarmkit, node/node.go).
 *
 * The connections pass through the agent so that it can close them afterwards. With NAT alone, the new manager would
 * keep its Raft connection for that address open to the wrong peer.
 */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';

import { requireHostPort } from '../../net/addresses.ts';
import { SWARM_PORT } from '../../net/ports.ts';
import { redirectToLocalPort, removeRedirects } from './manager-redirect.ts';
import type { RunProgram } from './run-program.ts';

const CONNECTIONS_MAX = 16;

/** The IPv4 address that the engine joined its swarm through. Null if it created the swarm, or if that is unknown. */
async function joinAddress(dataRoot: string): Promise<string | null> {
  try {
    const text = await readFile(path.join(dataRoot, 'swarm', 'docker-state.json'), 'utf8');
    const { host } = requireHostPort((JSON.parse(text) as { RemoteAddr: string }).RemoteAddr);
    return (await lookup(host, { family: 4 })).address;
  } catch {
    return null;
  }
}

export class PromotionRelay {
  readonly #run: RunProgram;
  readonly #port: number;
  readonly #clients = new Set<Socket>();
  #server: Server | null = null;
  #route: { readonly from: string; readonly to: string } | null = null;

  constructor(run: RunProgram, managerPort: number = SWARM_PORT) {
    this.#run = run;
    this.#port = managerPort;
  }

  /** Relays to one of the reachable `managers`, unless the engine joined through one of them. An empty list stops it. */
  async update(managers: readonly string[], dataRoot: string): Promise<void> {
    const [to] = managers;
    const from = to === undefined ? null : await joinAddress(dataRoot);
    if (to === undefined || from === null || managers.includes(from)) return this.#stop();
    if (this.#route?.from === from && managers.includes(this.#route.to)) return;
    await this.#stop();
    const server = createServer((client) => {
      this.#clients.add(client);
      pipeline(client, connect(this.#port, to), client, () => this.#clients.delete(client));
    });
    server.maxConnections = CONNECTIONS_MAX;
    this.#server = server.unref();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await redirectToLocalPort(from, (server.address() as AddressInfo).port, this.#run);
    this.#route = { from, to };
  }

  /** If the redirect cannot be removed, the next call tries again. */
  async #stop(): Promise<void> {
    if (this.#server === null) return;
    this.#route = null;
    this.#server.close();
    for (const client of this.#clients) client.destroy();
    await removeRedirects(this.#run);
    this.#server = null;
  }
}
