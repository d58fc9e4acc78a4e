/** Logins to lost machines. SSH works with every agent's version, and without a cloud. */
import { asRoot } from '../../bootstrap/login.ts';
import { within } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, isBeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { lostName } from '../../planning/machines/deferred.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { MachineConnections } from '../../swarm/client/machine-connections.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import { readSshKey } from '../../workspace/access/ssh-key.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** Docker waits for each container to shut down, ms. */
const STOP_MS = 120_000;
const LIST_TASKS_MS = 10_000;

/** The errors of an address at which the lost machine does not answer. */
const ABSENT = ['unreachable', 'timeout', 'host_key_changed'] as const;

/** Another machine may have the address now. Only a key that the lost machine has generated tells them apart. */
export const canIdentify = ({ hostKey }: LostMachine): boolean => hostKey !== null && hostKey.source !== 'injected';

/** Returns null if the machine has not answered by `deadline`. Throws if it answers, and rejects the login. */
export async function logInToLost(
  ws: WorkspaceView,
  entry: LostMachine,
  deadline: AbortSignal,
): Promise<SshConnection | null> {
  const { hostKey } = entry;
  if (hostKey === null || !canIdentify(entry)) return null;

  const { files } = ws.cluster();
  const machine = { ...entry.machine, name: lostName(entry) };
  const connections = new MachineConnections({
    logIn: (await routesOf(ws)).logIn,
    keyFile: files.sshKey,
    readKey: () => readSshKey(files),
    inventory: () => ({ machines: {}, hostKeys: { [machine.name]: hostKey } }),
    pin: () => Promise.resolve(),
    now: ws.ports.now,
  });
  const result = await connections.connect(machine, deadline, 0).catch(asBeltError);
  if (!isBeltError(result)) return result;

  ws.signal.throwIfAborted();
  if (deadline.aborted || ABSENT.some((code) => result.code === code)) return null;
  throw result;
}

/** Stops the controller, the agent and Docker, also for later boots. Throws `remote_command`. */
export async function stopNode(ws: WorkspaceView, entry: LostMachine, connection: SshConnection): Promise<void> {
  const script = asRoot(entry.machine, renderShell('system/stop-node.sh'));
  const { code, stderr } = await connection.exec(script, { signal: ws.signal, timeoutMs: STOP_MS });
  if (code === 0) return;

  const name = lostName(entry);
  const why = quoteMachine(name, stderr.trim().slice(0, 300));
  throw new BeltError('remote_command', `Failed to stop Docker on ${name}. ${why}`, {
    machine: name,
    hint: { rerun: true },
  });
}

/**
 * The services that have a running task on the machine. Empty if it does not answer within `connectMs`, and null if it
 * answers but its Docker does not.
 */
export async function readRunningServices(
  ws: WorkspaceView,
  entry: LostMachine,
  connectMs: number,
): Promise<string[] | null> {
  await using connection = await logInToLost(ws, entry, within(connectMs, ws.signal));
  if (connection === null) return [];

  return await listServices(ws, entry, connection);
}

/** Null if the script fails or times out, because a hung Docker leaves its containers running. */
export async function listServices(
  { signal }: Pick<WorkspaceView, 'signal'>,
  entry: LostMachine,
  connection: Pick<SshConnection, 'exec'>,
): Promise<string[] | null> {
  const script = asRoot(entry.machine, renderShell('system/running-tasks.sh'));
  const result = await connection.exec(script, { signal, timeoutMs: LIST_TASKS_MS }).catch(asBeltError);
  signal.throwIfAborted();
  if (isBeltError(result) || result.code !== 0) return null;

  const { stdout } = result;
  return [...new Set([...stdout.matchAll(/^belt: task ([\w.-]{1,63})$/gm)].flatMap(([, name]) => name ?? []))].sort();
}
