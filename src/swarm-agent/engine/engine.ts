/**
 * What belt needs of a container engine, in belt's words. belt forms the engine's swarm, places its managers and keeps
 * roles, labels and availability the same on both sides; it never schedules a container. `docker.ts` speaks to Docker
 * Engine, `none.ts` is a node without one.
 */
import type { EngineProof } from '../protocol/engine-report.ts';
import type { InfoFacts } from '../../schemas/engine-facts.ts';

/** A node as the engine's own swarm lists it. */
export interface EngineNode {
  /** The engine's node id (`dockerId` of a belt node). */
  readonly id: string;
  readonly hostname: string;
  readonly address: string;
  readonly role: 'manager' | 'worker';
  readonly availability: 'active' | 'pause' | 'drain';
  readonly state: 'ready' | 'down' | 'disconnected' | 'unknown';
  readonly labels: Readonly<Record<string, string>>;
  /** Null for a worker. */
  readonly reachability: 'leader' | 'reachable' | 'unreachable' | null;
  readonly version: string;
}

/** The engine of this machine and its place in a swarm. */
export interface EngineInfo {
  readonly version: string;
  readonly swarm: 'inactive' | 'pending' | 'active' | 'locked' | 'error';
  readonly nodeId: string | null;
  readonly swarmId: string | null;
  readonly isManager: boolean;
  /** By which the swarm's other nodes reach it; null outside a swarm. */
  readonly address: string | null;
  /**
   * Its certificate ran out while it was off, and the engine takes up its swarm no more: when it wrote to it last, ms.
   * Null where that is not so.
   */
  readonly expired: number | null;
  /** The same answer, as the diagnosis reads it. */
  readonly facts?: InfoFacts;
}

export interface EngineTokens {
  readonly swarmId: string;
  /** The swarm's root certificates, PEM. */
  readonly trustRoot: string;
  readonly worker: string;
  readonly manager: string;
  /** Docker's autolock: a manager's engine that restarts waits for a key that only the user has. */
  readonly autolock: boolean;
}

/** How the engine's swarm uses the machine's network, where it is not the default. */
export interface EngineNetwork {
  readonly listen?: string | undefined;
  readonly dataPath?: string | undefined;
  readonly dataPathPort?: number | undefined;
  /** `10.210.0.0/16 24`. */
  readonly pools?: readonly string[] | undefined;
  /** Largest packets in overlay networks, bytes. */
  readonly mtu?: number | undefined;
  /** The machine's routes, which Docker's bridges must not hide. */
  readonly routes?: readonly string[] | undefined;
}

/**
 * All methods reject with `BeltError`: `no_engine` where there is none, `engine` where it refuses or fails (with its
 * own words), `timeout`.
 */
export interface Engine {
  readonly kind: 'docker' | 'none';
  /** Null when the engine is not there or does not answer. */
  info(signal: AbortSignal): Promise<EngineInfo | null>;
  /** Makes this engine the first manager of a swarm; `forceNew` keeps the state it has and drops all other managers. */
  init(
    options: {
      readonly advertise: string;
      readonly availability: EngineNode['availability'];
      readonly forceNew: boolean;
      readonly network?: EngineNetwork | undefined;
    },
    signal: AbortSignal,
  ): Promise<EngineTokens>;
  join(
    options: {
      readonly managers: readonly string[];
      readonly token: string;
      readonly advertise: string;
      readonly network?: EngineNetwork | undefined;
      readonly availability: EngineNode['availability'];
    },
    signal: AbortSignal,
  ): Promise<void>;
  leave(options: { readonly force: boolean }, signal: AbortSignal): Promise<void>;
  /** Managers only, as the rest of the methods. */
  tokens(signal: AbortSignal): Promise<EngineTokens>;
  /** The key of Docker's autolock; empty where that is off. */
  unlockKey(signal: AbortSignal): Promise<string>;
  /** Any manager's engine that restarted under autolock. */
  unlock(key: string, signal: AbortSignal): Promise<void>;
  nodes(signal: AbortSignal): Promise<EngineNode[]>;
  updateNode(
    id: string,
    change: Partial<Pick<EngineNode, 'role' | 'availability' | 'labels'>>,
    signal: AbortSignal,
  ): Promise<void>;
  removeNode(id: string, options: { readonly force: boolean }, signal: AbortSignal): Promise<void>;
  /** Has the network of published ports carry packets of that size, where no service uses it yet. */
  sizeIngress(mtu: number, signal: AbortSignal): Promise<void>;
  /** Has the engine find the manager at this address, where the others that it knows are gone; null: no more. */
  leadTo(manager: string | null): Promise<void>;
  /** Lets a worker that is being promoted reach Docker's Raft through these managers. An empty list ends that. */
  promoteThrough(managers: readonly string[]): Promise<void>;
  /** Signs with the key that the engine has for its swarm; null where that cannot be read, or is shut by autolock. */
  prove(text: string): Promise<EngineProof | null>;
  /** Where the engine keeps its data (Docker's data-root), as it last told; the usual place until it told. */
  readonly dataRoot: string;
  /** The socket that port 2376 pipes to; null where there is no engine. */
  readonly socketPath: string | null;
}
