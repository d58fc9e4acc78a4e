/** The consent of every `--reset`: belt lists what it erases, and asks if that may end a swarm. */
import type { Machine } from '../../machines/machine.ts';
import type { Loss } from '../../planning/adoption/erasure.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import { confirmPlan } from '../../workspace/confirm-plan.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

export interface Erasure extends Loss {
  readonly machines: readonly Machine[];
}

/**
 * Grants the erasures that `observe` returns. `question` gets the machines that require a confirmation. A dry run only
 * lists them. Throws `protected` if the question is declined.
 */
export async function confirmErasure(
  ws: WorkspaceView,
  observe: () => Promise<readonly Erasure[]>,
  question: (names: readonly string[]) => string,
): Promise<void> {
  const listed = new Set<string>();
  const plan = await confirmPlan(ws, async () => {
    const erasures = await observe();
    for (const { message } of erasures) {
      if (!listed.has(message)) ws.tell('work_ends', message);
      listed.add(message);
    }

    const critical = erasures.filter(({ requiresConfirmation }) => requiresConfirmation);
    const names = critical.flatMap(({ machines }) => machines.map(({ name }) => name));
    const asks = names.length > 0 && !ws.choice.dryRun;
    return {
      question: asks ? ({ code: 'leave', message: question(names), default: false } as const) : null,
      acts: erasures.flatMap(({ machines }) => machines.map(eraseState)),
      terms: erasures.map(({ message }) => message).join('\n'),
    };
  });

  if (plan.question === null) ws.grants.add(plan.acts, 'requested');
}
