import { expect, test } from 'vitest';

import { priceKey } from '../../src/operations/dashboard/cluster/prices.ts';
import { priceOf } from '../../src/operations/dashboard/view/overview.ts';

test('prices in different currencies are not added', () => {
  const machines = ['hetzner', 'ec2', 'digitalocean'].map((driver) => ({
    driver,
    region: 'a',
    size: 's',
    datacenter: driver,
  }));
  const prices = new Map(machines.map((machine) => [priceKey(machine), 1]));
  expect(priceOf({ machines }, prices)).toMatchObject({ hourly: 1, currency: 'EUR', others: [['USD', 2]] });
});
