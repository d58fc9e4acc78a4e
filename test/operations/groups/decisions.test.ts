import { expect, test } from 'vitest';

import { withCost } from '../../../src/operations/groups/decisions.ts';
import { StepList } from '../../../src/planning/steps/step.ts';
import { desiredStateOf } from '../../planning/groups/states.ts';

test('create and destroy steps show the change in hourly cost if prices are known', () => {
  const { groups } = desiredStateOf({
    managers: { role: 'manager', topology: '1/1', size: '1gb', names: 'mg0' },
    web: { count: 2, size: '1gb' },
  });
  const priced = groups.map((group) => ({ ...group, pricePerHour: group.name === 'web' ? 0.006 : null }));
  const steps = new StepList([], [])
    .add('create', ['web1', 'web2'], 'missing')
    .add('drain', ['web1'], 'old')
    .add('destroy', ['web1'], 'old')
    .add('create', ['mg0'], 'missing').steps;
  expect(withCost(steps, { groups: priced }).map(({ why }) => why)).toEqual([
    'missing; costs 0.012/hour more',
    'old',
    'old; costs 0.006/hour less',
    'missing',
  ]);
});
