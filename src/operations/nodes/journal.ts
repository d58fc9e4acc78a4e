/** Reads the journal of operations on the swarm. */
import { setTimeout as sleep } from 'node:timers/promises';

import { isBeltError } from '../../errors.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

export type { JournalEntry };

/** The polling interval when following the journal, in ms. */
const POLL_MS = 1_000;
/** The number of entries read per poll. No more than this start between two polls. */
const RECENT = 100;
const ENTRIES_MAX = 1_000;

/** Shows the last `lines` entries, oldest first. With `onChange`, follows new and finished entries until aborted. */
export function readJournal(
  ws: WorkspaceView,
  lines: number,
  show: (entries: readonly JournalEntry[]) => void,
  onChange: ((entry: JournalEntry) => void) | null,
): Promise<void> {
  const count = integerFlag(lines, 'lines', ENTRIES_MAX, 50);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const last = async (limit: number): Promise<JournalEntry[]> =>
      (await swarm.cluster('cluster.journal', { limit })).entries.toReversed();
    const entries = await last(Math.max(RECENT, count));
    show(entries.slice(-count));
    const reported = new Map(entries.map(({ id, state }) => [id, state]));
    while (onChange !== null) {
      await sleep(POLL_MS, undefined, { signal: ws.signal });
      const recent = await last(RECENT).catch((error: unknown) => {
        // The operation being followed may restart the managers.
        if (!isBeltError(error) || !error.retryable) throw error;
        swarm.forgetSurvey();
        return [];
      });
      for (const entry of recent) {
        if (reported.get(entry.id) === entry.state) continue;
        reported.set(entry.id, entry.state);
        onChange(entry);
      }
    }
  });
}
