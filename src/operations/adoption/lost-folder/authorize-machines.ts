/** Authorizes the SSH key of a recreated folder: with the user's own login, or else through the machine's engine. */
import { within } from '../../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../../errors.ts';
import type { Machine } from '../../../machines/machine.ts';
import { clusterPublicKey } from '../../../state/cluster.ts';
import { authorizeKey, authorizeUserScript } from '../../../swarm/adoption/inspect-host.ts';
import { runOnHost } from '../../../swarm/adoption/run-on-host.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { routesOf } from '../../../workspace/access/routes.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { machineShell, onHosts, type OwnLogin, ownLogin } from '../../hosts/host-shells.ts';
import { hopsToHost } from '../../hosts/routes.ts';
import type { SkippedNode } from '../discover.ts';
import type { FolderRecovery } from './plan-recovery.ts';

const MACHINE_MS = 120_000;

/** The login may be another user's than the one that belt logs in as. */
export async function authorizeWith(ws: Workspace, { host, shell }: OwnLogin, { sshUser }: Machine): Promise<void> {
  const key = clusterPublicKey(ws.cluster().files);
  if (host.user === sshUser) await authorizeKey(shell, key, 'add');
  else await shell(authorizeUserScript(key, sshUser), 'root');
}

/** Uses the keys that opened the manager, and the host key that the cluster has pinned. */
async function loginOn(ws: Workspace, { login, logins }: FolderRecovery, machine: Machine): Promise<OwnLogin> {
  const given = logins.get(machine.name);
  if (given !== undefined) return ownLogin(ws, hopsToHost(ws, given));

  const { host, isTunneled } = (await routesOf(ws)).to(machine);
  const hostKeys = ws.cluster().state.hostKeys[machine.name]?.keys ?? [];
  if (host === null || hostKeys.length === 0)
    throw new BeltError('unreachable', `The cluster has no address or host key for ${machine.name}`);
  const hop = { ...login.host, host, port: machine.sshPort, user: machine.sshUser, hostKeys };
  return ownLogin(ws, isTunneled ? [...login.hops, hop] : [hop]);
}

async function authorize(ws: Workspace, swarm: Swarm, recovery: FolderRecovery, machine: Machine): Promise<void> {
  try {
    await authorizeWith(ws, await loginOn(ws, recovery, machine), machine);
  } catch (error) {
    const { code, message } = failureIn(error);
    const script = authorizeUserScript(clusterPublicKey(ws.cluster().files), machine.sshUser);
    const onLeftover = (text: string): void => ws.tell('left_behind', text);
    const result = await runOnHost(swarm, machine.name, script, { signal: ws.signal, onLeftover }).catch(failureIn);
    if (isBeltError(result)) throw new BeltError(code, `${message}. ${result.message}`, { machine: machine.name });
  }
}

/** Returns the machines that do not accept the key afterwards. */
export async function authorizeMachines(ws: Workspace, swarm: Swarm, recovery: FolderRecovery): Promise<SkippedNode[]> {
  const outcomes = await onHosts(ws, Object.values(ws.cluster().state.machines), async (machine) => {
    const bounded = ws.with({}, { signal: within(MACHINE_MS, ws.signal) });
    const isEntry = machine.name === recovery.machine.name;
    const failure = isEntry ? undefined : await authorize(bounded, swarm, recovery, machine).catch(failureIn);

    // The key may work despite a failure, after an earlier run or because the user has added it.
    await machineShell(bounded, machine)('true', 'root').catch((error: unknown) => Promise.reject(failure ?? error));
  });
  return outcomes.flatMap((one) => (one.ok ? [] : { name: one.name, reason: one.error.message }));
}
