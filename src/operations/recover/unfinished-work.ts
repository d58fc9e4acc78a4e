/** The recoveries that have begun and not ended. The managers' records count, and the folder's until they answer. */
import { lostMachines } from '../../planning/machines/deferred.ts';
import type { RecoveryFacts } from '../../planning/recover/facts.ts';
import { readRestoreFile } from '../../state/restore-file.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { journalOf, namesOfEntry } from '../../swarm/records/journal.ts';
import { unfinishedIn } from '../../swarm/records/unfinished.ts';
import { learnDeferred, readDeferred } from '../../workspace/deferred-work.ts';
import { knownRestores } from '../../workspace/unfinished-restore.ts';
import type { Workspace } from '../../workspace/workspace.ts';

type Unfinished = Pick<RecoveryFacts, 'unfinishedRestore' | 'unfinishedRelocation' | 'unfinishedRejoins'>;

async function readRestore(ws: Workspace, swarm: Swarm | null): Promise<readonly string[] | null> {
  if (swarm === null) return readRestoreFile(ws.cluster().files)?.resume ?? null;

  const { cluster } = await knownRestores(ws, swarm);
  return cluster?.hasEnded === false ? cluster.resume : null;
}

async function readRejoins(ws: Workspace, swarm: Swarm): Promise<string[]> {
  const replacements = unfinishedIn(await journalOf(swarm), ws.ports.now())
    .filter(({ action }) => action === 'swarm replace')
    .map(namesOfEntry);
  return replacements.filter(({ length }) => length === 1).flat();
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
    unfinishedRejoins: swarm === null ? [] : await readRejoins(ws, swarm),
  };
}
