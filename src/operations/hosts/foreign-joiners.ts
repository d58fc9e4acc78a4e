/** Keeps the manager of another swarm from becoming a node, because removing that node would erase its swarm. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectAll } from './host-shells.ts';

/** Throws `refused`. Only existing hosts are checked, and the join itself reports an unreachable one. */
export async function guardJoiners(ws: WorkspaceView, swarm: Swarm, machines: readonly Machine[]): Promise<void> {
  const outcomes = await inspectAll(
    ws,
    machines.filter(({ driver }) => usesOwnServers(driver)),
  );
  const managers = outcomes.flatMap((one) =>
    one.ok && !one.value.isBeltNode && one.value.swarm?.ControlAvailable
      ? { name: one.name, id: one.value.swarm.NodeID }
      : [],
  );
  if (managers.length === 0) return;
  const ours = new Set((await readList(swarm, '/nodes', ApiNode)).map(({ ID }) => ID));
  const foreign = managers.filter(({ id }) => !ours.has(id)).map(({ name }) => name);
  if (foreign.length > 0)
    throw new BeltError('refused', `${compressNames(foreign)} is a manager of another swarm`, {
      hint: {
        commands: [cmd`belt swarm adopt --help`],
        text: 'Adopt that swarm as a cluster of its own. To give up its services, secrets and configs instead, run docker swarm leave --force there.',
      },
    });
}
