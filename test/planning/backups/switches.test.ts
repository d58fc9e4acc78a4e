import { expect, test } from 'vitest';

import { isOnLine, mergeHistories, REPLACED_MAX, splitHistory } from '../../../src/planning/backups/history.ts';
import { lastSwitches, planSwitch } from '../../../src/planning/backups/switches.ts';

/** `a` is a node, and `A` is a disk. */
const placeOf = (name, since = 0) => {
  const isDisk = name === name.toUpperCase();
  return { node: name, nodeId: name, machine: name, since, disk: isDisk ? name : null };
};

/**
 * Plays steps such as `found a`, `backup`, `restored b 1`, or `old 1` for a restore of backup 1 by belt 0.5. Returns the
 * history, and the numbers of the backups on its line. With `isClockStuck`, all backups have one time.
 */
function play(steps, { hasStamps = true, isClockStuck = false } = {}) {
  let history = [];
  const backups = [];
  for (const [at, step] of steps.split(', ').entries()) {
    const [how, name, number] = step.split(' ');
    const now = 1000 * (at + 1);
    const source = backups[(how === 'old' ? name : number) - 1];

    if (how === 'backup') {
      const stamp = hasStamps ? history[0]?.stamp?.id : undefined;
      backups.push({ name: 'db', node: 'a', id: `${backups.length + 1}`, savedAt: isClockStuck ? 1500 : now, stamp });
    } else if (how === 'old')
      history = mergeHistories(history, [{ name: 'db', node: null, at: now, from: source.savedAt }]);
    else {
      const place = placeOf(name.replace('+', ''), name.endsWith('+') ? now : 0);
      const added = planSwitch({ name: 'db', place, how, source, id: `s${at}`, notBefore: now }, history);
      history = mergeHistories(history, added ? [added] : []);
    }
  }

  const lineIn = (marks) => backups.filter((one) => isOnLine(one, marks)).map(({ id }) => Number(id));
  return { history, line: lineIn(history), lineIn };
}

const UNDONE = 'found a, backup, backup, restored b 1, backup';
const CASES = [
  ['a move', 'found a, backup, moved b, backup', [1, 2]],
  ['a fresh start', 'found a, backup, started b', [1]],
  ['a restore', UNDONE, [1, 3]],
  ['a restore of an abandoned backup', `${UNDONE}, restored b 2`, [1, 2]],
  ['the choice of the former copy', `${UNDONE}, chosen a`, [1, 2]],
  ['the choice of both copies in turn', `${UNDONE}, chosen a, backup, chosen b`, [1, 3]],
  ['a return to the former disk', 'found A, backup, backup, restored B 1, backup, chosen A', [1, 2]],
  ['a move back to the former node', `${UNDONE}, moved a`, [1, 3]],
  ['the choice of a node whose data had moved away', 'found a, backup, moved b, backup, chosen a', [1, 2]],
  ['a return by belt 0.5', `${UNDONE}, found a`, [1, 2]],
  ['a move by belt 0.5 to the former node', `${UNDONE}, found a+`, [1, 3]],
];

test.each(CASES)('the line after %s', (_, steps, expected) => {
  expect(play(steps).line).toEqual(expected);
  expect(play(steps, { isClockStuck: true }).line).toEqual(expected);
  expect(play(steps, { hasStamps: false }).line).toEqual(expected);
});

test.each(CASES)('belt 0.5 reads the same line after %s', (_, steps, expected) => {
  const { history, lineIn } = play(steps);
  expect(lineIn(splitHistory(history).marks)).toEqual(expected);
});

test.each([
  ['a restore by belt 0.5', 'found a, backup, backup, old 1, found a, backup', [1, 3]],
  ['the first stamp', 'backup, backup, old 1, backup, found a', [1, 3]],
  ['a return to a copy that belt 0.5 has replaced', 'backup, backup, old 1, backup, found b, chosen a', []],
])('the line after %s', (_, steps, expected) => {
  expect(play(steps).line).toEqual(expected);
});

test('a repeated switch adds nothing', () => {
  expect(play('found a, found a, moved b, moved b, chosen b').history).toHaveLength(2);
});

test('witnesses agree on the order although one has missed switches, and disagree about branches', () => {
  const moves = (count) =>
    play(['found a', ...Array.from({ length: count }, (_, at) => `moved n${at}`)].join(', ')).history;
  const lastOf = (history) => lastSwitches(mergeHistories([history.at(-1)], [history[0]]));
  expect(lastOf(moves(REPLACED_MAX))).toHaveLength(1);
  expect(lastOf(moves(REPLACED_MAX + 1))).toHaveLength(2);

  const branches = mergeHistories(play('found a, moved b').history, play('found a, backup, moved c').history);
  expect(lastSwitches(branches).map(({ stamp }) => stamp.place.node)).toEqual(['c', 'b']);

  const choice = planSwitch({ name: 'db', place: placeOf('c'), how: 'chosen', id: 'last', notBefore: 0 }, branches);
  expect(lastSwitches(mergeHistories(branches, [choice]))).toEqual([choice]);
});

test('a volume keeps its recent switches, and the marks of its earlier restores', () => {
  const { history, line } = play([UNDONE, ...Array.from({ length: 80 }, (_, at) => `moved n${at}`)].join(', '));
  expect(history).toHaveLength(51);
  expect(line).toEqual([1, 3]);
});
