/** Reports what a bootstrap has learned about machines, for every command but `belt bootstrap`, which prints it itself. */
import type { Bootstrapped } from '../bootstrap/bootstrap-machine.ts';
import type { Outcome } from '../errors.ts';
import { compressNames } from '../range/compress.ts';
import { warnOfFailedPreparation } from './preparation-errors.ts';
import { warnOfSkippedConfig } from './skipped-engine-config.ts';
import type { WorkspaceView } from './workspace.ts';

/** A machine that needed no change was reported by its first bootstrap. Skipped settings have their own warning. */
function notesOf(outcome: Outcome<Bootstrapped>): readonly string[] {
  if (!outcome.ok || outcome.value.planned.length === 0) return [];
  return outcome.value.notes.filter((note) => !note.includes('--restart-engine'));
}

/** Prints one warning for each distinct note. */
export function reportBootstraps(ws: Pick<WorkspaceView, 'tell'>, outcomes: readonly Outcome<Bootstrapped>[]): void {
  warnOfFailedPreparation(ws, outcomes);
  warnOfSkippedConfig(ws, outcomes);

  const notes = outcomes.flatMap((outcome) => notesOf(outcome).map((note) => ({ note, name: outcome.name })));
  for (const [note, same] of Map.groupBy(notes, (one) => one.note))
    ws.tell('bootstrap_note', `${compressNames(same.map(({ name }) => name))}: ${note}`);
}
