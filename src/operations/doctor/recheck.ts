/** Checks a cluster again after `belt doctor` has repaired it. */
import { pollUntil } from '../../concurrency/poll.ts';
import { isInScope } from '../../planning/problems/problem.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Diagnosis, diagnose } from './advice.ts';
import { passes, type Standard } from './verdict.ts';

/** Docker restarts the tasks of a repaired node within this time. */
const SETTLE = { forMs: 60_000, everyMs: 2_000 } as const;

/** Warns of each problem that remains. */
export async function passesAfterRepair(ws: WorkspaceView, standard: Standard): Promise<boolean> {
  const isSettled = (found: Diagnosis): boolean =>
    passes([], found, standard) ||
    (found.unchecked.length === 0 && !found.advice.some(({ problem }) => isInScope(problem, ['service', 'docker'])));

  const found = await ws.during('look', 'checking the cluster again', null, () =>
    pollUntil(() => diagnose(ws.with({})), isSettled, SETTLE, ws.signal),
  );
  if (passes([], found, standard)) return true;

  for (const { message, next } of found.advice) ws.tell('problem_remains', `${message}. Run: ${next}`);
  for (const message of found.unchecked) ws.tell('problem_remains', message);
  return false;
}
