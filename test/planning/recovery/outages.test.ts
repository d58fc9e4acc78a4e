import { expect, test } from 'vitest';

import { datacenterOutages } from '../../../src/planning/recovery/outages.ts';

const PLACES = {
  a1: 'ec2:east/a',
  a2: 'ec2:east/a',
  b1: 'ec2:east/b',
  west: 'ec2:west/a',
  own1: 'generic:rack',
  own2: 'generic:rack',
};
const NODES = Object.entries(PLACES).map(([name, datacenter]) => ({ name, datacenter }));

test.each([
  ['a whole region once', ['a1', 'a2', 'b1'], ['datacenter/ec2:east']],
  ['only the zone while its region answers', ['a1', 'a2'], ['datacenter/ec2:east/a']],
  ['no datacenter that has a reachable node', ['a1', 'b1'], []],
  ['no datacenter with a single node', ['west', 'b1'], []],
  ["no datacenter of the operator's own servers", ['own1', 'own2'], []],
])('reports %s', (_title, unreachable, ids) => {
  expect(datacenterOutages(NODES, new Set(unreachable)).map(({ id }) => id)).toEqual(ids);
});
