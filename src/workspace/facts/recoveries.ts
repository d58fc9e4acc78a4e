/** The fact that outlasts a recovery, so that a cluster file from before it can be recognized at any later time. */
import * as v from 'valibot';

import { type Move, NO_RECOVERIES, Recoveries, withMoves } from '../../planning/recovery/undone.ts';
import type { WorkspaceView } from '../workspace.ts';
import { readFactsCache } from './cache.ts';
import { noteFacts } from './publish.ts';

export const RECOVERIES_FACT = 'recoveries';

export function readRecoveries(ws: WorkspaceView): Recoveries {
  const value = readFactsCache(ws).facts[RECOVERIES_FACT]?.value;
  return v.is(Recoveries, value) ? value : NO_RECOVERIES;
}

/** The next publication stores the moves in the cluster. */
export function noteMoves(ws: WorkspaceView, moves: readonly Move[]): void {
  noteFacts(ws, { [RECOVERIES_FACT]: withMoves(readRecoveries(ws), moves) });
}

/** The next publication stores the addresses in the cluster. */
export function noteRestoredServers(ws: WorkspaceView, servers: string[]): void {
  noteFacts(ws, { [RECOVERIES_FACT]: { ...readRecoveries(ws), servers } });
}
