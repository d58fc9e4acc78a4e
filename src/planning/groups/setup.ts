/** The stages that set up machines, and that look after plain machines outside the swarm. Pure. */
import { compressNames } from '../../range/compress.ts';
import type { Group } from './group.ts';
import { joiners, pauseIfWithdrawn, withoutBootstrapping } from './machines.ts';
import type { ObservedMember } from './observed-state.ts';
import { outdatedReason } from './regions.ts';
import type { RoundPlanner } from './round-planner.ts';
import { lacksSetup } from './setup-state.ts';
import { isAgentReady } from '../nodes/liveness.ts';

const namesOf = (members: readonly ObservedMember[]): string[] => members.map(({ name }) => name);

/** Machines that are not nodes yet, followed by a wave of nodes that joined without the setup. */
function dueForSetup(planner: RoundPlanner, group: Group): ObservedMember[] {
  const current = planner.of(group).filter((seen) => outdatedReason(group, seen) === null);
  const lacking = current.filter((seen) => seen.machine === 'there' && lacksSetup(group, seen));
  if (group.role === 'none') return lacking.slice(0, group.count);
  // Any of the managers' machines may be chosen to form the swarm.
  const candidates =
    planner.managerPlanner === null
      ? planner.of(group).filter(({ machine }) => machine === 'there')
      : joiners(planner, group);
  const coming = candidates.filter((seen) => lacksSetup(group, seen));
  // Adopted and restored nodes already run tasks, so they are set up like an update.
  const wave = lacking.length === current.length ? group.update.canary : group.update.parallel;
  const nodes = lacking.filter(({ node }) => isAgentReady(node)).slice(0, wave);
  return [...(coming.length === 0 ? [] : withoutBootstrapping(planner, group, coming)), ...nodes];
}

/** Before the swarm exists only managers are set up, because a pause could not be stored yet. */
export function setUpMachines(planner: RoundPlanner): void {
  const groups = planner.groups.filter(
    ({ role, count, hasSetup }) =>
      count > 0 && (hasSetup === true || role === 'none') && (planner.managerPlanner !== null || role === 'manager'),
  );
  const due = groups.map((group) => ({ group, names: namesOf(dueForSetup(planner, group)) }));
  const why = due
    .filter(({ names }) => names.length > 0)
    .map(({ group }) => (group.hasSetup === true ? `run the setup of ${group.name}` : `log in to ${group.name}`));
  planner.list.add(
    'setup',
    due.flatMap(({ names }) => names),
    why.join(', '),
  );
}

/** Replaces plain machines that failed to start, and reports those that are powered off. They have no agent to ask. */
export function healPlainMachines(planner: RoundPlanner): void {
  for (const group of planner.groups.filter(({ role, count }) => role === 'none' && count > 0)) {
    const plain = planner.of(group).filter(({ node }) => node === null);
    const off = compressNames(namesOf(plain.filter(({ machine }) => machine === 'off')));
    if (off !== '') planner.wait(group.name, `${off}: powered off`, null, `belt start '${off}'`);
    const broken = plain.filter((seen) => seen.machine === 'broken' && planner.mayDestroy(group, seen));
    if (broken.length === 0 || pauseIfWithdrawn(planner, group)) continue;
    const going = broken.slice(0, planner.budget(group));
    planner.spend(group, namesOf(going));
    planner.remove(group, going, 'failed to start in its cloud');
  }
}
