/** Copies the installed controller to managers that lack it. Its secrets stay encrypted on the way. */
import { runAll } from '../concurrency/run-all.ts';
import { BeltError, cmd } from '../errors.ts';
import { outcomeError } from '../machines/outcome-error.ts';
import type { SwarmAccess } from '../swarm/client/access.ts';
import { onManager } from '../swarm/controller/manager-files.ts';
import { type Installation, installationRecord } from '../swarm/controller/record.ts';
import type { MachineRecord } from '../state/state.ts';
import { withSwarm, withSwarmAccess } from './swarm-session.ts';
import type { Workspace } from './workspace.ts';
import { revokeFormerControllers } from '../swarm/controller/revoke-former.ts';

/** A swarm rarely has more managers. */
const CONCURRENCY = 7;

/** Runs `act` for each manager in parallel, and returns the outcomes. */
export function onEachManager<T>(
  { signal }: Pick<SwarmAccess, 'signal'>,
  machines: readonly MachineRecord[],
  act: (machine: MachineRecord) => Promise<T>,
) {
  return runAll(machines, act, { limit: CONCURRENCY, signal, nameOf: ({ name }) => name });
}

/**
 * Brings the installation in line with the current managers. Requires the lease. With `verify` it also asks the
 * recorded managers whether their service runs. Throws if a reachable manager could not get the controller.
 */
export async function spreadController(ws: Workspace, installation: Installation, verify = false): Promise<void> {
  const { voters, reachable } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.census());
  const has = new Set(voters.filter(({ name, id }) => installation.managers[name] === id).map(({ name }) => name));
  const isComplete = reachable.every((name) => has.has(name)) && has.size === Object.keys(installation.managers).length;
  if (isComplete && !verify) return;
  await withSwarmAccess(ws, async (access, { store }) => {
    await revokeFormerControllers(access.swarm, voters);
    const machines = reachable.flatMap((name) => store.state.machines[name] ?? []);
    const sources: MachineRecord[] = [];
    await onEachManager(access, machines, async (machine) => {
      if ((await onManager(access, machine, 'revision')) === installation.revision) sources.push(machine);
      else has.delete(machine.name);
    });
    for (const { name } of sources) has.add(name);
    const lacking = machines.filter(({ name }) => !has.has(name));
    try {
      if (lacking.length > 0) await copy(access, sources[0], lacking, (name) => has.add(name));
    } finally {
      const managers = Object.fromEntries(voters.filter(({ name }) => has.has(name)).map(({ name, id }) => [name, id]));
      await installationRecord.update(access.swarm, (now) => now && { ...now, managers });
    }
  });
}

async function copy(
  access: SwarmAccess,
  source: MachineRecord | undefined,
  targets: readonly MachineRecord[],
  onDone: (name: string) => void,
): Promise<void> {
  if (source === undefined)
    throw new BeltError('failed', 'No reachable manager has the controller', { hint: cmd`belt controller install` });
  const archive = Buffer.from(await onManager(access, source, 'pack'), 'base64');
  const outcomes = await onEachManager(access, targets, async (machine) => {
    await onManager(access, machine, 'stage', archive);
    await onManager(access, machine, 'activate');
    onDone(machine.name);
  });
  const failure = outcomeError(outcomes, 'given the controller');
  if (failure !== null) throw failure;
}
