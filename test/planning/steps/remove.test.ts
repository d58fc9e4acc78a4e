/** Validation before nodes are removed. */
import { expect, test } from 'vitest';

import { requireWorkers, planRemoval } from '../../../src/planning/steps/remove.ts';

const member = (name: string) => ({ name, datacenter: 'a', alive: true });
const fleet = { managers: ['mg0', 'mg1'].map(member), workers: [member('node1')], leader: 'mg0' };

test('rejects an existing manager as a manager’s replacement', () => {
  expect(() => requireWorkers(fleet, ['node1', 'mg1'])).toThrow('mg1 is already a manager');
  expect(requireWorkers(fleet, ['node1'])).toBeUndefined();
});

test('refuses to remove all managers', () => {
  const removal = { names: ['mg0', 'mg1', 'node1'], promote: null, drain: () => undefined, destroy: [] };
  expect(() => planRemoval(fleet, removal)).toThrow('all managers (mg1, mg0)');
});
