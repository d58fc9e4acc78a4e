/** The steps of a rebuild and of a restore. Pure. */
import { StepList, type Step } from '../steps/step.ts';
import type { RebuildPlan } from './rebuild-plan.ts';
import type { RestorePlan } from './restore-plan.ts';
import { type Seen, namesOf, OPEN, LACK, begin } from '../swarm/steps.ts';

/** The replacements for lost managers. */
export interface Replacements {
  /** Existing machines. */
  readonly successors: readonly string[];
  /** Machines to create. That happens after the survivor has recovered, because it can take minutes or fail. */
  readonly recreated: readonly string[];
}

/** `belt swarm rebuild`. Empty if there is nothing to repair. */
export function rebuildSteps(plan: RebuildPlan, { successors, recreated }: Replacements, seen: Seen): Step[] {
  const { survivor, rejoin, gone } = plan;
  if (!plan.reform && [rejoin, gone, successors, recreated].every(({ length }) => length === 0)) return [];
  const managed = new Set(namesOf(survivor.raft.members.filter(({ voter }) => voter)));
  const survivors = plan.survivors.map(({ machine }) => machine);
  const list = begin(seen).add('open', [...new Set([...successors, ...survivors])], OPEN);
  if (plan.reform)
    list.add(
      'rebuild',
      [survivor.machine],
      'has the newest state of the surviving managers, and becomes the only manager',
      { as: 'manager', restarts: [survivor.machine] },
    );
  const managers = rejoin.filter((name) => managed.has(name));
  const back = `reconnect to ${survivor.machine}`;
  const instead = 'replaces a lost manager';
  const workers = rejoin.filter((name) => !managed.has(name));
  return list
    .add('forget', gone, 'the machine no longer exists', { loses: gone })
    .add('rejoin', managers, back, { as: 'manager', gains: managers })
    .add('rejoin', workers, back)
    .add('join', successors, instead, { as: 'manager', gains: successors })
    .add('create', recreated, 'recreate lost machines')
    .add('open', recreated, OPEN)
    .add('join', recreated, instead, { as: 'manager', gains: recreated }).steps;
}

export interface RestoreStepsInput {
  /** Node IDs by name, from the backup or from the managers that an earlier run restored. */
  readonly known: ReadonlyMap<string, string>;
  /** Whether Docker's Swarm state is restored too. */
  readonly services: boolean;
  /** The machines to create first. */
  readonly recreated: readonly string[];
  /** Workers whose machines are new. */
  readonly bare: readonly string[];
}

/** `belt swarm restore`. */
export function restoreSteps(plan: RestorePlan, { known, services, recreated, bare }: RestoreStepsInput): Step[] {
  const { target, others, workers } = plan;
  const back = workers.filter(({ name, id }) => known.get(name) === id);
  const unknownWorkers = namesOf(workers.filter((one) => !back.includes(one)));
  const coming = [...namesOf([target, ...others]), ...bare];
  const what = services ? 'restore the backup, including services' : 'restore the backup';
  return new StepList([], [])
    .add('create', recreated, 'recreate lost machines')
    .add('open', coming, OPEN)
    .add('bootstrap', coming, LACK)
    .add('restore', [target.name], what, { as: 'manager', restarts: [target.name] })
    .add('rejoin', namesOf(back), 'workers that are in the backup', { as: 'worker' })
    .add('join', unknownWorkers, 'workers that joined after the backup was taken', { as: 'worker' })
    .add('join', bare, 'replaces a lost worker', { as: 'worker' })
    .add('join', namesOf(others), 'additional managers', { as: 'manager', gains: namesOf(others) }).steps;
}
