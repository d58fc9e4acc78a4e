import { expect, test } from 'vitest';

import { placeProblem, unreachablePlaces } from '../../../src/planning/recovery/outages.ts';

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
  ['a whole region once', ['a1', 'a2', 'b1'], ['ec2:east']],
  ['only the zone while its region answers', ['a1', 'a2'], ['ec2:east/a']],
  ['no datacenter that has a reachable node', ['a1', 'b1'], []],
  ['no datacenter with a single node', ['west', 'b1'], []],
  ["no datacenter of the operator's own servers", ['own1', 'own2'], []],
])('reports %s', (_title, unreachable, places) => {
  expect([...unreachablePlaces(NODES, new Set(unreachable)).keys()]).toEqual(places);
});

test('reports a region with a single node if its API has failed too', () => {
  expect([...unreachablePlaces(NODES, new Set(['west']), new Set(['west'])).keys()]).toEqual(['ec2:west']);
});

test('advises a recovery for a dead region, and a network check for a partition', () => {
  const adviceFor = (answering) => placeProblem('ec2:east', NODES.slice(0, 3), new Set(answering)).commands;

  expect(adviceFor([])).toEqual([['belt', 'recover']]);
  expect(adviceFor(['b1'])).toEqual([['belt', 'network', '--check']]);
});
