/** Warns if data and its stack's release do not fit together. */
import { cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import {
  laterMigrations,
  type LaterMigrations,
  type ReleaseFacts,
  stacksUsing,
  undoneMigrations,
} from '../../planning/backups/migrations.ts';
import type { DataVersion } from '../../planning/backups/manifest.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { describeData } from '../../planning/volumes/copies.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

function describeLater(volume: string, { stack, migrations, release, isIncomplete }: LaterMigrations): string {
  const names = migrations.map((one) => `${one.service} (release ${one.release})`);
  if (isIncomplete) names.push('any in releases that the history no longer has');

  const rerun = formatCommand(cmd`belt deploy ${stack} --rerun-migrations`);
  const back =
    release === null
      ? 'Otherwise deploy the version that fits the data.'
      : `To return to the release that fits the data, run: ${formatCommand(cmd`belt stack rollback ${stack} ${release}`)}`;
  return `Stack ${stack} ran migrations after the backup of ${describeData(volume)}: ${listSome(names)}.\nTo run them again, run: ${rerun}\n${back}`;
}

function describeUndone(volume: string, stack: string, migrations: LaterMigrations['migrations']): string {
  const names = migrations.map((one) => `${one.service} (release ${one.release})`);
  const forward = formatCommand(cmd`belt stack rollback ${stack} ${migrations.at(-1)?.release ?? 0}`);
  return `The data of ${describeData(volume)} has migrations that stack ${stack} was rolled back from: ${listSome(names)}.\nTo return to the release that fits the data, run: ${forward}`;
}

/**
 * Warns if data from an earlier moment lacks migrations, or is ahead of its release, and returns the missing ones. They
 * are never rerun unasked, because one may be why the data is restored.
 */
export function warnOfMigrations(
  ws: WorkspaceView,
  volume: string,
  source: Pick<DataVersion, 'savedAt' | 'releases'> & { readonly isForeign?: boolean },
  { workload, releases }: { readonly workload: Workload; readonly releases: readonly ReleaseFacts[] },
): LaterMigrations[] {
  if (source.isForeign) return [];

  return stacksUsing(volume, workload).flatMap((stack) => {
    const own = releases.filter((one) => one.stack === stack);
    const undone = undoneMigrations(source, own);
    if (undone.length > 0) ws.tell('stack_warning', describeUndone(volume, stack, undone));

    const later = laterMigrations(source, own);
    if (later !== null) ws.tell('stack_warning', describeLater(volume, later));
    return later ?? [];
  });
}
