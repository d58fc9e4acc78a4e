/** Which lost machines the arguments of `belt rm` name. */
import { expect, test } from 'vitest';

import { formatCommand } from '../../../src/hint.ts';
import { deferredProblems } from '../../../src/operations/deferred/problems.ts';
import { selectLost } from '../../../src/operations/deferred/select-lost.ts';
import { newLostMachine, uniqueLostName } from '../../../src/planning/machines/deferred.ts';

const lost = (name, id, state = 'off') => {
  const machine = { name, driver: 'ec2', id, datacenter: `ec2:${id}`, createdAt: '2027-01-01T00:00:00Z', tags: {} };
  return { ...newLostMachine(machine, undefined, 0), state };
};
const idsOf = (names, entries, recorded = {}) =>
  [...selectLost(names, entries, recorded).values()].map(({ machine }) => machine.id);

const FIRST = lost('node1', 'i-a');
const SECOND = lost('node1', 'i-b', 'lost');
const MANAGER = lost('mg0', 'i-c');

test('refuses a name that two lost machines have, with their IDs', () => {
  expect(() => idsOf(['node1-lost'], [FIRST, SECOND])).toThrow(/i-a.*i-b/);
});

test('status prints a command that removes only the machine that it describes', () => {
  const { commands } = deferredProblems([FIRST, SECOND]).find(({ id }) => id === 'deferred/disks');
  const [, , name] = formatCommand(commands[0]).split(' ');
  expect(idsOf([name], [FIRST, SECOND])).toEqual(['i-a']);
  // A rerun must not reach the other machine.
  expect(idsOf([name], [{ ...FIRST, state: 'removed' }, SECOND])).toEqual([]);
});

test('accepts the short and the unique name of an only machine', () => {
  expect(idsOf(['node1-lost', uniqueLostName(MANAGER)], [FIRST, MANAGER])).toEqual(['i-a', 'i-c']);
});

test.each([['node1-lost mg0-lots'], ['mg0-lots'], ['mg9-lost'], ['node1-lost web'], ['node2 mg0-lsot']])(
  'refuses the unknown name in %s',
  (names) => {
    expect(() => idsOf(names.split(' '), [FIRST, MANAGER], { node2: {} })).toThrow(
      expect.objectContaining({ code: 'unknown_machine', message: expect.stringContaining('mg0-lost (ec2:i-c') }),
    );
  },
);

test('leaves the rerun of an ordinary removal alone', () => {
  expect(idsOf(['node1', 'node2'], [lost('node1', 'i-a', 'removing')])).toEqual([]);
});
