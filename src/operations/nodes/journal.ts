/** Reads the journal of operations on the swarm. */
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, isBeltError } from '../../errors.ts';
import { shownState } from '../../schemas/journal-actions.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import { readShownJournal, type ShownEntry } from '../../workspace/read-journal.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

export type { ShownEntry };

/** The polling interval when following the journal, in ms. */
const POLL_MS = 1_000;
/** The number of entries read per poll. No more than this start between two polls. */
const RECENT = 100;
const ENTRIES_MAX = 1_000;

/**
 * Shows the last `lines` entries, oldest first. With `onChange`, follows new and finished entries until aborted.
 * Without it, throws `no_quorum` after it has shown the last known entries.
 */
export function readJournal(
  ws: WorkspaceView,
  lines: number,
  show: (entries: readonly ShownEntry[]) => void,
  onChange: ((entry: ShownEntry) => void) | null,
): Promise<void> {
  const count = integerFlag(lines, 'lines', ENTRIES_MAX, 50);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { entries, failure } = await readShownJournal(ws, swarm, Math.max(RECENT, count));
    if (failure !== null && entries.length === 0) throw failure;
    show(entries.slice(0, count).toReversed());

    if (failure !== null) {
      const message = `These entries may be incomplete. ${failure.message}`;
      if (onChange === null) throw new BeltError(failure.code, message, { cause: failure, hint: failure.hint });
      ws.tell('journal_incomplete', message);
    }

    const reported = new Map(entries.map((entry) => [entry.id, shownState(entry)]));
    while (onChange !== null) {
      await sleep(POLL_MS, undefined, { signal: ws.signal });
      const recent = await readShownJournal(ws, swarm, RECENT).catch((error: unknown) => {
        // The operation being followed may restart the managers.
        if (!isBeltError(error) || !error.retryable) throw error;
        return { entries: [], failure: error };
      });
      if (recent.failure !== null) swarm.forgetSurvey();

      for (const entry of recent.entries.toReversed()) {
        // A manager's own copy can be behind the leader's.
        const isKnown = recent.failure !== null && entry.state === 'intended' && reported.has(entry.id);
        if (isKnown || reported.get(entry.id) === shownState(entry)) continue;
        reported.set(entry.id, shownState(entry));
        onChange(entry);
      }
    }
  });
}
