import { expect, test } from 'vitest';

import { NO_RECOVERIES, undoesMove, withMoves } from '../../src/planning/recovery/undone.ts';

const on = (places) => places.split(',').map((place) => `ec2:${place}`);

test.each([
  ['brings back the origin', 'a', 'd,b', 'a,b', true],
  ['adds the origin to the target', 'a', 'd,b', 'a,d,b', true],
  ['drops the target, while a zone of its region was lost', 'a/1', 'a,d', 'a', true],
  ['is the updated one', 'a', 'd,b', 'd,b', false],
  ['moves on', 'a', 'd,b', 'e,b', false],
  ['was never updated for a manual replacement', 'a', 'a,b', 'a,b', false],
])('a file that %s', (_name, from, applied, declared, isUndone) => {
  const places = { applied: on(applied), declared: on(declared) };
  expect(undoesMove({ from: `ec2:${from}`, to: 'ec2:d' }, [places])).toBe(isUndone);
});

test('a group that returns undoes a move, although another group has both regions', () => {
  const managers = { applied: on('a,d'), declared: on('a,d') };
  const move = { from: 'ec2:a', to: 'ec2:d' };
  expect(undoesMove(move, [managers, { applied: on('d'), declared: on('a') }])).toBe(true);
  expect(undoesMove(move, [managers, { applied: [], declared: on('a') }])).toBe(false);
});

test('a relocation into a region ends the earlier move out of it', () => {
  const there = { from: 'ec2:a', to: 'ec2:d' };
  const back = { from: 'ec2:d', to: 'ec2:a' };
  expect(withMoves(withMoves(NO_RECOVERIES, [there, there]), [back]).moves).toEqual([back]);
});
