import type { ObjectStore } from '../files/object-store.ts';
import type { SshPort } from '../ssh/port.ts';
import type { AgentPort, EnginePort } from '../swarm/client/ports.ts';

/** Runs `docker` with these arguments and this stdin. */
type DockerCliPort = (
  args: readonly string[],
  input: string | undefined,
) => Promise<{ readonly code: number | null; readonly stdout: string; readonly stderr: string }>;

/**
 * Replacements for the machines and programs that belt talks to. A port that is left out is the real one. The module
 * that uses a port imports that default, so a command only loads what it requires.
 */
export interface RemotePorts {
  readonly agents?: AgentPort;
  readonly engines?: EnginePort;
  readonly ssh?: SshPort;
  /** Set for the controller: the host at which the agent on its machine dials a manager. */
  readonly managerHost?: (name: string) => string | undefined;
  readonly dockerCli?: DockerCliPort;
  readonly openBucket?: (bucket: string, signal: AbortSignal) => ObjectStore;
  /** The files that the managers run as the controller, by path. The default is this installation of belt. */
  readonly controllerProgram?: () => Promise<ReadonlyMap<string, Buffer>>;
}
