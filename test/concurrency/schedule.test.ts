import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import { runWhenReady } from '../../src/concurrency/schedule.ts';

const NEVER = new AbortController().signal;

/** Starts tasks that run until the test ends them. */
function start(tasks, outer = NEVER) {
  const running = new Map();
  const run = ({ id }, signal) => {
    const { promise, ...settle } = Promise.withResolvers();
    running.set(id, { ...settle, signal });
    return promise.finally(() => running.delete(id));
  };
  const state = { running, outcome: 'pending' };
  runWhenReady(tasks, run, outer).then(
    () => (state.outcome = 'done'),
    (error) => (state.outcome = error.message),
  );
  const end = async (id, error?) => {
    running.get(id)[error ? 'reject' : 'resolve'](error);
    await nextTurn();
    return [...running.keys()];
  };
  return { state, end };
}

test('a task without `after` waits for all earlier ones', async () => {
  const { state, end } = start([{ id: 'a' }, { id: 'b', after: ['a'] }, { id: 'c', after: ['a'] }, { id: 'd' }]);
  expect([...state.running.keys()]).toEqual(['a']);
  expect(await end('a')).toEqual(['b', 'c']);
  expect(await end('c')).toEqual(['b']);
  expect(await end('b')).toEqual(['d']);
  await end('d');
  expect(state.outcome).toBe('done');
});

test('a failure cancels the running tasks, starts no other, and is thrown when they have ended', async () => {
  const { state, end } = start([
    { id: 'a' },
    { id: 'b', after: [] },
    { id: 'c', after: [] },
    { id: 'd', after: ['b'] },
  ]);
  expect(await end('a', new Error('first'))).toEqual(['b', 'c']);
  expect(state.running.get('b').signal.reason).toMatchObject({ code: 'interrupted' });
  expect(await end('b')).toEqual(['c']);
  expect(state.outcome).toBe('pending');

  await end('c', new Error('second'));
  expect(state.outcome).toBe('first');
});

test("the caller's signal reaches the running tasks", () => {
  const outer = new AbortController();
  const { state } = start([{ id: 'a' }], outer.signal);
  outer.abort('Ctrl-C');
  expect(state.running.get('a').signal.reason).toBe('Ctrl-C');
});

test.each([
  { tasks: [{ id: 'a', after: ['b'] }, { id: 'b' }], problem: "'a' comes after 'b'" },
  { tasks: [{ id: 'a' }, { id: 'a' }], problem: "the ID 'a' is used once" },
])('nothing runs unless $problem', async ({ tasks, problem }) => {
  await expect(runWhenReady(tasks, () => expect.unreachable(), NEVER)).rejects.toThrow(problem);
});

test('exactly the needed tasks whose predecessors have ended are running, in any graph and order', async () => {
  const shape = fc.record({ after: fc.option(fc.array(fc.nat(), { maxLength: 3 })), isNeeded: fc.boolean() });
  const property = fc.property(
    fc.array(shape, { maxLength: 9 }),
    fc.iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY }),
    async (shapes, picks) => {
      const tasks = shapes.map(({ after, isNeeded }, at) => ({
        id: String(at),
        isNeeded,
        after: at === 0 ? undefined : after?.map((one) => String(one % at)),
      }));
      const ended = new Set();
      const isReady = ({ id, after }) => (after ?? tasks.slice(0, Number(id)).map((one) => one.id)).every(isOver);
      const isOver = (id) => (tasks[id].isNeeded ? ended.has(id) : isReady(tasks[id]));
      const due = () => tasks.filter((one) => one.isNeeded && !ended.has(one.id) && isReady(one)).map(({ id }) => id);

      const { state, end } = start(tasks);
      await nextTurn();
      for (let ids = due(); ids.length > 0; ids = due()) {
        expect([...state.running.keys()].sort()).toEqual(ids);
        const id = ids[picks.next().value % ids.length];
        ended.add(id);
        await end(id);
      }
      expect(state.outcome).toBe('done');
    },
  );
  await fc.assert(property, { seed: 1 });
});
