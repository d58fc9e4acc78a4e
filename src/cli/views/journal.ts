/** Prints the cluster's journal. */
import type { JournalEntry } from '../../operations/nodes/journal.ts';
import { commandOfAction } from '../../schemas/journal-actions.ts';
import { cellsOf, type Columns } from '../output/table.ts';
import type { Context } from '../command-context.ts';

const STATES: Readonly<Record<JournalEntry['state'], string>> = { intended: 'begun', done: 'done', failed: 'failed' };

const COLUMNS: Columns<JournalEntry> = {
  STARTED: ({ intendedAt }) => intendedAt.replace('T', ' ').replace(/\.\d+Z$/, 'Z'),
  ACTION: ({ action }) => commandOfAction(action),
  TARGET: ({ subject }) => subject,
  STATE: ({ state }) => STATES[state],
  BY: ({ by }) => by?.replace(/^operator /, ''),
  REASON: ({ why, says }) => says || why,
};

export function showJournal(ctx: Context, entries: readonly JournalEntry[]): void {
  ctx.ui.report(entries, (ui) => ui.table(entries, COLUMNS));
}

export const entryLine = (entry: JournalEntry): string => cellsOf(entry, COLUMNS).join('  ');
