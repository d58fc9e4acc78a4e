/** What the volume operations work with: the swarm, and SSH sessions on its nodes. */
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { type SessionOptions, NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { resticSourceOf } from '../../workspace/restic-source.ts';

export interface VolumeAccess {
  readonly swarm: Swarm;
  readonly signal: AbortSignal;
  /** Opens a session on a node. The caller closes it. */
  open(node: string): Promise<NodeVolumes>;
}

export interface MoveOptions {
  /** The limit for a service to stop or start, ms. */
  readonly timeoutMs: number;
  readonly report: (note: string) => void;
}

/** How long undoing may take, ms. */
const UNDO_MS = 90_000;

function accessBy(swarm: Swarm, options: SessionOptions, connect: (machine: Machine) => Promise<SshConnection>) {
  const open = async (node: string): Promise<NodeVolumes> => {
    const machine = swarm.machine(node);
    if (machine === undefined)
      throw new BeltError('unknown_machine', `Machine ${node} not found`, { machine: node, hint: cmd`belt ls` });
    return NodeVolumes.open(machine, await connect(machine), options);
  };
  return { swarm, signal: options.signal, open };
}

/** For an operation that already has access to the machines. */
export const volumeAccess = ({ swarm, connections, signal, grants, resticSource }: SwarmAccess): VolumeAccess =>
  accessBy(swarm, { signal, grants, resticSource }, (machine) => connections.connect(machine, signal));

/** Runs `act` without locking the cluster's folder, because a transfer can take hours. */
export async function withVolumeAccess<T>(
  ws: Workspace,
  act: (access: VolumeAccess) => Promise<T>,
  open?: Swarm,
): Promise<T> {
  const cluster = requireCluster(ws);
  // Opened on first use, because a deployment that only reads has no need of the SSH key.
  let remote: RemoteAccess | undefined;
  const connect = ({ name }: Machine): Promise<SshConnection> => {
    const record = cluster.state.machines[name];
    if (record === undefined) throw new BeltError('unknown_machine', `Machine ${name} not found`, { machine: name });
    remote ??= new RemoteAccess(ws, cluster);
    return remote.connect(record, ws.signal);
  };
  const run = (swarm: Swarm): Promise<T> =>
    act(accessBy(swarm, { signal: ws.signal, grants: ws.grants, resticSource: () => resticSourceOf(ws) }, connect));
  const result = await (open === undefined ? withSwarm(ws, cluster, run) : run(open));
  await remote?.pinNewKeys();
  return result;
}

/** Runs `undo` over a connection that also works after Ctrl-C. Returns whether it succeeded. */
export function tryUndo(ws: Workspace, undo: (swarm: Swarm, signal: AbortSignal) => Promise<void>): Promise<boolean> {
  const late = ws.with({}, { signal: AbortSignal.timeout(UNDO_MS) });
  // The command may have failed because Docker had no leader. The undo waits for one again.
  late.recent.clear();
  return withSwarm(late, late.cluster(), (swarm) => undo(swarm, late.signal)).then(
    () => true,
    () => false,
  );
}
