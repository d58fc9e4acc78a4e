/** Timeouts, cancellation and time formatting. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from '../property.ts';
import { expect, test } from 'vitest';

import { isoTime, untilAborted, within } from '../../src/concurrency/clock.ts';

const never = new AbortController().signal;
const ended = (signal: AbortSignal): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve(signal.reason), { once: true }));

test('within times out even if only a listener references its signal', async () => {
  const reason = ended(within(60, never));
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  expect(await reason).toMatchObject({ name: 'TimeoutError' });
});

test('within aborts with the parent signal and its reason', async () => {
  const stop = new AbortController();
  const reason = ended(within(60_000, stop.signal));
  stop.abort('stopped');
  expect(await reason).toBe('stopped');
});

test('untilAborted abandons a promise on abort, and otherwise passes its result through', async () => {
  const stop = new AbortController();
  const left = untilAborted(new Promise(() => undefined), stop.signal);
  expect(await untilAborted(Promise.resolve('done'), stop.signal)).toBe('done');
  await expect(untilAborted(Promise.reject(new Error('failed')), stop.signal)).rejects.toThrow('failed');
  stop.abort();
  await expect(left).rejects.toMatchObject({ code: 'interrupted' });
  await expect(untilAborted(new Promise(() => undefined), stop.signal)).rejects.toMatchObject({ code: 'interrupted' });
});

test('isoTime matches Date.toISOString', async () => {
  const years = fc.date({ min: new Date('1000-01-01'), max: new Date('9999-12-31'), noInvalidDate: true });
  await fc.assert(fc.property(years, (date) => void expect(isoTime(date.getTime())).toBe(date.toISOString())));
});
