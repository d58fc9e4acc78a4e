import { expect, test } from 'vitest';

import { startFailure } from '../../../src/swarm/tasks/start-failures.ts';
import { node, service, task } from '../../planning/volumes/builders.ts';

const db = service('db');
const workloadOf = (tasks) => ({ nodes: [node('a')], services: [db], tasks });
const ended = (reason = '', name = 'db') => task(name, 'a', { state: 'ended', wanted: false, reason });
const starting = () => task('db', 'a', { state: 'waiting' });

test.each([
  ['a task that is starting', [], [starting()], /^$/],
  ['a task that has failed', [], [ended('non-zero exit (1)'), starting()], /non-zero exit/],
  ['tasks that keep ending without an error', [], [ended(), ended(), starting()], /health check may be failing/],
  ['one task that was stopped', [], [ended(), starting()], /^$/],
  ['tasks that ended before the wait', [ended(), ended('non-zero exit (1)')], [starting()], /^$/],
  ['an earlier failure without another attempt', [ended('non-zero exit (1)')], [], /non-zero exit/],
  ['the tasks of another service', [], [ended('', 'web'), ended('failed', 'web'), starting()], /^$/],
])('the cause of a late start with %s', (_what, earlier, recent, expected) => {
  const wait = { before: workloadOf(earlier), hasTimedOut: true };
  expect(startFailure(db, workloadOf([...earlier, ...recent]), wait)).toMatch(expected);
});

test('progress omits a failure from before the wait', () => {
  const before = workloadOf([ended('non-zero exit (1)')]);
  expect(startFailure(db, before, { before, hasTimedOut: false })).toBe('');
});
