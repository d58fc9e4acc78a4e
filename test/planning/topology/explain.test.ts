/** Explains a topology and the failures that it tolerates. */
import { describe, expect, test } from 'vitest';
import { describePlacement, explainPlacement, explainTopology } from '../../../src/planning/topology/explain.ts';
import { parseTopology } from '../../../src/planning/topology/parse.ts';
import { caught } from '../../thrown.ts';

describe('explainTopology', () => {
  test('5/3 has no warnings', () => {
    expect(explainTopology(parseTopology('5/3'), ['a', 'b', 'c'])).toEqual({
      managers: 5,
      datacenters: ['a', 'b', 'c'],
      quorum: 3,
      placement: [
        { datacenter: 'a', managers: 2 },
        { datacenter: 'b', managers: 2 },
        { datacenter: 'c', managers: 1 },
      ],
      tolerates: { nodes: 2, datacenters: ['a', 'b', 'c'], datacenterPairs: [] },
      warnings: [],
    });
    expect(explainTopology(parseTopology('5/4')).tolerates.datacenterPairs).toEqual([
      ['dc2', 'dc3'],
      ['dc2', 'dc4'],
      ['dc3', 'dc4'],
    ]);
  });

  const even = (managers: number, survived: number, quorum: number): string =>
    expect.stringMatching(
      `^${managers} managers tolerate ${survived} .* as ${managers - 1}, .* ${quorum} instead of ${quorum - 1}`,
    );
  test.each([
    ['6/4', [even(6, 2, 4), 'Losing dc1 loses quorum: it has 3 of 6 managers, which leaves 3 of the 4 required']],
    ['4/4', [even(4, 1, 3)]],
    ['4/3', [even(4, 1, 3), 'Losing dc1 loses quorum: it has 2 of 4 managers, which leaves 2 of the 3 required']],
    ['5+1+1', ['Losing dc1 loses quorum: it has 5 of 7 managers, which leaves 2 of the 4 required']],
    ['5/2', [expect.stringContaining('only two datacenters: losing dc1 (3 of 5 managers) loses quorum')]],
    ['1+2', [expect.stringContaining('only two datacenters: losing dc2 (2 of 3 managers) loses quorum')]],
    ['6/2', [even(6, 2, 4), expect.stringContaining('losing either dc1 or dc2 loses quorum')]],
    [
      '2/1',
      [
        expect.stringContaining('Two managers are less reliable than one'),
        expect.stringContaining('All managers are in dc1'),
      ],
    ],
    ['3/1', [expect.stringContaining('All managers are in dc1')]],
    ['1/1', [expect.stringContaining('no fault tolerance')]],
    ['9/3', ['More than 7 managers slow the swarm down: 5 of 9 must agree on every change']],
  ])('%s warns', (spec, warnings) => {
    expect(explainTopology(parseTopology(spec)).warnings).toEqual(warnings);
  });

  test('a third datacenter with one manager fixes an even split, as the warning suggests', () => {
    for (const half of [1, 2, 3, 4])
      expect(explainTopology({ managers: 2 * half + 1, layout: [half, half, 1] }).tolerates.datacenters).toEqual([
        'dc1',
        'dc2',
        'dc3',
      ]);
  });

  test('leaves out datacenters without a manager', () => {
    const placement = [
      { datacenter: 'a', managers: 0 },
      { datacenter: 'b', managers: 3 },
    ];
    expect(explainPlacement(placement).datacenters).toEqual(['b']);
    expect(describePlacement(placement)).toBe('3/1');
    expect(explainPlacement([]).warnings).toEqual(['The swarm has no managers']);
  });

  test.each([
    [['a', 'b'], 'Topology 5/3 requires 3 datacenters, but got 2'],
    [['a', 'b', 'c', 'd'], 'Topology 5/3 requires 3 datacenters, but got 4'],
    [['a', 'b', 'a'], 'Datacenter a is listed twice'],
  ])('refuses datacenters %j', (datacenters, message) => {
    const error = caught(() => explainTopology(parseTopology('5/3'), datacenters));
    expect([error.code, error.message]).toEqual(['topology', message]);
  });
});
