/** When an upgrade of agents may interrupt their quorum. */
import { expect, test } from 'vitest';

import { isTooSmallForQuorum, planRoll } from '../../../src/planning/steps/roll.ts';

const STATES = { u: { alive: true }, d: { alive: false }, e: { alive: true, evicts: ['web'] } };

/** Each letter is a node that is up, is down, or has tasks that a promotion would evict. */
function fleetOf(managers, workers) {
  const members = (prefix, states) =>
    [...states].map((state, at) => ({ name: prefix + at, datacenter: 'a', ...STATES[state] }));
  return { managers: members('mg', managers), workers: members('node', workers), leader: 'mg0' };
}

test.each([
  ['u', '', true],
  ['u', 'u', true],
  ['u', 'ud', true],
  ['u', 'ee', true],
  ['uu', '', true],
  ['u', 'uu', false],
  ['uu', 'u', false],
  ['uuu', '', false],
  ['uud', '', false],
])('managers "%s" and workers "%s" are too few: %s', (managers, workers, expected) => {
  expect(isTooSmallForQuorum(fleetOf(managers, workers))).toBe(expected);
});

test('with a manager down, the refusal states that no task would stop', () => {
  const roll = { names: ['mg1'], act: 'upgrade', isAgentOnly: true, standIns: [], idle: [], absent: [] };
  expect(() => planRoll(fleetOf('uud', ''), roll)).toThrow(
    expect.objectContaining({ code: 'refused', next: expect.stringContaining('tasks keep running') }),
  );
});
