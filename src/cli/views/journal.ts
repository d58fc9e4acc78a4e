/** Prints the cluster's journal. */
import type { ShownEntry } from '../../operations/nodes/journal.ts';
import { commandOfAction, reasonOf, shownState } from '../../schemas/journal-actions.ts';
import { cellsOf, type Columns } from '../output/table.ts';
import type { Context } from '../command-context.ts';

const COLUMNS: Columns<ShownEntry> = {
  STARTED: ({ intendedAt }) => intendedAt.replace('T', ' ').replace(/\.\d+Z$/, 'Z'),
  ACTION: ({ action }) => commandOfAction(action),
  TARGET: ({ subject }) => subject,
  STATE: shownState,
  BY: ({ by }) => by?.replace(/^operator /, ''),
  REASON: reasonOf,
};

export function showJournal(ctx: Context, entries: readonly ShownEntry[]): void {
  ctx.ui.report(entries, (ui) => ui.table(entries, COLUMNS));
}

export const entryLine = (entry: ShownEntry): string => cellsOf(entry, COLUMNS).join('  ');
