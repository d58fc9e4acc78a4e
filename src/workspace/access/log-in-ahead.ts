/** Starts the logins on new machines while a command still takes its lease and plans. A login takes six round trips. */
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Machine } from '../../machines/machine.ts';
import type { WorkspaceView } from '../workspace.ts';
import { routesOf } from './routes.ts';

/** As many as a bootstrap starts with. */
const MACHINES_MAX = 50;

/**
 * Logs in on those of the machines that belt has created and never contacted. It runs nothing there, and ignores
 * failures: the bootstrap finds the open logins, or makes its own. Disposal cancels the unfinished ones.
 * Without `names`, it logs in on all such machines, unless there are many.
 */
export function logInAhead(ws: WorkspaceView, names?: readonly string[]): Disposable {
  const stop = new AbortController();
  const signal = AbortSignal.any([ws.signal, stop.signal]);
  if (ws.choice.dryRun !== true) logInOnNew(ws, names?.slice(0, MACHINES_MAX), signal).catch(() => undefined);
  return { [Symbol.dispose]: () => stop.abort() };
}

async function logInOnNew(ws: WorkspaceView, names: readonly string[] | undefined, signal: AbortSignal): Promise<void> {
  const { files, state } = ws.cluster();
  const machines = (names ?? Object.keys(state.hostKeys))
    .flatMap((name) => state.machines[name] ?? [])
    .filter(({ name, status }) => status === 'active' && state.hostKeys[name]?.source === 'injected');
  if (machines.length === 0 || machines.length > MACHINES_MAX) return;

  const [routes, { readSshKey }, { top }] = await Promise.all([routesOf(ws), import('./ssh-key.ts'), ws.settings()]);
  const privateKey = readSshKey(files);
  const logIn = async (machine: Machine): Promise<void> => {
    const host = operatorAddress(machine);
    if (host === null) return;

    const target = { host, port: machine.sshPort, user: machine.sshUser, machine: machine.name };
    const hostKey = { pinned: state.hostKeys[machine.name]?.keys ?? [] };
    await (await routes.logIn(machine, { ...target, privateKey, hostKey, signal, isAhead: true })).close();
  };

  for (const machine of machines.slice(0, Number(top.concurrency?.value ?? MACHINES_MAX)))
    logIn(machine).catch(() => undefined);
}
