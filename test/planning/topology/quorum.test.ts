/** Which manager failures and removals preserve quorum. */
import { describe, expect, test } from 'vitest';
import { judgeLoss, lossOrder, quorumOf, toleranceOf, type LossAct } from '../../../src/planning/topology/quorum.ts';

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/** Computes fault tolerance by brute force. A set of lost managers is a bit mask. */
function bruteForceTolerance(layout: readonly number[]) {
  const datacenterOf = layout.flatMap((count, datacenter) => Array<number>(count).fill(datacenter));
  const bitsOf = (lost: number): number => lost.toString(2).replaceAll('0', '').length;
  const survives = (lost: number): boolean => (datacenterOf.length - bitsOf(lost)) * 2 > datacenterOf.length;
  const losses = Array.from({ length: 1 << datacenterOf.length }, (_, lost) => lost);
  let nodes = 0;
  while (nodes < datacenterOf.length && losses.filter((lost) => bitsOf(lost) === nodes + 1).every(survives)) nodes += 1;
  const without = (...gone: number[]): number =>
    sum(datacenterOf.map((datacenter, manager) => (gone.includes(datacenter) ? 1 << manager : 0)));
  const all = layout.map((_, index) => index);
  return {
    nodes,
    datacenters: all.filter((d) => survives(without(d))),
    datacenterPairs: all.flatMap((a) => all.filter((b) => b > a && survives(without(a, b))).map((b) => [a, b])),
  };
}

function layoutsOf(managers: number, datacenters: number): number[][] {
  if (datacenters === 1) return [[managers]];
  return Array.from({ length: managers - datacenters + 1 }, (_, n) => n + 1).flatMap((first) =>
    layoutsOf(managers - first, datacenters - 1).map((rest) => [first, ...rest]),
  );
}

describe('toleranceOf', () => {
  const sizes = Array.from({ length: 9 }, (_, m) => m + 1).flatMap((m) =>
    Array.from({ length: Math.min(5, m) }, (_, d) => [m, d + 1] as const),
  );
  test.each(sizes)(
    '%i managers in %i datacenters: every layout matches an exhaustive search',
    (managers, datacenters) => {
      for (const layout of layoutsOf(managers, datacenters)) {
        const actual = toleranceOf(layout.map((count, index) => ({ datacenter: `dc${index}`, managers: count })));
        const expected = bruteForceTolerance(layout);
        const named = (d: number): string => `dc${d}`;
        expect(actual, layout.join('+')).toEqual({
          nodes: expected.nodes,
          datacenters: expected.datacenters.map(named),
          datacenterPairs: expected.datacenterPairs.map((pair) => pair.map(named)),
        });
      }
    },
  );

  test.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
    [6, 4],
    [7, 4],
  ])('the quorum of %i managers is %i', (managers, quorum) => {
    expect(quorumOf(managers)).toBe(quorum);
  });
});

describe('judgeLoss', () => {
  const names = (count: number): string[] => Array.from({ length: count }, (_, index) => `mg${index}`);
  /** The first `alive` of `all` managers are reachable. */
  const judge = (act: LossAct, all: number, alive: number, losing: string): string => {
    const verdict = judgeLoss({ act, voters: names(all), reachable: names(alive), losing: losing.split(' ') });
    return verdict.allowed ? 'allowed' : verdict.reason;
  };

  test.each<[LossAct, number, number, string, string]>([
    ['stop', 5, 5, 'mg0', 'allowed'],
    ['stop', 5, 5, 'mg0 mg1', 'allowed'],
    ['stop', 5, 5, 'mg0 mg1 mg2', 'Stopping mg0, mg1, mg2 would lose quorum: 2 of 5 managers reachable, 3 needed'],
    ['kill', 5, 3, 'mg1', 'Killing mg1 would lose quorum: 2 of 5 managers reachable, 3 needed'],
    ['kill', 5, 3, 'mg4', 'allowed'],
    ['kill', 5, 2, 'mg0', 'Killing mg0 would lose quorum: 1 of 5 managers reachable, 3 needed'],
    ['stop', 5, 3, 'node1 node2', 'allowed'],
    ['stop', 1, 1, 'mg0', 'Stopping mg0 would lose quorum: 0 of 1 managers reachable, 1 needed'],
    ['destroy', 5, 3, 'mg4', 'allowed'],
    [
      'destroy',
      5,
      2,
      'mg4',
      'No quorum: 2 of 5 managers reachable, 3 needed. Destroying mg4 would make the loss permanent.',
    ],
    ['destroy', 3, 3, 'mg0 mg1', 'Destroying mg0, mg1 would lose quorum: 1 of 3 managers reachable, 2 needed'],
    ['leave', 5, 5, 'mg1', 'allowed'],
    ['leave', 5, 3, 'mg1', 'Removing mg1 would lose quorum: 2 of 4 managers reachable, 3 needed'],
    ['leave', 5, 3, 'mg4', 'allowed'],
    ['leave', 5, 3, 'mg3 mg4 mg1', 'allowed'],
    ['leave', 5, 2, 'mg4', 'No quorum: 2 of 5 managers reachable, 3 needed'],
    ['demote', 2, 2, 'mg0', 'allowed'],
    ['demote', 2, 1, 'mg1', 'No quorum: 1 of 2 managers reachable, 2 needed'],
    ['demote', 1, 1, 'mg0', 'Demoting mg0 would leave no managers'],
    [
      'demote',
      7,
      4,
      'mg0 mg1 mg2 mg3 mg4',
      'Demoting mg0, mg1, mg2 and 2 more would lose quorum: 0 of 2 managers reachable, 2 needed',
    ],
  ])('%s with %i managers, %i reachable, losing %s: %s', (act, all, alive, losing, expected) => {
    expect(judge(act, all, alive, losing)).toBe(expected);
  });

  test('allows a removal exactly when some order of single removals keeps a majority after each (exhaustive)', () => {
    const orders = (items: readonly string[]): string[][] =>
      items.length === 0
        ? [[]]
        : items.flatMap((item, index) => orders(items.toSpliced(index, 1)).map((rest) => [item, ...rest]));
    const keepsQuorum = (order: readonly string[], voters: readonly string[], alive: readonly string[]): boolean => {
      const members = new Set(voters);
      const majority = (): boolean => alive.filter((name) => members.has(name)).length * 2 > members.size;
      return majority() && order.every((name) => members.delete(name) && majority());
    };
    for (let all = 1; all <= 6; all += 1) {
      for (let lost = 1; lost < 1 << all; lost += 1) {
        const losing = names(all).filter((_, index) => (lost & (1 << index)) !== 0);
        if (losing.length > 4) continue;
        for (let alive = 0; alive <= all; alive += 1) {
          const possible = orders(losing).some((order) => keepsQuorum(order, names(all), names(alive)));
          expect(
            judge('leave', all, alive, losing.join(' ')) === 'allowed',
            `${all} managers, ${alive} alive, losing ${losing.join(' ')}`,
          ).toBe(possible);
          // The planned removal order must also keep quorum.
          if (possible)
            expect(
              keepsQuorum(lossOrder({ voters: names(all), reachable: names(alive), losing }), names(all), names(alive)),
            ).toBe(true);
        }
      }
    }
  });
});
