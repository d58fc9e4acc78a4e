import { expect, test } from 'vitest';

import { failingBefore, keptBaseline, unverifiedNodes } from '../../../src/swarm/nodes/health-baseline.ts';
import { healthProblem } from '../../../src/swarm/nodes/health.ts';
import { node, service, task } from '../../planning/volumes/builders.ts';

const NOW = Date.parse('2026-12-26T12:00:00Z');
const row = (name) => ({
  name,
  dockerId: name,
  joinedAt: '2026-01-01',
  status: 'ready',
  becoming: null,
  availability: 'active',
});
const ROWS = [row('a'), row('b')];
const entry = (action, subject, state, keeps = '') => ({
  action,
  subject,
  state,
  keeps,
  intendedAt: '2026-12-26T11:00:00Z',
});
const monitorOn = (...nodes) => ({
  nodes: [node('a'), node('b')],
  services: [service('mon', { mode: 'global' })],
  tasks: [
    ...nodes.map((id) => task('mon', id)),
    task('mon', 'b', { state: 'ended', wanted: false, reason: 'No such image' }),
  ],
});

test('a global service that failed before the change is not waited for, but only on that node', () => {
  const failing = failingBefore(ROWS, monitorOn('a'), [], []);
  expect(keptBaseline(failing)).toEqual({ failing: { mon: 'b' } });
  expect(healthProblem('b', ROWS, monitorOn(), failing)).toBeNull();
  expect(healthProblem('a', ROWS, monitorOn(), failing)).toMatch(/global service mon/);
  expect(healthProblem('b', ROWS, monitorOn('a'))).toMatch(/mon.*No such image/);
});

test('a node whose last check did not pass is checked again', () => {
  const failed = [entry('activate', 'b', 'failed'), entry('reboot', 'b', 'done'), entry('activate', 'a', 'done')];
  expect(unverifiedNodes(failed, ROWS, NOW)).toEqual(['b']);
  expect(unverifiedNodes([entry('upgrade', 'a', 'intended')], ROWS, NOW)).toEqual(['a']);
  expect(unverifiedNodes([entry('activate', 'b', 'done'), ...failed], ROWS, NOW)).toEqual([]);
});

test('a rerun does not excuse a service that the first attempt broke', () => {
  const attempt = (failing) => [entry('swarm reboot', 'a,b', 'failed', JSON.stringify({ failing }))];
  expect(failingBefore(ROWS, monitorOn('a'), ['b'], attempt({})).size).toBe(0);
  expect(keptBaseline(failingBefore(ROWS, monitorOn('a'), ['b'], attempt({ mon: 'b' })))).toEqual({
    failing: { mon: 'b' },
  });
});
