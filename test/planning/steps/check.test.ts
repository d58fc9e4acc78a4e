/** The plan checker finds every kind of planner error and accepts valid plans. */
import { describe, expect, test } from 'vitest';
import { checkSteps, type ManagersBefore } from '../../../src/planning/steps/check.ts';
import { type Act, type ManagerChange, StepList } from '../../../src/planning/steps/step.ts';

const FIVE: ManagersBefore = {
  managers: ['m1', 'm2', 'm3', 'm4', 'm5'],
  reachable: ['m1', 'm2', 'm3', 'm4'],
  leader: 'm1',
};
type StepSpec = readonly [action: Act, on: readonly string[], change?: ManagerChange];

function planOf(before: ManagersBefore, specs: readonly StepSpec[]) {
  const list = new StepList(before.managers, before.reachable);
  for (const [action, on, change] of specs) list.add(action, on, 'for a reason', change);
  return list.steps;
}

describe('the checker', () => {
  test.each<[string, readonly StepSpec[], string | null]>([
    ['workers may leave together', [['leave', ['w1', 'w2']]], null],
    [
      'an upgrade with the leader last',
      [
        ['upgrade', ['m2']],
        ['upgrade', ['m1']],
      ],
      null,
    ],
    [
      'the leader first',
      [
        ['upgrade', ['m1']],
        ['upgrade', ['m2']],
      ],
      'takes down the leader before other managers',
    ],
    ['two managers at once', [['leave', ['m2', 'm3'], { loses: ['m2', 'm3'] }]], 'takes down 2 managers at once'],
    ['a dead manager together with a healthy one', [['leave', ['m2', 'm5'], { loses: ['m2', 'm5'] }]], null],
    [
      'a manager that quorum requires',
      [
        ['stop', ['m2'], { makesUnreachable: ['m2'] }],
        ['stop', ['m3'], { makesUnreachable: ['m3'] }],
      ],
      'leaves 2 of 5 managers reachable',
    ],
    [
      'a call on a swarm without a quorum',
      [
        ['stop', ['m2'], { makesUnreachable: ['m2'] }],
        ['stop', ['m3'], { makesUnreachable: ['m3'] }],
        ['join', ['w1'], { as: 'worker' }],
      ],
      'requires a quorum, but only 2 of 5',
    ],
    [
      'wrong arithmetic',
      [
        ['demote', ['m2']],
        ['drain', ['w1']],
      ],
      'expected 4/5, 3 needed, but found 3/4, 3 needed',
    ],
    [
      'a rebuild resets the quorum',
      [
        ['rebuild', ['m1'], { restarts: ['m1'] }],
        ['rejoin', ['m2'], { as: 'manager', gains: ['m2'] }],
      ],
      null,
    ],
  ])('%s', (_name, specs, problem) => {
    const problems = checkSteps(FIVE, planOf(FIVE, specs));
    if (problem === null) expect(problems).toEqual([]);
    else expect(problems.join('\n')).toContain(problem);
  });
});
