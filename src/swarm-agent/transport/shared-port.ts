/**
 * Listens with several sockets on one port. Node.js accepts one connection per socket and turn, so with one socket,
 * managers and operators would queue behind the thousands of workers that reconnect after an election.
 */
import { type AddressInfo, createServer, type ListenOptions, type Server } from 'node:net';

/** The number of sockets when many connections are expected. */
const SOCKETS = 16;
/** The listen backlog of each socket. Linux allows at most 4,096, and drops further SYNs. */
const BACKLOG = 4_096;
/** Whether the system lets sockets share a port. */
const IS_SHARED = process.platform === 'linux';

interface ListenAddress {
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
}

export class SharedPort {
  readonly number: number;
  readonly #host: string;
  readonly #createServer: () => Server;
  readonly #servers: Server[];
  #isClosed = false;
  #many: Promise<void> | null = null;

  private constructor(first: Server, host: string, newServer: () => Server) {
    this.number = (first.address() as AddressInfo).port;
    this.#host = host;
    this.#createServer = newServer;
    this.#servers = [first];
  }

  /** Listens with one socket. Rejects with the system's error if the port is in use. */
  static async open({ host, port }: ListenAddress, newServer: () => Server): Promise<SharedPort> {
    // Bind exclusively first to detect another agent. Drop callers meanwhile, or they would delay the close.
    const exclusive = createServer((socket) => socket.destroy());
    if (port !== 0 && IS_SHARED) await closed(await listening(exclusive, { host, port }));
    return new SharedPort(await listening(newServer(), { host, port, reusePort: IS_SHARED }), host, newServer);
  }

  /** Adds listening sockets if Node.js supports that (23.1 and later). */
  expectMany(): Promise<void> {
    this.#many ??= this.#openMore();
    return this.#many;
  }

  async #openMore(): Promise<void> {
    while (IS_SHARED && this.#servers.length < SOCKETS && !this.#isClosed) {
      const options = { host: this.#host, port: this.number, reusePort: true };
      const next = await listening(this.#createServer(), options).catch(() => null);
      if (next === null) return;
      if (this.#isClosed) return void next.close();
      this.#servers.push(next);
    }
  }

  /** Stops accepting; resolves when all connections have ended. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const one of this.#servers.map(closed)) await one;
  }
}

function listening(server: Server, options: ListenOptions): Promise<Server> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ backlog: BACKLOG, ...options }, () => {
      server.off('error', reject);
      resolve(server);
    });
  });
}

const closed = (server: Server): Promise<void> => new Promise((resolve) => void server.close(() => resolve()));
