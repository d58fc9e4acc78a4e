/** Adds a round's results to the groups' history. */
import { type Results, recordRoundEnd, shortened } from '../../planning/groups/history.ts';
import type { GroupContext } from './context.ts';

/** The history only keeps both ends of a long failure, so the first new one is also reported whole. */
export function recordResults({ ws, groupState }: GroupContext, results: Results, now: number): void {
  const { history } = groupState.current;
  const [, long] =
    Object.entries(results.joinFailures).find(
      ([name, why]) => shortened(why) !== why && shortened(why) !== history.troubles[name]?.why,
    ) ?? [];
  if (long !== undefined) ws.tell('join_problem', long);

  groupState.update({ history: recordRoundEnd(history, results, now) });
}
