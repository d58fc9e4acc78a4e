/** Plans the rotation of the nodes' mesh keys. Pure. */
import { chunk } from 'es-toolkit/array';

import type { Fleet, FleetMember } from './fleet.ts';
import { type Step, StepList } from './step.ts';

/** Workers whose keys are rotated together. */
const BATCH_SIZE = 20;

/**
 * Rotates the managers one by one, then the workers in batches, so that each key is distributed before the next
 * changes. Unreachable nodes come last, so that they block no others.
 */
export function planRotation({ managers, workers }: Fleet, on: readonly string[]): readonly Step[] {
  const namesOf = (members: readonly FleetMember[]): string[] => members.map(({ name }) => name);
  const [alive, unreachable] = [true, false].map((isAlive) =>
    [managers, workers].map((members) =>
      namesOf(members.filter((one) => one.alive === isAlive && on.includes(one.name))),
    ),
  ) as [[string[], string[]], [string[], string[]]];
  const list = new StepList(namesOf(managers), namesOf(managers.filter((one) => one.alive)));
  const why = 'replace and distribute the mesh key';
  for (const name of alive[0]) list.add('rotate', [name], why);
  for (const batch of chunk(alive[1], BATCH_SIZE)) list.add('rotate', batch, why);
  return list.add('rotate', unreachable.flat(), 'unreachable, so rotated last').steps;
}
