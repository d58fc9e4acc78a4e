/** How `belt apply` gets into the hosts that a cluster file lists, and into those that were recreated since. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { within } from '../../concurrency/clock.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort, loginText } from '../../net/addresses.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Hop } from '../../ssh/bastion.ts';
import { type HostKey, HostKeyChanged, isPinned } from '../../ssh/host-key.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import { authorizeKey } from '../../swarm/adoption/inspect-host.ts';
import { createTunnel } from '../../workspace/access/tunnel.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { listedHosts } from './host-list.ts';
import { machineShell, onHosts, ownLogin } from './host-shells.ts';
import { ownRoute } from './routes.ts';
import { SSH_PORT } from '../../net/ports.ts';
import { machineUid } from '../../machines/identity.ts';

/** A plan must not wait long for a host that is off, ms. */
const LOOK_MS = 10_000;

/** A host that has another SSH host key than the machine that belt knew at its address. */
export interface RecreatedHost {
  readonly machine: Machine;
  readonly hostKey: HostKey;
}

/** Compares the host keys of `machines` with the pinned ones. A key that the configuration contradicts is reported. */
export async function findRecreatedHosts(ws: WorkspaceView, machines: readonly Machine[]): Promise<RecreatedHost[]> {
  const pinned = machines.filter(({ name, driver }) => usesOwnServers(driver) && name in ws.cluster().state.hostKeys);
  if (pinned.length === 0) return [];

  const listed = await listedHosts(ws);
  const outcomes = await onHosts(ws, pinned, (host) =>
    machineShell(ws, host, within(LOOK_MS, ws.signal))('true', 'user'),
  );
  return pinned.flatMap((machine, at) => {
    const outcome = outcomes[at];
    if (outcome?.ok !== false || !(outcome.error instanceof HostKeyChanged)) return [];

    const hostKey = outcome.error.seen;
    const declared = listed.find(({ address, port }) => isAt(machine, address, port))?.host_key;
    if (declared === undefined || isPinned([declared], hostKey)) return [{ machine, hostKey }];
    ws.tell(
      'host_recreated',
      `${machine.name} has the SSH host key ${hostKey.fingerprint}, which is not its host_key. If the host was recreated, update host_key in the cluster file.`,
    );
    return [];
  });
}

const isAt = ({ id }: Machine, address: string, port: number | undefined): boolean =>
  id === joinHostPort(address, port ?? SSH_PORT);

/** The logins that lead to a machine: those of the user's SSH configuration, or else the cluster's tunnel. */
export async function routeTo(ws: WorkspaceView, machine: Machine): Promise<Hop[]> {
  const host = machine.hostName ?? operatorAddress(machine) ?? machine.name;
  const own = await ownRoute(ws, `${machine.sshUser}@${joinHostPort(host, machine.sshPort)}`);
  const proxy = (await ws.settings()).top.ssh_proxy?.value;
  if (own.length > 1 || proxy == null) return own;

  const tunnel = await createTunnel(ws, String(proxy), {});
  return tunnel.machine?.name === machine.name ? own : [...tunnel.bastion.hops, ...own];
}

/**
 * Authorizes the cluster's key on a host with the user's own login. The host must have the key that belt has pinned or
 * that the user has confirmed, which takes precedence over an outdated entry in `known_hosts`.
 */
export async function authorizeHost(
  ws: WorkspaceView,
  machine: Machine,
  recreated: readonly RecreatedHost[],
): Promise<void> {
  const { files, state } = ws.cluster();
  const route = await routeTo(ws, machine);
  const last = route.at(-1) as Hop;
  const confirmed = recreated.flatMap((one) => (one.machine.id === machine.id ? one.hostKey.openssh : []));
  const hostKeys = confirmed.length > 0 ? confirmed : (state.hostKeys[machine.name]?.keys ?? last.hostKeys);

  try {
    await authorizeKey(ownLogin(ws, route.with(-1, { ...last, hostKeys })).shell, clusterPublicKey(files), 'add');
  } catch (cause) {
    if (!isBeltError(cause, 'ssh_auth')) throw cause;
    throw new BeltError('ssh_auth', `${loginText(last)} accepts neither the cluster's SSH key nor one of yours`, {
      machine: machine.name,
      cause,
      hint: {
        commands: cause.hint?.commands ?? [],
        text: 'Check the user name. Load your key with ssh-add, or name its file in generic.identity_file.',
      },
    });
  }
}

/** Nothing of belt's is left on a recreated host, so there is nothing to remove from it. */
export const isRecreated = (ws: WorkspaceView, machine: Machine): boolean =>
  ws.choice.recreated?.has(machineUid(machine)) === true;
