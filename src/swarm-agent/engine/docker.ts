/**
 * Docker Engine on its local socket, in the words of `engine.ts`.
 *
 * What swarmkit does that its answers do not tell (manager/controlapi/node.go, manager/role_manager.go,
 * manager/state/raft/raft.go):
 * - a demotion is accepted in the node's spec and carried out later, or put off silently while it would cost the
 * quorum. Read the list, not the answer.
 * - a manager that is a Raft member is never removed, `force` or not: demote, wait until it is a worker, then remove.
 * - joins are taken one at a time by the leader, who must reach the joiner's advertised address on 2377.
 */
import { readdir, stat } from 'node:fs/promises';
import path from 'node:path';

import { BeltError, isBeltError } from '../../errors.ts';
import { SWARM_PORT } from '../../net/ports.ts';
import { askEngine } from './call.ts';
import { type ApiInfo, type ApiNode, type ApiSwarm, toEngineInfo, toEngineNode } from './docker-responses.ts';
import { addressesOf, poolsOf } from './docker-network.ts';
import type { Engine, EngineInfo, EngineNetwork, EngineNode, EngineTokens } from './engine.ts';
import { removeRedirects, redirectToManager } from './manager-redirect.ts';
import { type NetworkCall, sizeIngress } from './overlay-mtu.ts';
import { prepareBridge } from './gateway-bridge.ts';
import { proveByFiles } from './own-key.ts';
import { PromotionRelay } from './promotion-relay.ts';
import { runProgram } from './run-program.ts';
import type { EngineProof } from '../protocol/engine-report.ts';

export const DOCKER_SOCKET = '/var/run/docker.sock';

interface Failure {
  readonly statusCode?: number;
  readonly code?: string;
  readonly message?: string;
  readonly json?: { readonly message?: string };
}

/** What the engine said, in its own words, as a `BeltError`. */
function engineError(error: unknown, what: string): BeltError {
  if (isBeltError(error)) return error;
  const failure = error as Failure;
  const said = (failure.json?.message ?? failure.message ?? String(error)).trim();
  if (failure.code === 'ENOENT' || failure.code === 'ECONNREFUSED')
    return new BeltError('no_engine', `Cannot connect to Docker Engine: ${said}`, { cause: error, retryable: true });
  if (failure.code === 'ABORT_ERR')
    return new BeltError('timeout', `${what}: Docker Engine timed out`, { cause: error });
  // 503: no leader at the moment, or the swarm lost its quorum. The same call may succeed later.
  return new BeltError('engine', `${what}: ${said}`, {
    cause: error,
    retryable: failure.statusCode === 503 || failure.statusCode === 500,
  });
}

/** When the engine wrote to its swarm's log last, ms; 0 for one that has none, as workers. */
async function lastWritten(dataRoot: string): Promise<number> {
  const folder = path.join(dataRoot, 'swarm', 'raft', 'wal-v3-encrypted');
  let last = 0;
  for (const file of await readdir(folder).catch(() => []))
    last = Math.max(last, (await stat(path.join(folder, file))).mtimeMs);
  return Math.floor(last);
}

/** How often a change of a node's spec is tried again when another client changed it in between. */
const UPDATE_TRIES = 5;

const isConflict = (error: unknown): boolean => /out of sequence/.test((error as Failure).json?.message ?? '');

class DockerEngine implements Engine {
  readonly kind = 'docker';
  readonly socketPath: string;
  dataRoot = '/var/lib/docker';
  readonly #relay = new PromotionRelay(runProgram);
  #redirecting: Promise<void> = Promise.resolve();

  constructor(socketPath: string) {
    this.socketPath = socketPath;
  }

  async info(signal: AbortSignal): Promise<EngineInfo | null> {
    try {
      const info = await this.#call<ApiInfo>('GET', '/info', undefined, signal);
      this.dataRoot = info.DockerRootDir || this.dataRoot;
      const converted = toEngineInfo(info);
      return { ...converted, expired: converted.facts?.fault === 'expired' ? await lastWritten(this.dataRoot) : null };
    } catch {
      return null;
    }
  }

