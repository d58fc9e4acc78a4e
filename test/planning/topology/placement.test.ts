/** Assigns managers to datacenters. */
import * as fc from '../../property.ts';
import { describe, expect, test } from 'vitest';
import { parseTopology } from '../../../src/planning/topology/parse.ts';
import { assignManagers, dealOut } from '../../../src/planning/topology/placement.ts';
import { caught } from '../../thrown.ts';

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

const machinesIn = (datacenters: readonly string[]) =>
  datacenters.map((datacenter, index) => ({ name: `m${index}`, datacenter }));
const assigned = (existing: string, spec: string): string =>
  assignManagers(parseTopology(spec), machinesIn(existing.split(' ')))
    .map((part) => `${part.datacenter}:${part.machines.map(({ name }) => name).join(',')}`)
    .join(' ');

describe('assignManagers', () => {
  test.each([
    ['a a b b c', '5/3', 'a:m0,m1 b:m2,m3 c:m4'],
    ['a b c a b', '5/3', 'a:m0,m3 b:m1,m4 c:m2'],
    ['a b b c c', '5/3', 'b:m1,m2 c:m3,m4 a:m0'],
    ['c a a b b', '5/3', 'a:m1,m2 b:m3,m4 c:m0'],
    ['a a b', '1+2', 'b:m2 a:m0,m1'],
    ['a b c d b b', '6/4', 'b:m1,m4,m5 a:m0 c:m2 d:m3'],
    ['a a a b b c c', '3/3', 'a:m0 b:m3 c:m5'],
    ['a a a', '3/1', 'a:m0,m1,m2'],
  ])('%s for %s: %s', (existing, spec, expected) => {
    expect(assigned(existing, spec)).toBe(expected);
  });

  test.each([
    [
      'a a a b b',
      '5/3',
      'Topology 5/3 requires 2+2+1 machines in 3 datacenters, but found 3 in a, 2 in b',
      'Add machines where they are missing, or use topology 5/2.',
    ],
    [
      'a a a b c',
      '5/3',
      'Topology 5/3 requires 2+2+1 machines in 3 datacenters, but found 3 in a, 1 in b, 1 in c',
      'Add machines where they are missing, or use topology 3+1+1.',
    ],
    [
      'a b',
      '3/3',
      'Topology 3/3 requires 1+1+1 machines in 3 datacenters, but found 1 in a, 1 in b',
      'Create 1 machine in another datacenter. Select each datacenter with belt create --region.',
    ],
    [
      'a a b b c',
      '6/4',
      'Topology 6/4 requires 3+1+1+1 machines in 4 datacenters, but found 2 in a, 2 in b, 1 in c',
      'Create 1 machine in a and 1 machine in another datacenter. Select each datacenter with belt create --region.',
    ],
  ])('%s does not fit %s', (existing, spec, message, next) => {
    const error = caught(() => assigned(existing, spec));
    expect([error.code, error.message, error.next]).toEqual(['does_not_fit', message, next]);
  });

  test('matches an exhaustive search, uses each machine once, and suggests only topologies that fit', async () => {
    const permutations = (items: readonly string[]): string[][] =>
      items.length === 0
        ? [[]]
        : items.flatMap((item, index) => permutations(items.toSpliced(index, 1)).map((rest) => [item, ...rest]));
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1, maxLength: 4 }),
        fc.array(fc.constantFrom('a', 'b', 'c', 'd', 'e'), { minLength: 1, maxLength: 10 }),
        (layout, existing) => {
          const topology = { managers: sum(layout), layout };
          const count = (datacenter: string | undefined): number => existing.filter((one) => one === datacenter).length;
          const possible = permutations([...new Set(existing)]).some((order) =>
            layout.every((needed, index) => count(order[index]) >= needed),
          );
          if (!possible) {
            const error = caught(() => assignManagers(topology, machinesIn(existing)));
            expect(error.code).toBe('does_not_fit');
            const offered = /use topology (.*)\.$/.exec(error.next ?? '')?.[1];
            if (offered !== undefined)
              expect(
                sum(assignManagers(parseTopology(offered), machinesIn(existing)).map((part) => part.machines.length)),
              ).toBe(sum(layout));
            else expect(existing.length).toBeLessThan(sum(layout));
            return;
          }
          const parts = assignManagers(topology, machinesIn(existing));
          expect(parts.map((part) => part.machines.length)).toEqual(layout);
          expect(new Set(parts.map((part) => part.datacenter)).size).toBe(layout.length);
          expect(new Set(parts.flatMap((part) => part.machines.map(({ name }) => name))).size).toBe(topology.managers);
          expect(parts.every((part) => part.machines.every(({ datacenter }) => datacenter === part.datacenter))).toBe(
            true,
          );
        },
      ),
    );
  });
});

describe('dealOut', () => {
  test('assigns round-robin and skips full datacenters', () => {
    expect(dealOut(5, ['a', 'b', 'c']).join('')).toBe('abcab');
    expect(dealOut(6, ['a', 'b', 'c', 'd'], parseTopology('6/4')).join('')).toBe('abcdaa');
    expect(caught(() => dealOut(5, ['a', 'b', 'c', 'd'], parseTopology('6/4'))).message).toBe(
      'Topology 6/4 requires 6 machines, but the range has 5',
    );
  });
});
