/** Confirms a plan. An operator can wait at a prompt for hours, so the answer only counts if the plan still holds. */
import { BeltError, cmd } from '../errors.ts';
import { type IrreversibleAct, describeActs } from '../planning/steps/grants.ts';
import { refreshInventory } from './inventory/refresh.ts';
import type { Question } from './listener.ts';
import type { WorkspaceView } from './workspace.ts';

/** What a command asks before it acts. */
export interface Confirmation {
  /** Null if there is nothing to confirm. */
  readonly question: Question | null;
  /** The irreversible acts that the question names. */
  readonly acts: readonly IrreversibleAct[];
  /** Any other part of the plan that requires a new question if it changes. It must not contain times or ages. */
  readonly terms?: string;
}

/** With `isRepeated`, it must discard what its own connections have cached. */
type Observe<Plan> = (attempt: { readonly isRepeated: boolean }) => Promise<Plan>;

/** How often a command asks before it gives up on a cluster that keeps changing. */
const QUESTIONS_MAX = 5;

const fingerprint = ({ acts, terms = '' }: Confirmation): string =>
  [terms, ...acts.map(({ kind, id, incarnation }) => `${kind} ${id} ${incarnation}`).sort()].join('\n');

/**
 * Observes, asks, and observes again until the plan that was confirmed is the current one. Grants that plan's acts,
 * and returns it. `observe` must repeat the command's guards, and change nothing.
 */
export async function confirmPlan<Plan extends Confirmation>(ws: WorkspaceView, observe: Observe<Plan>): Promise<Plan> {
  let plan = await observe({ isRepeated: false });
  for (let asked = 0; asked < QUESTIONS_MAX; asked += 1) {
    if (plan.question === null || ws.isGranted(plan.question, plan.acts)) return plan;
    await ws.prompt(plan.question);

    const current = ws.listener.confirmsInAdvance === true ? plan : await observeAgain(ws, observe);
    if (fingerprint(current) === fingerprint(plan)) {
      ws.grants.add(current.acts, 'confirmed');
      return current;
    }
    const acts = current.acts.length === 0 ? '' : ` It would ${describeActs(current.acts)}.`;
    ws.tell('plan_changed', `The cluster changed during the prompt, so the plan is different now.${acts}`);
    plan = current;
  }
  throw new BeltError('locked', `The plan changed during each of ${QUESTIONS_MAX} prompts`, {
    hint: cmd`belt swarm status`,
  });
}

async function observeAgain<Plan>(ws: WorkspaceView, observe: Observe<Plan>): Promise<Plan> {
  ws.recent.clear();
  ws.choice.link?.forgetObservations();
  if (ws.choice.leased !== true) await refreshInventory(ws);
  return observe({ isRepeated: true });
}
