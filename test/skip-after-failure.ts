/**
 * A setup file for the tests on real agents and engines. Tests under an `afterAll` hook share what that hook removes,
 * and a failure leaves it in an unknown state. The rest of them are therefore skipped, so the run fails only once.
 * Independent tests can use `restoreAfterFailure()` instead.
 */
import { beforeEach, inject, TestRunner } from 'vitest';

/** The files to which this applies. Default: all. */
const FILES = inject('skipAfterFailure');

const parentOf = (task) => (task === task.file ? undefined : (task.suite ?? task.file));
const tasksIn = (suite) => suite.tasks.flatMap((task) => (task.type === 'suite' ? [task, ...tasksIn(task)] : task));

/** The outermost suite around a test that has an `afterAll` hook. */
function sharedScopeOf(test) {
  let scope;
  for (let suite = parentOf(test); suite !== undefined; suite = parentOf(suite))
    if (TestRunner.getSuiteHooks(suite).afterAll.length > 0) scope = suite;
  return scope;
}

/** A suite has errors of its own only if one of its hooks has failed. */
const hasLeftDamage = ({ result, meta }) => result?.errors?.length > 0 && !meta.isRestoredAfterFailure;

/** Vitest runs the hooks of a suite even if all its tests then skip, and those hooks would fail on the damage too. */
function dropLaterHooks(scope) {
  for (const task of tasksIn(scope))
    if (task.type === 'suite' && task.result === undefined)
      for (const hooks of Object.values(TestRunner.getSuiteHooks(task))) hooks.length = 0;
}

beforeEach(({ task, skip, onTestFailed }) => {
  if (task.concurrent || FILES?.includes(task.file.name) === false) return;
  const scope = sharedScopeOf(task);
  if (scope === undefined) return;

  const failed = tasksIn(scope).find(hasLeftDamage);
  if (failed !== undefined) {
    dropLaterHooks(scope);
    skip(`"${failed.name}" has failed`);
  }

  onTestFailed(() => {
    if (hasLeftDamage(task) && !task.fails) dropLaterHooks(scope);
  });
});
