/** The connections and credentials that swarm operations use. */
import type { Bootstrapped } from '../../bootstrap/bootstrap-machine.ts';
import type { BootstrapCluster, EngineSpec } from '../../bootstrap/desired-state.ts';
import type { Authority } from '../../certs/authority.ts';
import type { BeltError, Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { MachineConnections } from './machine-connections.ts';
import type { Swarm } from './swarm.ts';
import type { AgentPort } from './ports.ts';
import type { Grants } from '../../planning/steps/grants.ts';
import type { Defects } from '../../planning/recovery/defects.ts';

/** Access to the agents over TLS, to the machines over SSH, and to the CA. */
export interface SwarmAccess {
  readonly swarm: Swarm;
  readonly connections: MachineConnections;
  readonly agents?: AgentPort | undefined;
  readonly cluster: Omit<BootstrapCluster, 'roots'>;
  readonly authority: Authority;
  /** The trusted root certificates as PEM, starting with the one that signs. */
  readonly roots: string;
  readonly engineOf: (machine: Machine) => EngineSpec;
  readonly resticSource: () => Promise<ResticSource>;
  /** Whether to set the hostname of existing hosts to their machine name. */
  readonly renameHosts?: boolean | undefined;
  /** The path of the user's `cloud_init` file. */
  readonly cloudInit?: string | undefined;
  readonly grants: Grants;
  readonly now: () => number;
  readonly signal: AbortSignal;
  /** The maximum number of machines to process concurrently. */
  readonly limit: number;
  /** The IDs of the machines that this command bootstrapped in advance, and whether they got the mesh. */
  readonly prepared?: Map<string, boolean> | undefined;
  /** Receives the results of each bootstrap that is not a dry run. */
  readonly onBootstrapped?: ((outcomes: readonly Outcome<Bootstrapped>[]) => void) | undefined;
  /**
   * Set during a recovery, which must not stop for a machine that works but is not as its owner has configured it. Such
   * a machine is reported here, and joins drained. Without this function, the defect fails the machine.
   */
  readonly onDefect?: ((machine: string, defect: BeltError) => void) | undefined;
  /** What `onDefect` has received. */
  readonly defects?: Pick<Defects, 'causeOf'> | undefined;
  /** Runs after machines are bootstrapped, and before they join. */
  readonly beforeJoin?: (() => Promise<void>) | undefined;
}

/** The settings `restic_mirror` and `restic_file`. */
export interface ResticSource {
  readonly mirror?: string | undefined;
  readonly file?: string | undefined;
}
