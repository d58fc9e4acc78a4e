/** What the answer to a plan of `belt recover` grants. Pure. */
import type { Machine } from '../../../machines/machine.ts';
import { eraseState, type IrreversibleAct } from '../../steps/grants.ts';
import { namesOf, type RecoveryFacts } from './facts.ts';
import { lacksQuorum, type Stage } from './plan.ts';

/** The nodes whose Swarm state the stage may erase. A rebuild chooses the manager that keeps its own. */
export function erasedBy(stage: Stage, facts: RecoveryFacts): string[] {
  switch (stage.kind) {
    case 'engines':
      return stage.findings.flatMap(({ node, repair }) => (repair === 'rejoin' ? (node ?? []) : []));
    case 'rebuild':
    case 'relocate':
      return lacksQuorum(facts) ? namesOf(facts.nodes.filter(({ role }) => role === 'manager')) : [];
    case 'workers':
      return namesOf(stage.nodes);
    case 'restore':
      return namesOf(facts.nodes);
    default:
      return [];
  }
}

export function actsOfStages(
  stages: readonly Stage[],
  facts: RecoveryFacts,
  machines: Readonly<Record<string, Machine>>,
): IrreversibleAct[] {
  const names = new Set(stages.flatMap((stage) => erasedBy(stage, facts)));
  return [...names].flatMap((name) => machines[name] ?? []).map(eraseState);
}

/** The codes of the questions that each stage's operation asks when it runs alone. */
export const QUESTIONS_OF_STAGE: Readonly<Partial<Record<Stage['kind'], readonly string[]>>> = {
  engines: ['repair'],
  rebuild: ['rebuild'],
  workers: ['destroy'],
  volumes: ['restore', 'data_loss'],
  relocate: ['rebuild', 'restore', 'data_loss'],
  restore: ['restore', 'data_loss'],
};
