/** Chooses the managers of a new swarm. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { explainPlacement } from '../topology/explain.ts';
import { formatTopology, type Topology } from '../topology/parse.ts';
import { assignManagers } from '../topology/placement.ts';
import type { Survey } from './survey.ts';

/** The plan of `belt swarm form`. */
export interface FormPlan {
  /** The managers of the topology, in the order in which the machines were named. */
  readonly managers: readonly Machine[];
  /** The manager that initializes the swarm. In an existing swarm, the leader or another current manager. */
  readonly first: Machine;
  /** Whether an earlier run or `belt swarm init` already created the swarm. */
  readonly begun: boolean;
  /** Machines in the range that the topology does not use. */
  readonly left: readonly Machine[];
  readonly warnings: readonly string[];
}

/**
 * Chooses the managers. Existing managers are kept, so that an interrupted run resumes. Throws `does_not_fit` with the
 * available and required counts, or `refused` if the swarm has managers outside this topology.
 */
export function planForm(topology: Topology, machines: readonly Machine[], survey: Survey): FormPlan {
  const voters = new Set(survey.voters.map(({ name }) => name));
  // Existing managers come first in their datacenter, so that the placement selects them.
  const ordered = [
    ...machines.filter(({ name }) => voters.has(name)),
    ...machines.filter(({ name }) => !voters.has(name)),
  ];
  const ranked = inOrderOfDatacenters(ordered, machines);
  const placed = assignManagers(topology, ranked);
  const names = new Set(placed.flatMap(({ machines: taken }) => taken.map(({ name }) => name)));
  const managers = machines.filter(({ name }) => names.has(name));
  const stray = [...voters].filter((name) => !names.has(name));
  if (stray.length > 0) throw strayManagers(stray);
  const first =
    managers.find(({ name }) => name === survey.leader) ?? managers.find(({ name }) => voters.has(name)) ?? managers[0];
  if (first === undefined)
    throw new BeltError(
      'does_not_fit',
      `Topology ${formatTopology(topology)} requires machines, but none were specified`,
    );
  const { warnings } = explainPlacement(
    placed.map(({ datacenter, machines: taken }) => ({ datacenter, managers: taken.length })),
  );
  return { managers, first, begun: voters.size > 0, left: machines.filter(({ name }) => !names.has(name)), warnings };
}

const strayManagers = (names: readonly string[]): BeltError =>
  new BeltError('refused', `The swarm already has managers that this topology does not include: ${names.join(', ')}`, {
    hint: {
      commands: [cmd`belt swarm demote ${names}`, cmd`belt swarm join --manager <manager> <range>`],
      text: 'Include them in the range, demote them, or add managers with belt swarm join.',
    },
  });

/** Sorts machines by datacenter, in the order in which the datacenters appear in the range. */
function inOrderOfDatacenters(machines: readonly Machine[], named: readonly Machine[]): Machine[] {
  const order = [...new Set(named.map(({ datacenter }) => datacenter))];
  return machines.toSorted((a, b) => order.indexOf(a.datacenter) - order.indexOf(b.datacenter));
}
