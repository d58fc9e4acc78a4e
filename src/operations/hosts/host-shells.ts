/** Shells on hosts that may have no agent: with the user's own SSH login, or with the cluster's key. */
import { type Login, asRoot, loginProblem } from '../../bootstrap/login.ts';
import { interruption, within } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, isBeltError, cmd, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { plainShell } from '../../quote.ts';
import { type Hop, execThrough } from '../../ssh/bastion.ts';
import { whileBusy } from '../../ssh/busy.ts';
import type { ExecResult } from '../../ssh/channel.ts';
import type { SshConnectOptions } from '../../ssh/client.ts';
import type { HostKey } from '../../ssh/host-key.ts';
import {
  type HostQuestion,
  type HostShell,
  type InspectedHost,
  inspectHost,
} from '../../swarm/adoption/inspect-host.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { dialOptions, routesOf } from '../../workspace/access/routes.ts';
import { readSshKey } from '../../workspace/access/ssh-key.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** A script may pull large images, and a manager lists all nodes and services. */
const SCRIPT = { timeoutMs: 1_800_000, maxOutputBytes: 128 * 1024 * 1024 } as const;

type Exec = (command: string) => Promise<Pick<ExecResult, 'code' | 'stdout' | 'stderr'>>;

function shellOver(exec: Exec, login: Login): HostShell {
  return async (script, as) => {
    const result = await exec(as === 'root' ? asRoot(login, `echo belt: root\n${script}`) : plainShell(script));
    if (result.code === 0) return result.stdout;
    if (as === 'root' && !result.stdout.includes('belt: root')) throw loginProblem(login, result);
    throw new BeltError(
      'remote_command',
      quoteMachine(login.name, result.stderr.slice(-500) || `exit code ${result.code}`),
    );
  };
}

/** The user's own login on a host. */
export interface OwnLogin {
  /** The bastions, and last the host itself. */
  readonly hops: readonly Hop[];
  readonly host: Hop;
  readonly shell: HostShell;
  /** The key that the host showed. Undefined if the installed ssh verified it. */
  readonly hostKey: () => HostKey | undefined;
}

/** A host that is not in known_hosts is trusted on first use, and must then keep its key. */
export function ownLogin(ws: WorkspaceView, route: readonly Hop[]): OwnLogin {
  const last = route.at(-1) as Hop;
  let seen: HostKey | undefined;
  const pinned: Hop = {
    ...last,
    get hostKeys() {
      return seen === undefined ? last.hostKeys : [seen.openssh];
    },
    onHostKey: (key) => {
      seen = key;
    },
  };
  const hops = [...route.slice(0, -1), pinned];
  const run = ws.ports.ssh?.execThrough ?? execThrough;
  const exec: Exec = (command) =>
    run(hops, command, { ...SCRIPT, ...dialOptions(ws), signal: ws.signal }).catch((error: unknown) => {
      if (!isBeltError(error, 'ssh_auth') && !isBeltError(error, 'host_key_changed')) throw error;
      const text =
        error.code === 'ssh_auth'
          ? 'Check the user name. Load a key that has a passphrase with ssh-add, or install one with ssh-copy-id.'
          : undefined;
      throw new BeltError(error.code, error.message, {
        hint: { commands: [cmd`ssh -p ${last.port} ${last.user}@${last.host} true`], text },
      });
    });
  return {
    hops,
    host: last,
    hostKey: () => seen,
    shell: shellOver(exec, { name: last.host, driver: 'generic', sshUser: last.user }),
  };
}

/** Logs in with the cluster's key, and only waits for a server that is busy. It takes no lock and pins no host key. */
export function machineShell(ws: WorkspaceView, machine: Machine, signal = ws.signal): HostShell {
  return shellOver(async (command) => {
    const { files, state } = ws.cluster();
    const routes = await routesOf(ws);
    const pinned =
      state.hostKeys[machine.name]?.keys ?? (machine.hostKey === undefined ? undefined : [machine.hostKey]);
    const options: SshConnectOptions = {
      host: operatorAddress(machine) ?? machine.name,
      port: machine.sshPort,
      user: machine.sshUser,
      machine: machine.name,
      privateKey: readSshKey(files),
      keyFile: files.sshKey,
      hostKey: pinned === undefined ? 'first-sight' : { pinned },
      signal,
    };
    await using connection = await whileBusy(() => routes.logIn(machine, options), signal);
    return await connection.exec(command, { ...SCRIPT, signal });
  }, machine);
}

/** Runs `act` for each host, `limit` at a time. */
export async function onHosts<H extends { readonly name: string }, T>(
  { signal }: WorkspaceView,
  hosts: readonly H[],
  act: (host: H) => Promise<T>,
  limit = 50,
): Promise<Outcome<T>[]> {
  const outcomes = await runAll(hosts, act, { limit, signal, nameOf: ({ name }) => name });
  if (signal.aborted) throw interruption(signal);
  return outcomes;
}

/** Inspects machines with the cluster's key, and waits at most `ms` for each. */
export function inspectAll(
  ws: WorkspaceView,
  machines: readonly Machine[],
  ms = 40_000,
  question: HostQuestion = {},
): Promise<Outcome<InspectedHost>[]> {
  return onHosts(ws, machines, (machine) => {
    const signal = within(ms, ws.signal);
    return inspectHost(machineShell(ws, machine, signal), question).catch((error: unknown) => {
      throw signal.aborted ? new BeltError('timeout', `Timed out waiting for ${machine.name}`) : error;
    });
  });
}
