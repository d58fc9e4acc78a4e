/**
 * Changes the address of a swarm's only node. Any other node changes its address by leaving and rejoining, but here no
 * second node could hold Docker's Swarm state meanwhile.
 */
import { BeltError } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import type { Machine } from '../../machines/machine.ts';
import { requireHostPort } from '../../net/addresses.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import type { SwarmAccess } from '../client/access.ts';
import { runScript } from '../client/machine-script.ts';
import type { Swarm } from '../client/swarm.ts';
import { readList } from '../stacks/read-stack.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import { compactDockerLog } from './compact-log.ts';

const MOVE_MS = 300_000;

/** The addresses that the node's engine should use in the current phase of the mesh. */
export async function wantedAddresses(
  swarm: Swarm,
  name: string,
): Promise<NonNullable<CallResult<'node.network'>['wanted']>> {
  const { wanted } = await swarm.node(name, 'node.network', {});
  if (wanted === undefined) throw new BeltError('failed', `${name} did not report its addresses`, { machine: name });
  return wanted;
}

/** The address that Docker gives to a node that joins. It changes last, so it shows whether a move has finished. */
export async function raftAddress(swarm: Swarm): Promise<string | null> {
  const address = (await readList(swarm, '/nodes', ApiNode)).find(({ ManagerStatus }) => ManagerStatus?.Leader)
    ?.ManagerStatus?.Addr;
  return address ? requireHostPort(address).host : null;
}

/** The node must be drained. Safe to rerun. */
export async function moveOnlyNode(access: SwarmAccess, machine: Machine): Promise<void> {
  const { advertise, listen = '0.0.0.0', dataPath = advertise } = await wantedAddresses(access.swarm, machine.name);
  const variables = {
    address: advertise,
    listen,
    data_path: dataPath,
    readdress: readTemplate('engine/readdress.mjs'),
  };
  const move = renderShell('engine/swarm-address.sh') + renderShell('engine/move-only-node.sh', variables);
  await runScript(access, machine, {
    script: move + renderShell('engine/restore-gossip.sh'),
    ms: MOVE_MS,
    action: "change Docker's address",
    hint: { rerun: true },
  });
  await compactDockerLog(access.swarm, access.signal);
}
