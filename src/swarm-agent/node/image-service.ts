/** Connects the image store to the agent. Its code is loaded on first use, so an idle worker pays only for a port. */
import { createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';

import { pause } from '../../concurrency/clock.ts';
import { REGISTRY_PORT } from '../../net/ports.ts';
import type { Replica } from '../images/replica.ts';
import { isVoter } from '../member/running-group.ts';
import { dialAddress } from '../protocol/endpoint.ts';
import {
  IMAGE_PAGES,
  IMAGE_RECORD,
  ImageCatalog,
  PagedCatalog,
  StoredImage,
  tokenCatalogName,
  TOKEN_IMAGES,
  TokenCatalogs,
} from '../protocol/images.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import type { CallerIdentity } from '../rpc/authorize.ts';
import { dialPeer } from '../transport/dial.ts';
import { type PeerIdentity, grantOn } from '../transport/tls-identity.ts';
import { readPagedRecord, readRecord, revisionOf } from '../store/operator-records.ts';
import type { ReplicatedState } from '../store/state.ts';
import type { TLSSocket } from 'node:tls';
import { decodeGrant } from '../../planning/tokens/grant.ts';

/** How often a manager looks for a changed catalog, and how often it syncs regardless. */
const INTERVAL_MS = { check: 2_000, sync: 30_000 } as const;
const CONNECTIONS_MAX = 256;

interface Parts {
  readonly replica: Replica;
  /** The operator's API without pruning, and with the status of one catalog only. */
  readonly serveToken: (socket: Duplex, catalog: string) => void;
  readonly serve: Readonly<Record<'engine' | 'node' | 'operator', (socket: Duplex) => void>>;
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

  /** Takes a connection of `belt-images/1`. Only a manager serves it, to operators, tokens and current nodes. */
  accept(socket: TLSSocket, { role, name }: PeerIdentity): void {
    const nodes = this.#agent.manager?.group.state.tables.nodes;
    const isNode = (role === 'worker' || role === 'manager') && nodes?.has(name) === true;
    if (nodes !== undefined && role === 'deployer') this.#acceptToken(socket).catch(() => socket.destroy());
    else if (nodes === undefined || (role !== 'operator' && !isNode)) socket.destroy();
    else this.#serve(socket, isNode ? 'node' : 'operator');
  }

  /** Serves a request that an operator or a token has sent as a call. */
  async serveRelayed(connection: Duplex, { role, grant }: CallerIdentity): Promise<void> {
    const { serve, serveToken } = await this.#load();
    if (role === 'operator') serve.operator(connection);
    else serveToken(connection, tokenCatalogName(decodeGrant(grant).stacks));
  }

  async #acceptToken(socket: TLSSocket): Promise<void> {
    socket.on('error', () => socket.destroy());
    const catalog = tokenCatalogName(decodeGrant(grantOn(socket)).stacks);
    (await this.#load()).serveToken(socket, catalog);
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
      const revision =
        state === null
          ? 0
          : Math.max(...[IMAGE_RECORD, IMAGE_PAGES, TOKEN_IMAGES].map((name) => revisionOf(state, name)));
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
    const ofOperators = (): ImageCatalog | null => {
      const state = this.#state();
      if (state === null) return null;
      if (readRecord(state, IMAGE_RECORD, PagedCatalog) === null) return readRecord(state, IMAGE_RECORD, ImageCatalog);
      const images = readPagedRecord(state, IMAGE_PAGES, StoredImage);
      return images && { version: 1, images };
    };
    const imagesIn = (record: string): StoredImage[] => {
      const state = this.#state();
      return (state && readRecord(state, record, ImageCatalog))?.images ?? [];
    };
    const catalog = (): ImageCatalog | null => {
      const [state, own] = [this.#state(), ofOperators()];
      const tokens = state && readRecord(state, TOKEN_IMAGES, TokenCatalogs);
      // A catalog that cannot be read must keep the replica from deleting blobs.
      if (state === null || tokens === null || (own === null && revisionOf(state, IMAGE_RECORD) > 0)) return own;
      return { version: 1, images: [...(own?.images ?? []), ...tokens.records.flatMap(imagesIn)] };
    };
    const now = (): number => clock.now();
    const replica = new Replica({ store, fetchBlob, catalog, now, log });
    const [node, operator] = [managerApi(store, replica, now, false), managerApi(store, replica, now, true)];
    const serveToken = (socket: Duplex, record: string): void => {
      const status: Replica['status'] = async () => {
        const [all, own] = [await replica.status(), imagesIn(record).map(({ digest }) => digest)];
        return { ...all, complete: all.complete.filter((digest) => own.includes(digest)) };
      };
      managerApi(store, { status, sync: () => replica.sync() }, now, true)(socket);
    };
    return { replica, serveToken, serve: { engine: localRegistry(store, fetchBlob), node, operator } };
  }
}
