/** Connects the image store to the agent. Its code is loaded on first use, so an idle worker pays only for a port. */
import { createServer, type Server, type Socket } from 'node:net';

import { pause } from '../../concurrency/clock.ts';
import { REGISTRY_PORT } from '../../net/ports.ts';
import type { Replica } from '../images/replica.ts';
import { isVoter } from '../member/running-group.ts';
import { dialAddress } from '../protocol/endpoint.ts';
import { IMAGE_PAGES, IMAGE_RECORD, ImageCatalog, PagedCatalog, StoredImage } from '../protocol/images.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import { dialPeer } from '../transport/dial.ts';
import type { PeerIdentity } from '../transport/tls-identity.ts';
import { readPagedRecord, readRecord, revisionOf } from '../store/operator-records.ts';
import type { ReplicatedState } from '../store/state.ts';

/** How often a manager looks for a changed catalog, and how often it syncs regardless. */
const INTERVAL_MS = { check: 2_000, sync: 30_000 } as const;
const CONNECTIONS_MAX = 256;

interface Parts {
  readonly replica: Replica;
  readonly serve: Readonly<Record<'engine' | 'node' | 'operator', (socket: Socket) => void>>;
}

export class ImageService {
  readonly #agent: AgentHandle;
  #parts: Promise<Parts> | null = null;

  constructor(agent: AgentHandle) {
    this.#agent = agent;
  }

  /** Opens the local registry and keeps a manager's store in sync, until `signal` aborts. */
  start(signal: AbortSignal): void {
    const { engine, enginePort, registryPort = enginePort === undefined ? REGISTRY_PORT : null } = this.#agent.ports;
    if (engine.socketPath !== null && registryPort !== null) this.#listen(registryPort, signal);
    void this.#keepInSync(signal);
  }

  /** Takes a connection of `belt-images/1`. Only a manager serves it, and only to operators and current nodes. */
  accept(socket: Socket, { role, name }: PeerIdentity): void {
    const nodes = this.#agent.manager?.group.state.tables.nodes;
    const isNode = (role === 'worker' || role === 'manager') && nodes?.has(name) === true;
    if (nodes === undefined || (role !== 'operator' && !isNode)) socket.destroy();
    else this.#serve(socket, isNode ? 'node' : 'operator');
  }

  #listen(port: number, signal: AbortSignal): void {
    const { clock, log } = this.#agent.ports;
    const sockets = new Set<Socket>();
    const server: Server = createServer((socket) => {
      sockets.add(socket.once('close', () => sockets.delete(socket)));
      this.#serve(socket, 'engine');
    });
    server.maxConnections = CONNECTIONS_MAX;
    const open = (): unknown => signal.aborted || server.listen({ host: '127.0.0.1', port, signal });
    server.once('error', ({ message }) => log(`images: failed to open the local registry, retrying: ${message}`));
    server.on('error', () => void pause(clock, INTERVAL_MS.sync, signal).then(open));
    signal.addEventListener('abort', () => {
      for (const socket of sockets) socket.destroy();
    });
    open();
  }

  #serve(socket: Socket, caller: keyof Parts['serve']): void {
    socket.on('error', () => socket.destroy());
    this.#load().then(
      ({ serve }) => serve[caller](socket),
      () => socket.destroy(),
    );
  }

  /** The replicated state, if this agent is a manager that has caught up. */
  #state(): ReplicatedState | null {
    const group = this.#agent.manager?.group;
    return group !== undefined && isVoter(group) ? group.state : null;
  }

  async #keepInSync(signal: AbortSignal): Promise<void> {
    const { clock } = this.#agent.ports;
    let last = { revision: 0, at: 0 };
    while (!signal.aborted) {
      await pause(clock, this.#agent.manager === null ? INTERVAL_MS.sync : INTERVAL_MS.check, signal);
      const state = this.#state();
      const revision = state === null ? 0 : Math.max(revisionOf(state, IMAGE_RECORD), revisionOf(state, IMAGE_PAGES));
      if (revision === 0 || (revision === last.revision && clock.monotonic() < last.at + INTERVAL_MS.sync)) continue;
      await (await this.#load()).replica.sync();
      last = { revision, at: clock.monotonic() };
    }
  }

  #load(): Promise<Parts> {
    this.#parts ??= this.#createParts();
    return this.#parts;
  }

  async #createParts(): Promise<Parts> {
    const [{ BlobStore }, { blobFetcher }, { Replica }, { localRegistry, managerApi }] = await Promise.all([
      import('../images/blob-store.ts'),
      import('../images/fetch-blob.ts'),
      import('../images/replica.ts'),
      import('../images/servers.ts'),
    ]);
    const {
      identity,
      ports: { clock, files, log, random },
    } = this.#agent;
    const store = new BlobStore(files.paths.images);
    const fetchBlob = blobFetcher({
      managers: () => this.#agent.managers(),
      dial: async (manager) => {
        const address = dialAddress(identity.config.networks, identity.whereIs(manager));
        const peer = { credentials: identity.credentials(), identify: identity.identify, expect: manager.id || null };
        return (await dialPeer({ address, protocol: 'images', ...peer })).socket;
      },
      random,
      monotonic: () => clock.monotonic(),
    });
    const catalog = (): ImageCatalog | null => {
      const state = this.#state();
      if (state === null) return null;
      if (readRecord(state, IMAGE_RECORD, PagedCatalog) === null) return readRecord(state, IMAGE_RECORD, ImageCatalog);
      const images = readPagedRecord(state, IMAGE_PAGES, StoredImage);
      return images && { version: 1, images };
    };
    const now = (): number => clock.now();
    const replica = new Replica({ store, fetchBlob, catalog, now, log });
    const [node, operator] = [managerApi(store, replica, now, false), managerApi(store, replica, now, true)];
    return { replica, serve: { engine: localRegistry(store, fetchBlob), node, operator } };
  }
}
