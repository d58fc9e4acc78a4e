/** The steps of a rebuild. Pure. */
import type { Machine } from '../../machines/machine.ts';
import { eraseState, type IrreversibleAct } from '../steps/grants.ts';
import type { Step } from '../steps/step.ts';
import type { RebuildPlan } from './rebuild-plan.ts';
import { type Seen, namesOf, OPEN, begin } from '../swarm/steps.ts';

/** The workers of a lost region. */
export interface MovingWorkers {
  /** The nodes to remove. */
  readonly former: readonly string[];
  readonly joining: readonly string[];
}

/** The replacements for lost managers. */
export interface Replacements {
  /** Existing machines. */
  readonly successors: readonly string[];
  /** Machines to create. That happens after the survivor has recovered, because it can take minutes or fail. */
  readonly recreated: readonly string[];
  readonly moving?: MovingWorkers | undefined;
}

/** `belt swarm rebuild`. Empty if there is nothing to repair. */
export function rebuildSteps(plan: RebuildPlan, { successors, recreated, moving }: Replacements, seen: Seen): Step[] {
  const { survivor, rejoin, gone } = plan;
  const { former = [], joining = [] } = moving ?? {};
  const newManagers = recreated.filter((name) => !joining.includes(name));
  if (!plan.reform && [rejoin, gone, successors, recreated, joining].every(({ length }) => length === 0)) return [];
  const managed = new Set(namesOf(survivor.raft.members.filter(({ voter }) => voter)));
  const survivors = plan.survivors.map(({ machine }) => machine);
  const list = begin(seen);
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
  // The firewalls follow the rebuild, so that the quorum does not wait for a cloud's API.
  return list
    .add('open', [...new Set([...successors, ...survivors])], OPEN)
    .add('forget', [...gone, ...former], moving ? 'the machine is lost' : 'the machine no longer exists', {
      loses: gone,
    })
    .add('rejoin', managers, back, { as: 'manager', gains: managers })
    .add('rejoin', workers, back)
    .add('join', successors, instead, { as: 'manager', gains: successors })
    .add('create', recreated, 'recreate lost machines')
    .add('open', [...newManagers, ...joining], OPEN)
    .add('join', newManagers, instead, { as: 'manager', gains: newManagers })
    .add('join', joining, 'replaces a lost worker', { as: 'worker' }).steps;
}

/** A rebuild replaces the state of every other manager with the survivor's, now or when that manager returns. */
export function rebuildActs({ reform, survivor }: RebuildPlan, machines: readonly Machine[]): IrreversibleAct[] {
  if (!reform) return [];
  const others = new Set(survivor.raft.members.map(({ name }) => name).filter((name) => name !== survivor.machine));
  return machines.filter(({ name }) => others.has(name)).map(eraseState);
}
