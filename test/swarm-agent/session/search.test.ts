import { expect, test } from 'vitest';

import type { ManagerAddress } from '../../../src/schemas/shapes.ts';
import { LeaderSearch } from '../../../src/swarm-agent/session/search.ts';

const manager = (id: string): ManagerAddress => ({ id, name: id, address: `${id}:2378` }) as ManagerAddress;
const [a, b, c] = [manager('a'), manager('b'), manager('c')];
const search = (leader: ManagerAddress | null = null): LeaderSearch =>
  new LeaderSearch(
    () => [a, b, c],
    () => 0,
    leader,
  );
const round = (leaderSearch: LeaderSearch): string => [1, 2, 3].map(() => leaderSearch.next().id).join('');

test('tries all managers in each round, starting with the one from the join', () => {
  const leaderSearch = search(b);
  expect([round(leaderSearch), leaderSearch.isRoundOver, leaderSearch.rounds]).toEqual(['bac', true, 1]);
  expect([round(leaderSearch), leaderSearch.rounds]).toEqual(['abc', 2]);
});

test('follows a redirect to the leader, once per round', () => {
  const leaderSearch = search();
  leaderSearch.next();
  leaderSearch.follow(c);
  expect(leaderSearch.next().id).toBe('c');
  leaderSearch.follow(a);
  expect(leaderSearch.next().id).toBe('b');
});

test('the manager whose session broke is tried last, unless it is preferred', () => {
  const leaderSearch = search();
  leaderSearch.next();
  leaderSearch.onConnected();
  leaderSearch.onSessionLost(a);
  expect([round(leaderSearch), leaderSearch.rounds]).toEqual(['bca', 1]);
  leaderSearch.prefer(a);
  expect(round(leaderSearch)).toBe('abc');
});

test('a failed session attempt does not reset the backoff', () => {
  const leaderSearch = search();
  round(leaderSearch);
  round(leaderSearch);
  const { rounds } = leaderSearch;
  leaderSearch.onConnected();
  leaderSearch.resume(rounds);
  expect(leaderSearch.rounds).toBe(2);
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
