/** Combines the managers' health responses into a survey. */
import { describe, expect, test } from 'vitest';

import { compareViews, hasQuorum, isAllOf, judgeSurvey, quorumError } from '../../../src/planning/swarm/survey.ts';
import { answer, id, members, unreachable, view } from '../../swarm/client/manager-answers.ts';

describe('a survey', () => {
  test('counts the responding managers of the latest epoch', () => {
    const old = view({ epoch: 0, state: 'leader', term: 9 });
    const now = view({ epoch: 1, term: 4, members: members(['mg3', 'mg4']) });
    const survey = judgeSurvey(
      [answer('mg0', old), answer('mg3', { ...now, state: 'leader' }), answer('mg4', now)],
      [],
    );
    expect(survey).toMatchObject({ reachable: ['mg3', 'mg4'], leader: 'mg3', epoch: 1 });
    expect(hasQuorum(survey)).toBe(true);
  });
  test('reports two of five managers with the standard quorum error', () => {
    const survey = judgeSurvey(
      [answer('mg0', view()), answer('mg1', view()), unreachable('mg2'), unreachable('mg3'), unreachable('mg4')],
      [],
    );
    expect(hasQuorum(survey)).toBe(false);
    expect(quorumError(survey)).toMatchObject({
      code: 'no_quorum',
      message: 'No quorum: 2 of 5 managers reachable, 3 needed',
      next: 'belt recover',
    });
  });
  test('does not wait for quorum if the other managers left while one was off', () => {
    const alone = view({ members: members(['mg0', 'mg1', 'mg2']) });
    const survey = judgeSurvey([answer('mg0', null), answer('mg1', alone), answer('mg2', null)], []);
    expect([survey.left, isAllOf(survey, ['mg1']), isAllOf(survey, ['mg0'])]).toEqual([['mg0', 'mg2'], true, false]);
    expect(quorumError(survey).toJSON()).toMatchObject({
      message: expect.stringContaining(
        '1 of 3 managers reachable, 2 needed (mg[0,2] are no longer managers)',
      ) as string,
      next: 'belt recover; belt swarm leave --force mg1 --dry-run',
    });
  });

  test('resolves manager names after a full outage, before the managers have caught up', () => {
    const blank = view({ members: members(['mg0', 'mg1', 'mg2']).map((one) => ({ ...one, name: one.id })) });
    const known = [{ name: 'mg2', id: id('mg2'), address: 'mg2:2378' }];
    const survey = judgeSurvey([answer('mg0', blank), answer('mg1', { ...blank, state: 'leader' })], known);
    expect(judgeSurvey([answer('mg2', blank), answer('mg0', blank), unreachable('mg1')], known).reachable).toEqual([
      'mg0',
      'mg2',
    ]);
    expect(survey.voters.map(({ name }) => name)).not.toContain(id('mg0'));
  });
  test('falls back to the cached managers if none responds', () => {
    const known = [{ name: 'mg0', id: id('mg0'), address: 'a:1' }];
    expect(judgeSurvey([unreachable('mg0')], known)).toMatchObject({
      voters: [{ name: 'mg0' }],
      reachable: [],
      leader: null,
    });
  });
  test.each([
    ['epoch first', { epoch: 1, term: 1 }, { epoch: 0, term: 9, commitIndex: 99 }],
    [
      'then the term of the last entry',
      { lastTerm: 4, commitIndex: 1 },
      { lastTerm: 3, lastIndex: 99, commitIndex: 99 },
    ],
    ['then the length of the log', { lastIndex: 11 }, { commitIndex: 11 }],
    ['then the commit index', { commitIndex: 11 }, {}],
    // In the last case, one member voted for a leader of term 4 that died before sending anything. Ten acknowledged
    // entries exist only in the other member's log.
    [
      'ignoring terms that began after a disk rollback',
      { lastIndex: 20, commitIndex: 20 },
      { state: 'stopped' as const, lastTerm: 9, lastIndex: 15 },
    ],
    ['ignoring a member’s current term', { term: 3, lastIndex: 20, commitIndex: 20 }, { term: 4, lastIndex: 10 }],
  ])('ranks the more recent view higher: %s', (_name, more, less) => {
    expect(compareViews(view(more), view(less))).toBeGreaterThan(0);
    expect(compareViews(view(less), view(more))).toBeLessThan(0);
  });
});
