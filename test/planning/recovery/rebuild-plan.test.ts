/** Which manager a rebuild starts from, and which nodes rejoin. */
import { describe, expect, test } from 'vitest';

import { BeltError, MANAGER_OF_OTHER_CA } from '../../../src/errors.ts';
import { planRebuild, rebuildWitnesses } from '../../../src/planning/recovery/rebuild-plan.ts';
import { judgeSurvey, type Answer } from '../../../src/planning/swarm/survey.ts';
import { answer, id, members, NAMES, unreachable, view } from '../../swarm/client/manager-answers.ts';
import { thrownText } from '../../thrown.ts';
import { judgeWitnesses } from '../../../src/planning/recovery/witnesses.ts';

describe('rebuild', () => {
  const lost = [
    unreachable('mg0'),
    unreachable('mg1'),
    unreachable('mg2'),
    answer('mg3', view({ commitIndex: 11 })),
    answer('mg4', view({ commitIndex: 12, lastIndex: 13 })),
    answer('node1', null, { session: { manager: id('mg0'), sinceMs: 1 } }),
  ];
  const plan = (answers: readonly Answer[], overrides: Partial<Parameters<typeof planRebuild>[0]> = {}) =>
    planRebuild({
      answers,
      survey: judgeSurvey(answers, []),
      machines: new Set(['mg3', 'mg4', 'node1']),
      known: new Set(),
      epoch: 0,
      from: null,
      force: false,
      replacements: [],
      ...overrides,
    });

  test('starts from the most up-to-date manager, and rejoins all other nodes', () => {
    const result = plan(lost);
    expect({
      survivor: result.survivor.machine,
      reform: result.reform,
      rejoin: result.rejoin,
      gone: result.gone,
    }).toEqual({
      survivor: 'mg4',
      reform: true,
      rejoin: ['mg3', 'node1'],
      gone: ['mg0', 'mg1', 'mg2'],
    });
  });
  test('lists unreachable managers that may return unaware of the rebuild', () => {
    expect(plan(lost, { machines: new Set([...NAMES, 'node1']) })).toMatchObject({
      gone: [],
      absent: ['mg0', 'mg1', 'mg2'],
    });
  });
  test('refuses while an unknown manager runs with another CA, but not for a voter that missed a rotation', () => {
    const wrong = new BeltError('certificate', 'Unknown CA', { reason: MANAGER_OF_OTHER_CA });
    const judge = (answers) => {
      const heard = rebuildWitnesses(plan(answers), { answers, survey: judgeSurvey(answers, []), from: null });
      return judgeWitnesses({ ...heard, fleet: null, backupAgeMs: null }, { ...heard, spares: [] });
    };
    expect(() => judge([...lost, { ...unreachable('new0'), wrong }])).toThrow(
      'new0 answered as a manager with another CA',
    );
    expect(judge([{ ...unreachable('mg0'), wrong }, ...lost.slice(1, 5)]).isVerified).toBe(false);
  });
  test('starts from the specified manager', () => {
    expect(plan(lost, { from: 'mg3' }).survivor.machine).toBe('mg3');
  });
  test('a rerun finds a leader and rejoins only the missing nodes', () => {
    const leaderView = view({ epoch: 1, state: 'leader', members: members(['mg4']) });
    const result = plan([
      answer('mg4', leaderView),
      answer('mg3', view({ epoch: 0 })),
      answer('node1', null, { session: { manager: id('mg4'), sinceMs: 1 } }),
      answer('node2', null),
      answer('spare', null, { role: 'machine' }),
    ]);
    expect({ survivor: result.survivor.machine, reform: result.reform, rejoin: result.rejoin }).toEqual({
      survivor: 'mg4',
      reform: false,
      rejoin: ['mg3', 'node2'],
    });
  });
  test('chooses an epoch above all that nodes have seen, because unreachable managers may use those', () => {
    expect(plan(lost).epoch).toBe(1);
    expect(
      plan([...lost.slice(0, 4), answer('mg4', view(), { epoch: 1 }), answer('node1', null, { epoch: 3 })]).epoch,
    ).toBe(4);
    expect(plan([...lost.slice(0, 5), answer('node1', null, { epoch: 2 ** 40 })]).epoch).toBe(1);
  });
  test('rebuilds with --force if the managers elect no leader', () => {
    expect(
      plan(
        NAMES.map((name) => answer(name, view())),
        { force: true },
      ),
    ).toMatchObject({ reform: true });
  });
  const alive = NAMES.map((name) => answer(name, view({ state: name === 'mg0' ? 'leader' : 'follower' })));
  test.each<[string, readonly Answer[], Partial<Parameters<typeof planRebuild>[0]>, string]>([
    [
      'from one manager while the swarm has quorum',
      alive,
      { from: 'mg2' },
      'refused: The swarm has quorum (5 of 5 managers reachable, 3 needed). Rebuilding from mg2 would drop the other managers.',
    ],
    [
      'during an election with quorum',
      NAMES.slice(1).map((name) => answer(name, view())),
      {},
      'refused: The managers have quorum and are electing a leader (4 of 5 managers reachable, 3 needed)',
    ],
    ['from an unreachable manager', lost, { from: 'mg0' }, 'refused: mg0 is not a reachable manager'],
    [
      'with workers as replacements',
      [...lost, answer('node2', null), answer('spare', null, { role: 'machine' })],
      { replacements: ['node1', 'spare', 'mg3', 'node2'] },
      'refused: node[1:2] are already in the swarm as workers',
    ],
    [
      'with no manager left',
      [unreachable('mg0'), answer('node1', null)],
      {},
      'failed: Cannot rebuild the swarm: no manager is reachable',
    ],
  ])('is refused %s', (_name, answers, overrides, message) => {
    expect(thrownText(() => plan(answers, overrides))).toBe(message);
  });

  test('without a survivor, suggests belt recover', () => {
    const answers = [unreachable('mg0'), answer('node1', null)];
    const hint = expect.objectContaining({ commands: [['belt', 'recover']] });
    const overrides = { survey: judgeSurvey(answers, members(NAMES)) };
    expect(() => plan(answers, overrides)).toThrow(expect.objectContaining({ hint, reason: 'no_survivor' }));
  });
});
