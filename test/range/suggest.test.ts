/** Suggestions for malformed ranges. */
import { expect, test } from 'vitest';

import { suggestedRanges } from '../../src/range/suggest.ts';

test.each([
  ['node[1-3]', 'node[1:3]'],
  ['node[1..3]', 'node[1:3]'],
  ['node{1..3}', 'node[1:3]'],
  ['node(1:3)', 'node[1:3]'],
  ['node[1:3', 'node[1:3]'],
  ['node1:3]', 'node[1:3]'],
  ['node[1:3]]', 'node[1:3]'],
  ['node[3:1]', 'node[1:3]'],
  ['node[01-10]', 'node[01:10]'],
  ['node[1, 3]', 'node[1,3]'],
  ['node[1 3]', 'node[1,3]'],
  ['node[1;3]', 'node[1,3]'],
  ['node[1 to 3]', 'node[1:3]'],
  ['node1:3', 'node[1:3]'],
  ['node1..node3', 'node[1:3]'],
  ['mg0,node1..3', 'mg0,node[1:3]'],
  ['node[1–3]', 'node[1:3]'],
  ['Node1', 'node1'],
  ['ＮＯＤＥ1', 'node1'],
  ['“node1”', 'node1'],
  ['node1\u200b', 'node1'],
  ['node1;', 'node1'],
  ['node1,,node2,', 'node1,node2'],
  ['root@node1', 'node1'],
  ['ssh://root@node1:22', 'node1'],
  ['default/node1', 'node1'],
  ['node_1', 'node-1'],
  ['node1-', 'node1'],
])('%s → %s', (input, suggestion) => {
  expect(suggestedRanges(input)[0]).toBe(suggestion);
});

test('suggests names without separators, and the first label of a host name', () => {
  expect(suggestedRanges('node_1')).toEqual(['node-1', 'node1']);
  expect(suggestedRanges('node1.example.com')).toEqual(['node1-example-com', 'node1examplecom', 'node1']);
});

test.each(['10.0.0.1', '***', '', '[', 'node[1:', 'node[a:c]', 'node[1:99999]', '@'])('%j yields no range', (input) => {
  expect(suggestedRanges(input)).toEqual([]);
});