  async init(options: Parameters<Engine['init']>[0], signal: AbortSignal): Promise<EngineTokens> {
    try {
      // A forced new cluster has its bridge, and Docker answers slowly without a quorum.
      if (!options.forceNew) await this.#prepareBridge(options.network, signal);
      await this.#call(
        'POST',
        '/swarm/init',
        {
          ...addressesOf(options),
          ...poolsOf(options.network),
          ForceNewCluster: options.forceNew,
          Availability: options.availability,
        },
        signal,
      );
    } catch (error) {
      // A conflict comes from init's last update, when the swarm is running. 503 means that an earlier call created it.
      const isCreated = isConflict(error) || (!options.forceNew && (error as Failure).statusCode === 503);
      if (!isCreated || !(await this.info(signal))?.isManager)
        throw engineError(error, 'Failed to initialize the swarm');
    }
    return this.tokens(signal);
  }

  async join(options: Parameters<Engine['join']>[0], signal: AbortSignal): Promise<void> {
    try {
      await this.#prepareBridge(options.network, signal);
      await this.#call(
        'POST',
        '/swarm/join',
        {
          ...addressesOf(options),
          Availability: options.availability,
          JoinToken: options.token,
          RemoteAddrs: options.managers.map((manager) =>
            manager.includes(':') ? manager : `${manager}:${SWARM_PORT}`,
          ),
        },
        signal,
      );
    } catch (error) {
      throw engineError(error, 'Failed to join the swarm');
    }
  }

  async #prepareBridge({ mtu, routes = [], pools = [] }: EngineNetwork = {}, signal: AbortSignal): Promise<void> {
    if (mtu === undefined && routes.length === 0) return;

    const overlayPools = pools.map((pool) => pool.split(' ')[0] ?? '');
    // If this fails, Docker creates its own bridge. `belt network` reports what is wrong with that one.
    await prepareBridge(this.#networks(signal), { mtu, routes, overlayPools }).catch(() => undefined);
  }

  sizeIngress(mtu: number, signal: AbortSignal): Promise<void> {
    return sizeIngress(this.#networks(signal), mtu).catch((error: unknown) => {
      throw engineError(error, 'Failed to update the ingress network');
    });
  }

  #networks(signal: AbortSignal): NetworkCall {
    return (method, path, body) =>
      this.#call(method, path, body, signal).catch((error: unknown) => {
        if (method === 'GET' && (error as Failure).statusCode === 404) return null;
        throw error;
      });
  }

  async leave(options: { readonly force: boolean }, signal: AbortSignal): Promise<void> {
    try {
      await this.#call('POST', '/swarm/leave', undefined, signal, { force: String(options.force) });
    } catch (error) {
      // 503 "not part of a swarm": as asked.
      if ((error as Failure).statusCode === 503 && (await this.info(signal))?.swarm === 'inactive') return;
      throw engineError(error, 'Failed to leave the swarm');
    }
  }

  async tokens(signal: AbortSignal): Promise<EngineTokens> {
    try {
      const swarm = await this.#call<ApiSwarm>('GET', '/swarm', undefined, signal);
      const { ID, JoinTokens, Spec, TLSInfo } = swarm;
      return {
        swarmId: ID,
        trustRoot: TLSInfo?.TrustRoot ?? '',
        worker: JoinTokens.Worker,
        manager: JoinTokens.Manager,
        autolock: Spec?.EncryptionConfig?.AutoLockManagers ?? false,
      };
    } catch (error) {
      throw engineError(error, 'Failed to read the Swarm join tokens');
    }
  }

  async unlockKey(signal: AbortSignal): Promise<string> {
    const { UnlockKey } = await this.#call<{ UnlockKey?: string }>('GET', '/swarm/unlockkey', undefined, signal);
    return UnlockKey ?? '';
  }

  async unlock(key: string, signal: AbortSignal): Promise<void> {
    await this.#call('POST', '/swarm/unlock', { UnlockKey: key }, signal);
  }

  async nodes(signal: AbortSignal): Promise<EngineNode[]> {
    try {
      return (await this.#call<ApiNode[]>('GET', '/nodes', undefined, signal)).map(toEngineNode);
    } catch (error) {
      throw engineError(error, 'Failed to list Swarm nodes');
    }
  }

  async updateNode(id: string, change: Parameters<Engine['updateNode']>[1], signal: AbortSignal): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        const node = await this.#call<ApiNode>('GET', `/nodes/${encodeURIComponent(id)}`, undefined, signal);
        const spec = {
          ...node.Spec,
          ...(change.role === undefined ? {} : { Role: change.role }),
          ...(change.availability === undefined ? {} : { Availability: change.availability }),
          ...(change.labels === undefined ? {} : { Labels: change.labels }),
        };
        await this.#call('POST', `/nodes/${encodeURIComponent(id)}/update`, spec, signal, {
          version: String(node.Version.Index),
        });
        return;
      } catch (error) {
        if (attempt < UPDATE_TRIES && isConflict(error)) continue;
        throw engineError(error, 'Failed to update the Swarm node');
      }
    }
  }

  async removeNode(id: string, options: { readonly force: boolean }, signal: AbortSignal): Promise<void> {
    try {
      await this.#call('DELETE', `/nodes/${encodeURIComponent(id)}`, undefined, signal, {
        force: String(options.force),
      });
    } catch (error) {
      if ((error as Failure).statusCode !== 404) throw engineError(error, 'Failed to remove the Swarm node');
    }
  }

  leadTo(manager: string | null): Promise<void> {
    return this.#redirect(() =>
      manager === null ? removeRedirects(runProgram) : redirectToManager(manager, runProgram),
    );
  }

  promoteThrough(managers: readonly string[]): Promise<void> {
    return this.#redirect(() => this.#relay.update(managers, this.dataRoot));
  }

  /** Runs one change at a time, because all redirects share an iptables chain. */
  #redirect(change: () => Promise<void>): Promise<void> {
    this.#redirecting = this.#redirecting.then(change, change);
    return this.#redirecting.catch((error: unknown) => {
      throw engineError(error, 'Failed to redirect Docker Engine to a manager');
    });
  }

  prove(text: string): Promise<EngineProof | null> {
    return proveByFiles(this.dataRoot, text);
  }

  #call<T>(
    method: string,
    path: string,
    body: object | undefined,
    signal: AbortSignal,
    query?: Record<string, string>,
  ): Promise<T> {
    return askEngine(this.socketPath, { method, path, body, query }, signal);
  }
}

/** Docker Engine behind `socketPath`. Nothing is asked of it yet. */
export function dockerEngine(socketPath: string = DOCKER_SOCKET): Engine {
  return new DockerEngine(socketPath);
}
