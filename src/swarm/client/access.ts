/** What an operation on a swarm works with. */
import type { BootstrapCluster, EngineSpec } from '../../bootstrap/desired-state.ts';
import type { Authority } from '../../certs/authority.ts';
import type { Machine } from '../../machines/machine.ts';
import type { MachineConnections } from './machine-connections.ts';
import type { Swarm } from './swarm.ts';

/** An operation's access: agents over TLS, machines over SSH, the CA. */
export interface SwarmAccess {
  readonly swarm: Swarm;
  readonly connections: MachineConnections;
  readonly cluster: Omit<BootstrapCluster, 'roots'>;
  readonly authority: Authority;
  /** The roots in force, PEM, the signing one first. */
  readonly roots: string;
  readonly engineOf: (machine: Machine) => EngineSpec;
  /** Whether hosts that belt did not make get their machines' names. */
  readonly renameHosts?: boolean | undefined;
  readonly now: () => number;
  readonly signal: AbortSignal;
  /** Machines worked on at once. */
  readonly limit: number;
  /** The IDs of the machines that this command bootstrapped in advance, and whether they got the mesh. */
  readonly prepared?: Map<string, boolean> | undefined;
}
