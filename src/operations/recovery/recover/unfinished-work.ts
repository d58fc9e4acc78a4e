/** The recoveries that have begun and not ended. The managers' records count, and the folder's until they answer. */
import type { Outage } from '../../../machines/outage.ts';
import { deferredKey, fencedNodes, lostMachines, lostNaming } from '../../../planning/machines/deferred.ts';
import { isDown } from '../../../planning/machines/fleet.ts';
import type { RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import { readRestoreFile } from '../../../state/restore-file.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { journalOf, namesOfEntry } from '../../../swarm/records/journal.ts';
import { unfinishedIn } from '../../../swarm/records/unfinished.ts';
import { learnDeferred, readDeferred } from '../../../workspace/deferred-work.ts';
import { knownRestores } from '../../../workspace/unfinished-restore.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readLostActivity } from '../../deferred/kind.ts';
import { mayRunTasks } from '../../deferred/problems.ts';
import type { LostMachine } from '../../../state/deferred-entry.ts';
import { isSameMachine } from '../../../machines/identity.ts';

type Unfinished = Pick<
  RecoveryFacts,
  'unfinishedRestore' | 'unfinishedRelocation' | 'unfinishedRejoins' | 'superseded'
>;

async function readRestore(ws: Workspace, swarm: Swarm | null): Promise<readonly string[] | null> {
  if (swarm === null) return readRestoreFile(ws.cluster().files)?.resume ?? null;

  const { cluster } = await knownRestores(ws, swarm);
  return cluster?.hasEnded === false ? cluster.resume : null;
}

/** The nodes that an unfinished command was rejoining under their own names, by the command. */
export async function readRejoins(
  ws: Workspace,
  swarm: Swarm,
): Promise<{ readonly recover: string[]; readonly replace: string[] }> {
  const unfinished = unfinishedIn(await journalOf(swarm), ws.ports.now());
  const namesOf = (action: string): string[][] => unfinished.filter((one) => one.action === action).map(namesOfEntry);
  return {
    recover: [...new Set(namesOf('recover').flat())],
    replace: namesOf('swarm replace')
      .filter(({ length }) => length === 1)
      .flat(),
  };
}

/** An unfinished relocation stops the old machines itself. A region whose API is down is not asked, which saves a timeout. */
export async function readReturned(ws: Workspace, outages: readonly Outage[]): Promise<string[]> {
  const lost = lostMachines(readDeferred(ws));
  const suspects = lost.filter(
    ({ machine, replacement }) => replacement?.isDone !== false && !isDown(outages, machine),
  );
  const { services, restarted } = await readLostActivity(ws, suspects);
  // `--from-machine` starts a machine without its services.
  const isRestarted = (one: LostMachine): boolean =>
    restarted.has(deferredKey(one)) && (one.reading?.until ?? 0) < ws.ports.now();
  return suspects.filter((one) => mayRunTasks(services, one) || isRestarted(one)).map(lostNaming(lost));
}

/** `swarm` is null without quorum. */
export async function readUnfinished(ws: Workspace, swarm: Swarm | null): Promise<Unfinished> {
  if (swarm !== null) await learnDeferred(ws, swarm);
  const rules = lostMachines(readDeferred(ws)).flatMap(({ replacement }) =>
    replacement?.isDone === false ? replacement.rules : [],
  );

  return {
    unfinishedRestore: await readRestore(ws, swarm),
    unfinishedRelocation: [...new Set(rules)],
    superseded: fencedNodes(readDeferred(ws)).flatMap(({ machine, superseded }) =>
      superseded.length > 0 && isSameMachine(ws.cluster().state.machines[machine.name], machine) ? machine.name : [],
    ),
    unfinishedRejoins: swarm === null ? [] : Object.values(await readRejoins(ws, swarm)).flat(),
  };
}
