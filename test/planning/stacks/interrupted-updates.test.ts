import { expect, test } from 'vitest';

import { DeploymentWatch } from '../../../src/planning/stacks/verdict.ts';
import { liveService, liveTask } from './live.ts';

const web = (State, Index = 1, definition = 'new') =>
  liveService('web', { UpdateStatus: { State }, Version: { Index }, definition });
const interrupted = (id, Slot = 1) => liveTask(id, 'rejected', { error: 'failed to read: context canceled', Slot });

/** Returns a function that observes once, and returns the specification that it resumes with, or the verdict's state. */
function watching(old = []) {
  const options = { healthyMs: 0, now: 0, changed: ['web'] };
  const watch = new DeploymentWatch({ services: [], tasks: old }, new Map([['web', 'new']]), options);
  return (service, tasks) => {
    const { state, resumptions = [] } = watch.observe({ services: [service], tasks, downNodes: new Set() }, 0);
    for (const one of resumptions) watch.markResumed(one.service);
    return resumptions[0]?.spec ?? state;
  };
}

test('each pause is resumed once, and at most three times for a slot', () => {
  const observe = watching();
  const tasks = [];
  for (const slot of [1, 1, 2, 1]) {
    const version = tasks.push(interrupted(`task${tasks.length}`, slot));
    expect(observe(web('paused', version), tasks)).toEqual(web().Spec);
    expect(observe(web('paused', version), tasks)).toBe('waiting');
  }
  expect(observe(web('paused', 9), [...tasks, interrupted('last')])).toBe('failed');
});

test.each([
  ['a crash with the same words', [liveTask('a', 'failed', { error: 'context canceled' })]],
  ['a pull error beside an interruption', [interrupted('a'), liveTask('b', 'rejected', { error: 'No such image' })]],
  ['an interruption in an earlier update', [interrupted('old')]],
])('a pause fails after %s', (_what, tasks) => {
  expect(watching([interrupted('old')])(web('paused'), tasks)).toBe('failed');
});

test("the release is sent again once Docker's own rollback has ended", () => {
  const observe = watching();
  expect(observe(web('updating'), [])).toBe('waiting');
  expect(observe(web('rollback_started', 2, 'old'), [interrupted('a')])).toBe('waiting');
  expect(observe(web('rollback_completed', 3, 'old'), [interrupted('a')])).toEqual(web().Spec);
});

test('a task that Swarm does not restart is replaced by force', () => {
  const service = web('paused');
  service.Spec.TaskTemplate.RestartPolicy = { Condition: 'none' };
  expect(watching()(service, [interrupted('a')]).TaskTemplate.ForceUpdate).toBe(1);
});
