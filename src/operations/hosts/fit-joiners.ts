/** Refuses the servers whose bootstrap would be refused, before they or the swarm are changed. */
import { checkJoiner } from '../../bootstrap/check-joiner.ts';
import { becomesRoot, rootCommand } from '../../bootstrap/login.ts';
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { type HostShell, inspectHost, membershipOf } from '../../swarm/adoption/inspect-host.ts';
import { engineOf, engineSpec } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { routeTo } from './declared-hosts.ts';
import { machineShell, type OwnLogin, onHosts, ownLogin } from './host-shells.ts';
import { whyTaken } from './new-hosts.ts';

interface Joiners {
  readonly machines: readonly Machine[];
  readonly usesMesh: boolean;
  /** The user's logins on the servers that the caller has inspected, by machine name. */
  readonly logins?: ReadonlyMap<string, OwnLogin>;
}

interface Access {
  readonly shell: HostShell;
  readonly asRoot: Command;
}

function ownAccess(machine: Machine, { shell, host: { port, user, host } }: OwnLogin): Access {
  return { shell, asRoot: cmd`ssh -p ${port} ${user}@${host} ${becomesRoot(machine) ? ['sudo'] : []}` };
}

/** A server that has an agent of another cluster, or manages another swarm, is never joined. */
async function refuseForeign(ws: WorkspaceView, { name }: Machine, { shell }: Access): Promise<void> {
  const host = await inspectHost(shell);
  const { state, tag } = ws.cluster();
  const isForeignManager = !(name in state.machines) && membershipOf(host).role === 'manager';
  const hasForeignAgent = host.cluster !== null && host.cluster !== tag.clusterId;
  if (isForeignManager || hasForeignAgent)
    throw new BeltError('refused', `${name} ${whyTaken(host, tag.clusterId)}. Nothing was changed.`, {
      machine: name,
      hint: { commands: [cmd`belt swarm adopt --help`], text: 'To reuse the host, remove it from its cluster.' },
    });
}

/** Tries the likelier of the cluster's key and the user's own login first, because fail2ban counts a rejection. */
async function openAccess(ws: WorkspaceView, machine: Machine): Promise<Access> {
  const byKey = async (): Promise<Access> => ({ shell: machineShell(ws, machine), asRoot: rootCommand(machine) });
  const byUser = async (): Promise<Access> => ownAccess(machine, ownLogin(ws, await routeTo(ws, machine)));
  const attempt = async (open: () => Promise<Access>): Promise<Access> => {
    const access = await open();
    await refuseForeign(ws, machine, access);
    return access;
  };

  const [first, second] = machine.name in ws.cluster().state.machines ? [byKey, byUser] : [byUser, byKey];
  return attempt(first).catch((error: unknown) =>
    isBeltError(error, 'ssh_auth') || isBeltError(error, 'host_key_changed') ? attempt(second) : Promise.reject(error),
  );
}

/** Changes nothing. Throws `unfit_host`, `refused`, or the error of a login. */
export async function requireFitJoiners(ws: WorkspaceView, { machines, usesMesh, logins }: Joiners): Promise<void> {
  const servers = machines.filter(({ driver }) => usesOwnServers(driver));
  if (servers.length === 0) return;

  const spec = await engineSpec(ws);
  const check = async (machine: Machine): Promise<void> => {
    const login = logins?.get(machine.name);
    const { shell, asRoot } = login === undefined ? await openAccess(ws, machine) : ownAccess(machine, login);
    const demands = { machine: machine.name, asRoot, engine: engineOf(machine, spec), mayRestart: false };
    await checkJoiner({ run: (script) => shell(script, 'root'), demands, usesMesh, now: ws.ports.now });
  };
  const outcomes = await ws.during('look', 'checking the requirements', null, () => onHosts(ws, servers, check));

  // A plan may trust the new host key of a recreated server, and the join reports any other.
  const failures = outcomes.filter((one) => !one.ok && one.error.code !== 'host_key_changed');
  const error = outcomeError(failures, 'accepted', 'servers');
  if (error !== null) throw error;
}
