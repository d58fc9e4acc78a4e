import { expect, test } from 'vitest';

import type { FleetMember } from '../../../src/planning/steps/fleet.ts';
import { planRotation } from '../../../src/planning/steps/rotate.ts';

test('offline nodes do not block key rotation on the others', () => {
  const member = (name: string): FleetMember => ({
    name,
    datacenter: 'ec2:eu',
    alive: !['mg0', 'node0'].includes(name),
  });
  const managers = ['mg0', 'mg1', 'mg2'].map(member);
  const workers = Array.from({ length: 23 }, (_, at) => member(`node${at}`));
  const all = [...workers, ...managers].map(({ name }) => name);
  const stepsFor = (on: readonly string[]): string[] =>
    planRotation({ managers, workers, leader: 'mg1' }, on).map((step) => `${step.on.length} from ${step.on[0]}`);
  expect(stepsFor(all)).toEqual(['1 from mg1', '1 from mg2', '20 from node1', '2 from node21', '2 from mg0']);
  expect(stepsFor(['node0'])).toEqual(['1 from node0']);
});
