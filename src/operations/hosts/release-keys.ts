/** Removes the cluster's SSH key from hosts that leave the cluster. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { within } from '../../concurrency/clock.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import { authorizeKey } from '../../swarm/adoption/inspect-host.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { listedHosts } from './host-list.ts';
import { machineShell, onHosts } from './host-shells.ts';
import { releasePersonalKeys } from './personal-keys.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { SSH_PORT } from '../../net/ports.ts';
import { isRecreated } from './declared-hosts.ts';

const HOST_MS = 10_000;

/**
 * Removes the line that belt has added, and reports the hosts that keep the key. With `keepListed`, the hosts in
 * `generic.hosts` keep it, because a group may use them again.
 */
export async function releaseKeys(
  ws: WorkspaceView,
  names: readonly string[],
  { keepListed = false } = {},
): Promise<void> {
  const { files, state } = ws.cluster();
  const hosts = names
    .flatMap((name) => state.machines[name] ?? [])
    .filter((one) => usesOwnServers(one.driver) && !isRecreated(ws, one));
  if (hosts.length === 0) return;

  await releasePersonalKeys(ws, hosts, HOST_MS);

  const listed = keepListed ? await listedHosts(ws) : [];
  const isListed = ({ name, id }: Machine): boolean =>
    listed.some((one) => one.name === name || joinHostPort(one.address, one.port ?? SSH_PORT) === id);
  const remove = async (host: Machine): Promise<boolean> =>
    !isListed(host) &&
    authorizeKey(machineShell(ws, host, within(HOST_MS, ws.signal)), clusterPublicKey(files), 'remove');
  const kept = (await onHosts(ws, hosts, remove)).flatMap((one) => (one.ok && one.value ? [] : one.name));
  if (kept.length > 0)
    ws.tell('left_behind', `The cluster's SSH key remains in ~/.ssh/authorized_keys on ${compressNames(kept)}`);
}
