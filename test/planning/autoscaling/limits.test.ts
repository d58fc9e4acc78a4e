import { expect, test } from 'vitest';

import { planPrices } from '../../../src/operations/apply/plan-prices.ts';
import { forecast } from '../../../src/planning/groups/forecast.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { EMPTY_STATE, RULES } from '../groups/states.ts';
import { Cluster } from './cluster.ts';

const { desired, group } = new Cluster(0);
Object.assign(group, { count: 4, pricePerHour: 1 });
desired.groups[0].pricePerHour = 1;

test.each([
  [{ machinesMax: 5, priceMax: 5 }, /^$/],
  [{ machinesMax: 4 }, /exceeds limits.machines/],
  [{ priceMax: 4 }, /exceeds limits.price/],
])('five running machines with the limits %j', (limits, expected) => {
  const { observed } = forecast(desired, EMPTY_STATE, NO_HISTORY, RULES);
  const { steps, waits } = nextRound({ ...desired, ...limits }, observed, NO_HISTORY, RULES);
  expect(steps).toEqual([]);
  expect(waits.map(({ why }) => why).join()).toMatch(expected);
});

test.each([
  [6, 6],
  [50, 11],
])('with at most %i machines, the highest price is %i', (machinesMax, highest) => {
  const { prices } = planPrices({ ...desired, machinesMax }, { before: [], after: [] }, { before: {}, after: {} });
  expect(prices).toMatchObject([{ highest }]);
});
