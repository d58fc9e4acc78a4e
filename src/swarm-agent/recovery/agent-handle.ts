/** The view of the agent that node calls, metrics, and cluster creation, restore and rejoin work with. */
import type { EngineAttachment } from '../engine/attachment.ts';
import type { Engine } from '../engine/engine.ts';
import type { AgentFiles } from '../identity/files.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import type { Renewer } from '../identity/renewer.ts';
import type { Manager } from '../control/manager.ts';
import type { ReformGroup, StartGroup } from '../member/running-group.ts';
import type { Clock, Random } from '../../concurrency/clock.ts';
import type { MeshLink } from '../mesh/link.ts';
import type { Log } from '../ports.ts';
import type { StatedFacts, ManagerAddress, Membership } from '../../schemas/shapes.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import type { WorkerSession } from '../session/worker.ts';

/** The agent's external dependencies. */
export interface AgentPorts {
  readonly files: AgentFiles;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Logs messages that any unauthenticated client can trigger. Default: `log`. */
  readonly logRefusal?: Log;
  /** The last lines of the log. */
  readonly logTail: (lines: number) => string[];
  readonly engine: Engine;
  /** The port at which operators reach the engine: 2376, except in tests. */
  readonly enginePort?: number;
  /** The port of the local registry, for tests. With `enginePort` and without this, there is no registry. */
  readonly registryPort?: number;
  /** The machine's mesh interface. Omitted if the machine cannot have one. */
  readonly mesh?: MeshLink | undefined;
  readonly startGroup: StartGroup;
  readonly reformGroup: ReformGroup;
  readonly version: string;
  /** Returns the machine information from the operating system. */
  readonly machineFacts: () => Pick<
    StatedFacts,
    'hostname' | 'os' | 'kernel' | 'arch' | 'cpus' | 'memoryMb' | 'pid' | 'nodeVersion'
  >;
  /** The lifetime of node certificates in ms: 30 days, except in tests. */
  readonly lifetimeMs: number;
}

export interface AgentHandle {
  readonly ports: AgentPorts;
  readonly identity: AgentIdentity;
  readonly peers: ManagerConnections;
  readonly renewer: Renewer;
  readonly attachment: EngineAttachment;
  /** Wall time, ms since 1970. */
  readonly startedAt: number;
  /** Aborts when the agent stops. */
  readonly stopping: AbortSignal;
  /** Null in any other role. */
  readonly manager: Manager | null;
  readonly session: WorkerSession | null;
  /** Why the agent cannot perform its role, or null. */
  readonly trouble: string | null;
  /** Returns the other managers to contact, starting with those that the operator last specified. */
  managers(): ManagerAddress[];
  /** Sets the addresses to contact first, and returns the managers at those addresses. */
  hint(addresses: readonly string[]): ManagerAddress[];
  /** Applies a membership update. */
  learn(membership: Membership): void;
  /** Serializes role changes. */
  exclusively<T>(action: () => Promise<T>): Promise<T>;
  /** Starts the role that the certificate specifies. A role that is already running continues. */
  takeRole(): Promise<void>;
  /** {@link takeRole} for callers inside {@link exclusively}. `leader` is the manager that a worker contacts first. */
  playRole(options?: { readonly leader?: string | undefined }): Promise<void>;
  /** Stops the current role without starting another. */
  endRole(): Promise<void>;
  /** Sets all Raft state aside and restarts as an empty member of `epoch`, unless already a member of that epoch. */
  enterAnew(epoch: number): Promise<void>;
  /** Waits until this node is a voter or has its session. Rejects with `timeout`; `deadline` in monotonic ms. */
  settled(deadline: number): Promise<void>;
  /** Like {@link settled}, but also waits for the engine to take its role in the swarm. */
  settledWithEngine(deadline: number): Promise<void>;
}
