import { expect, test } from 'vitest';

import type { ManagerAddress } from '../../../src/swarm-agent/protocol/shapes.ts';
import { LeaderSearch } from '../../../src/swarm-agent/session/search.ts';

const manager = (id: string): ManagerAddress => ({ id, name: id, address: `${id}:2378` }) as ManagerAddress;
const [a, b, c] = [manager('a'), manager('b'), manager('c')];
const search = (leader: ManagerAddress | null = null): LeaderSearch =>
  new LeaderSearch(
    () => [a, b, c],
    () => 0,
    leader,
  );
const round = (found: LeaderSearch): string => [1, 2, 3].map(() => found.next().id).join('');

test('tries all managers in each round, starting with the one from the join', () => {
  const found = search(b);
  expect([round(found), found.isRoundOver, found.rounds]).toEqual(['bac', true, 1]);
  expect([round(found), found.rounds]).toEqual(['abc', 2]);
});

test('follows a redirect to the leader, once per round', () => {
  const found = search();
  found.next();
  found.follow(c);
  expect(found.next().id).toBe('c');
  found.follow(a);
  expect(found.next().id).toBe('b');
});

test('the manager whose session broke is tried last, unless it is preferred', () => {
  const found = search();
  found.next();
  found.found();
  found.broke(a);
  expect([round(found), found.rounds]).toEqual(['bca', 1]);
  found.prefer(a);
  expect(round(found)).toBe('abc');
});

test('a failed session attempt does not reset the backoff', () => {
  const found = search();
  round(found);
  round(found);
  const { rounds } = found;
  found.found();
  found.resume(rounds);
  expect(found.rounds).toBe(2);
});

test('throws if no manager is known', () => {
  expect(() =>
    new LeaderSearch(
      () => [],
      () => 0,
      null,
    ).next(),
  ).toThrow('No manager is known');
});
