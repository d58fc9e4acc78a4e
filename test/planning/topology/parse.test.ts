/** Topology notation. */
import * as fc from '../../property.ts';
import { describe, expect, test } from 'vitest';
import { formatTopology, parseTopology } from '../../../src/planning/topology/parse.ts';
import { caught } from '../../thrown.ts';

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

describe('parseTopology', () => {
  test.each([
    ['1/1', '1'],
    ['3/1', '3'],
    ['3/3', '1+1+1'],
    ['5/3', '2+2+1'],
    ['5(3)', '2+2+1'],
    ['5/4', '2+1+1+1'],
    ['7/3', '3+2+2'],
    ['9/3', '3+3+3'],
    ['6/3', '2+2+2'],
    ['6/4', '3+1+1+1'],
    ['6(4)', '3+1+1+1'],
    ['2+2+1', '2+2+1'],
    ['2+2+1+1', '2+2+1+1'],
    ['1+3', '1+3'],
    ['5/2', '3+2'],
    [' 5/5 ', '1+1+1+1+1'],
  ])('%s is %s', (spec, layout) => {
    expect(parseTopology(spec).layout.join('+')).toBe(layout);
    expect(parseTopology(spec).managers).toBe(sum(layout.split('+').map(Number)));
  });

  test.each([
    ['', 'unrecognized format'],
    ['five', 'unrecognized format'],
    ['5/', 'unrecognized format'],
    ['/3', 'unrecognized format'],
    ['5(3', 'unrecognized format'],
    ['5/3)', 'unrecognized format'],
    ['5(3)x', 'unrecognized format'],
    ['-5/3', 'unrecognized format'],
    ['5.0/3', 'unrecognized format'],
    ['2++1', 'unrecognized format'],
    ['5', 'the number of datacenters is missing'],
    ['2/3', '2 managers cannot span 3 datacenters'],
    ['1/3', '1 manager cannot span 3 datacenters'],
    ['0/0', 'at least one manager is required'],
    ['0/3', 'at least one manager is required'],
    ['3/0', 'at least one datacenter is required'],
    ['2+0+1', 'every datacenter requires at least one manager'],
    ['100/3', 'more than 99 managers'],
    ['50+50', 'more than 99 managers'],
    ['1/9999999', 'unrecognized format'],
  ])('refuses %j: %s', (spec, problem) => {
    const error = caught(() => parseTopology(spec));
    expect([error.code, error.message]).toEqual(['topology', `Invalid topology '${spec}': ${problem}`]);
    expect(error.next).toBeTruthy();
  });

  test('formatting and parsing round-trips', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 2, maxLength: 8 }), (layout) => {
        expect(parseTopology(formatTopology({ managers: sum(layout), layout }))).toEqual({
          managers: sum(layout),
          layout,
        });
      }),
    );
  });
});
