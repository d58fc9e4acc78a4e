/** Compresses names to the shortest range. */
import { describe, expect, test } from 'vitest';
import { compressNames } from '../../src/range/compress.ts';

describe('compressNames', () => {
  test.each([
    [['node1', 'node2', 'node3'], 'node[1:3]'],
    [['node3', 'node1', 'node2', 'mg0'], 'node[1:3],mg0'],
    [['node1', 'node3'], 'node[1,3]'],
    [['node08', 'node09', 'node10'], 'node[08:10]'],
    [['node99', 'node098', 'node099', 'node100'], 'node99,node[098:100]'],
    [['a', 'b'], 'a,b'],
    [['node7'], 'node7'],
    [[], ''],
  ])('%j → %s', (names, text) => {
    expect(compressNames(names)).toBe(text);
  });
});
