/** `--prompts`: histories whose operator waits at prompts, and mostly declines. */
import { Random } from '../sim/random.ts';

const NEVER_ASKS = /^(keep|backup (create|schedule)|old )/;

/**
 * Gives half of a history's commands an operator at a terminal. Time passes at each prompt, and a node may fail. The
 * operator declines every question, or only the later ones.
 */
export function withHesitantOperator(seed, history) {
  const random = new Random(seed, 'answers');
  const meanwhile = () => [
    ...(random.chance(0.4) ? [{ do: 'power-off', node: random.pick(['node1', 'node2', 'node3']) }] : []),
    { do: 'wait', seconds: random.pick([1, 40, 400]) },
  ];
  const hesitate = (step) => {
    if (!step.belt || step.adopts || step.exit !== undefined || NEVER_ASKS.test(step.belt) || random.chance(0.5))
      return step;
    const first = { agrees: random.chance(0.4), steps: meanwhile() };
    return [{ belt: step.belt, by: step.by, answers: [first] }, { do: 'power-on' }, { do: 'wait', seconds: 30 }, step];
  };
  return { ...history, steps: history.steps.flatMap(hesitate) };
}
