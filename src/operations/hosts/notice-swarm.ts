/** Notices that the cluster's hosts run a swarm which belt does not manage, so that commands can point to adoption. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { cmd, BeltError } from '../../errors.ts';
import { type Command, formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { readAdoption } from '../../state/adoption.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** A hint must not hold up the command for long. */
const LOOK = { hosts: 50, ms: 8_000 } as const;

interface UnmanagedSwarm {
  readonly message: string;
  readonly command: Command;
  readonly workers: readonly string[];
}

/** Looks at existing hosts over SSH: those in `names`, or a sample. Null if belt has a swarm, or none is found. */
async function findUnmanagedSwarm(ws: WorkspaceView, names?: readonly string[]): Promise<UnmanagedSwarm | null> {
  if (!clusterExists(ws.home, ws.clusterName)) return null;
  const { files, state } = ws.cluster();
  const hosts = Object.values(state.machines).filter(
    ({ driver, name }) => usesOwnServers(driver) && (names?.includes(name) ?? true),
  );
  if (hosts.length === 0 || agentCacheIn(files.folder).managers.length > 0) return null;
  const { inspectAll } = await import('./host-shells.ts');
  const outcomes = await (names === undefined
    ? inspectAll(ws, hosts.slice(0, LOOK.hosts), LOOK.ms)
    : inspectAll(ws, hosts));
  const members = outcomes.flatMap((one) =>
    one.ok && one.value.swarm !== null && one.value.state !== 'inactive' && !one.value.isBeltNode
      ? { name: one.name, isManager: one.value.swarm.ControlAvailable }
      : [],
  );
  const entry = members.find(({ isManager }) => isManager) ?? members[0];
  if (entry === undefined) return null;
  return {
    message: `A swarm that belt does not manage yet is running on ${compressNames(members.map(({ name }) => name))}`,
    command: cmd`belt swarm adopt ${entry.name}`,
    workers: members.filter(({ isManager }) => !isManager).map(({ name }) => name),
  };
}

function warn(ws: WorkspaceView, found: UnmanagedSwarm | null): void {
  if (found !== null)
    ws.tell('another_swarm', `${found.message}. To manage it as it is, run: ${formatCommand(found.command)}`);
}

export async function warnOfUnmanagedSwarm(ws: WorkspaceView): Promise<void> {
  warn(ws, await findUnmanagedSwarm(ws));
}

/** Throws `refused` if making `names` the first managers would promote workers of a running swarm. */
export async function guardFirstManagers(ws: WorkspaceView, names: readonly string[]): Promise<void> {
  const found = await findUnmanagedSwarm(ws, names);
  if (found === null || found.workers.length === 0) return warn(ws, found);
  throw new BeltError('refused', `${found.message}, and this command would promote ${compressNames(found.workers)}`, {
    hint: found.command,
  });
}

/** Replaces "no swarm yet", whose hint would form a new one, if the hosts have a swarm. */
export async function pointToAdoption(ws: WorkspaceView, error: BeltError): Promise<BeltError> {
  const found = await findUnmanagedSwarm(ws);
  return found === null ? error : new BeltError(error.code, found.message, { hint: found.command, cause: error });
}

/** Replaces the advice to restore a backup if the agents are gone because a detach was interrupted. */
export function pointToDetach(ws: WorkspaceView, error: BeltError): BeltError {
  if (readAdoption(clusterFiles(ws.home, ws.clusterName)).detach === undefined) return error;
  return new BeltError(error.code, error.message, {
    cause: error,
    hint: {
      commands: [cmd`belt cluster detach ${ws.clusterName}`],
      text: "An unfinished detach has begun to remove the agents, which does not affect Docker's swarm.",
      verbatim: true,
    },
  });
}
