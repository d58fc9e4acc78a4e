import { expect, test } from 'vitest';

import { missingManagers } from '../../../src/planning/topology/fitting-create.ts';
import { parseTopology } from '../../../src/planning/topology/parse.ts';

const machinesIn = (regions: string, driver = 'local') =>
  regions.split(',').map((region, at) => ({ name: `mg${at}`, driver, datacenter: `${driver}:${region}` }));

test.each([
  ['6/4', 'a,b,c,d,a,b', { names: ['mg7'], regions: ['a'] }],
  ['5/3', 'x,x,x,x,x', { names: ['mg5', 'mg7', 'mg8'], regions: ['a', 'a', 'b'] }],
  ['3/3', 'a,b,c', null],
])('topology %s on %s', (topology, regions, expected) => {
  expect(missingManagers(parseTopology(topology), machinesIn(regions), new Set(['mg6']))).toEqual(expected);
});

test('suggests nothing if the cloud has too few known regions', () => {
  expect(missingManagers(parseTopology('6/4'), machinesIn('fsn1', 'hetzner'), new Set())).toBeNull();
});
