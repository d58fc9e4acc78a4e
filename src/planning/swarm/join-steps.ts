/** The steps that form a swarm and add nodes to it. Pure. */
import type { Step } from '../steps/step.ts';
import type { FormPlan } from './form-plan.ts';
import { type Seen, namesOf, OPEN, LACK, begin } from './steps.ts';

const IDLE = 'managers of a large swarm do not run tasks';

export interface FormStepsInput {
  /** Machines with leftover state from a swarm whose managers are all gone. */
  readonly leaving: readonly string[];
  /** Whether to drain the managers once all have joined. */
  readonly drains: boolean;
}

/** `belt swarm form`: bootstraps all machines, creates the first manager, then joins the others. */
export function formSteps(
  { managers, first, begun }: FormPlan,
  seen: Seen,
  { leaving, drains }: FormStepsInput,
): Step[] {
  const voting = new Set(namesOf(seen.voters));
  const others = namesOf(managers).filter((name) => name !== first.name);
  const coming = others.filter((name) => !voting.has(name));
  const list = begin(seen)
    .add('leave', leaving, 'discard what is left of the old swarm')
    .add('open', namesOf(managers), OPEN)
    .add('bootstrap', namesOf(managers), LACK);
  if (!begun) list.add('init', [first.name], 'first manager', { as: 'manager', gains: [first.name] });
  const existing = others.filter((name) => voting.has(name));
  return list
    .add('join', existing, 'already managers; finish an interrupted join', { as: 'manager' })
    .add('join', coming, 'additional managers', { as: 'manager', gains: coming })
    .add('drain', drains ? namesOf(managers) : [], IDLE).steps;
}

export interface JoinStepsInput {
  readonly names: readonly string[];
  /** The machines that must be bootstrapped first. */
  readonly bare: readonly string[];
  readonly role: 'manager' | 'worker';
  /** The managers to drain first. */
  readonly drains: readonly string[];
  /** A dead or removed node whose mesh address the single joining machine takes over. */
  readonly heirOf?: string | undefined;
  /** The reason for the join, for the journal. */
  readonly why?: string | undefined;
}

/** `belt swarm join`. */
export function joinSteps({ names, bare, role, drains, heirOf, why }: JoinStepsInput, seen: Seen): Step[] {
  return begin(seen)
    .add('open', names, OPEN)
    .add('forget', heirOf === undefined ? [] : [heirOf], `${names[0]} takes over its mesh address`)
    .add('drain', drains, IDLE)
    .add('bootstrap', bare, LACK)
    .add('join', names, why ?? `as ${role}s`, { as: role, gains: role === 'manager' ? names : [] }).steps;
}
