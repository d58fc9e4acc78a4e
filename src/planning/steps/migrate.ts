/** Plans the migration of a running swarm's engines to another network. Pure. */
import type { Fleet } from './fleet.ts';
import { planRoll, type Roll } from './roll.ts';
import { type Step, StepList } from './step.ts';

export interface Migration extends Pick<Roll, 'parallel' | 'drains' | 'idle' | 'standIns' | 'stateful' | 'allowsPair'> {
  readonly to: 'mesh' | 'private';
  /** The nodes that have engines. `due` lists those that are still on the old network. */
  readonly names: readonly string[];
  readonly due: readonly string[];
  /** Machines that lack WireGuard or the current agent. */
  readonly needsBootstrap: readonly string[];
  /** No migration is in progress. */
  readonly isSettled: boolean;
  /** Move managers even if that loses quorum temporarily. */
  readonly force?: boolean;
}

const REASONS = {
  mesh: { why: 'move its engine to the mesh', end: "close Docker's ports outside the mesh" },
  private: { why: 'move its engine to the private network', end: 'the mesh is no longer used' },
} as const;

/** The only node of a swarm changes its address in place, because no other could hold Docker's state while it rejoins. */
export const isSingleNode = ({ managers, workers }: Fleet): boolean => managers.length + workers.length === 1;

/** Opens both networks before the first node moves, and closes the old one after the last. Throws as `planRoll`. */
export function planMigration(fleet: Fleet, migration: Migration): Step[] {
  const { to, names, due, needsBootstrap, isSettled, ...rollOptions } = migration;
  const force = migration.force === true || (isSingleNode(fleet) && migration.allowsPair === true);

  const { why, end } = REASONS[to];
  const roll = planRoll(fleet, { ...rollOptions, names: due, act: 'move', why, force, demoteFirst: [], absent: [] });
  if (due.length === 0 && isSettled) return roll;
  const namesOf = (members: Fleet['managers']): string[] => members.map(({ name }) => name);
  const alive = fleet.managers.filter((one) => one.alive);
  const before = new StepList(namesOf(fleet.managers), namesOf(alive))
    .add('bootstrap', needsBootstrap, 'install WireGuard and the current agent')
    .add('open', names, 'allow engine traffic on both the private network and the mesh');
  // Temporary managers have been demoted by then.
  const stays = ({ name }: Fleet['managers'][number]): boolean =>
    !roll.some((step) => step.do === 'demote' && step.on.includes(name));
  const after = new StepList(namesOf(fleet.managers.filter(stays)), namesOf(alive.filter(stays)));
  return [...before.steps, ...roll, ...after.add('close', names, end).steps];
}
