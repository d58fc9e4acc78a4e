import { expect, test } from 'vitest';

import { likelyRanges, requireSize } from '../../../src/operations/orders/suggest-ranges.ts';

test.each([
  ['node1-5', 'node[1:5]'],
  ['node1-node5', 'node[1:5]'],
  ['node5-1', null],
  ['web-1', null],
  ['db1-mg5', null],
  ['node1', null],
])('%s may mean %s', (name, range) => {
  expect(likelyRanges([name]).map((one) => one.range)).toEqual(range === null ? [] : [range]);
});

test.each([
  ['512', ['node9'], 'belt create 512mb node9'],
  ['3', ['node'], "belt create 512mb 'node[1:3]'"],
  ['3', ['node1'], 'belt create 3gb node1'],
  ['1gb', ['512mb', 'node7'], 'belt create 1gb node7'],
])('the size %s for %j: %s', (size, ranges, next) => {
  expect(() => requireSize(size, ranges)).toThrow(expect.objectContaining({ code: 'usage', next }));
});

test('keeps the other arguments in the suggested command', () => {
  const args = ['create', '3', 'node1', '--region', 'nyc3', '--dry-run'];
  const next = 'belt create 3gb node1 --region nyc3 --dry-run';
  expect(() => requireSize('3', ['node1'], args)).toThrow(expect.objectContaining({ next }));
});

test('accepts sizes with a unit and cloud instance types', () => {
  for (const size of ['512mb', 's-1vcpu-1gb', 't3.micro']) expect(() => requireSize(size, ['node1'])).not.toThrow();
});
