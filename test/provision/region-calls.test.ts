import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { realPace, untilAborted, within } from '../../src/concurrency/clock.ts';
import { CLOUD_RETRY, LOOK_RETRY, withRetry } from '../../src/concurrency/retry.ts';
import { BeltError } from '../../src/errors.ts';
import { firstAnswer, Outages } from '../../src/provision/outages.ts';
import { callRegion } from '../../src/provision/region-calls.ts';
import { regionalTypes } from '../../src/provision/regional-types.ts';
import { resolveSize } from '../../src/provision/sizes.ts';

const { signal } = new AbortController();
const hang = () => new Promise(() => undefined);
const refuse = () => Promise.reject(new BeltError('driver_unavailable', 'status 503'));
const answerAfter = (ms) => () => realPace.sleep(ms, signal).then(() => 'answer');

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** The result or the error's message, and the virtual seconds until then. */
async function settle(promise) {
  const began = Date.now();
  const ended = promise.catch(({ message }) => message).then((result) => [result, (Date.now() - began) / 1000]);
  await vi.runAllTimersAsync();
  return ended;
}

function regionOf(region, more) {
  const api = { cloud: 'EC2', region, options: { recorded: ['used'], outages: new Outages() }, ping: hang, ...more };
  return (call, policy = LOOK_RETRY) => settle(callRegion(api, call, signal, { policy }));
}

test.each([
  ['used', 10],
  ['unused', 4],
])('waits once for a hanging %s region, and asks it again later', async (region, seconds) => {
  const ask = regionOf(region);
  const message = `EC2 in ${region} did not respond within ${seconds}s`;
  expect(await ask(hang)).toEqual([message, seconds]);
  expect(await ask(hang, CLOUD_RETRY)).toEqual([message, 0]);

  await vi.advanceTimersByTimeAsync(120_000);
  expect(await ask(answerAfter(0))).toEqual(['answer', 0]);
});

test.each([
  [3_000, 7],
  [9_000, 5],
])('counts %d ms of an abandoned query toward the deadline, and leaves the ping its time', async (ms, seconds) => {
  const api = { cloud: 'EC2', region: 'used', options: { recorded: ['used'], outages: new Outages() }, ping: hang };
  const ask = (until) => settle(callRegion(api, () => untilAborted(hang(), until), until, { policy: LOOK_RETRY }));
  await ask(within(ms, signal));
  expect(await ask(signal)).toEqual(['EC2 in used did not respond within 10s', seconds]);
});

test('retries no call to a region that has refused, until it answers one', async () => {
  const ask = regionOf('used');
  await ask(refuse);
  expect(await ask(refuse, CLOUD_RETRY)).toEqual(['status 503', 0]);
  expect(await ask(answerAfter(0))).toEqual(['answer', 0]);
  expect((await ask(refuse))[1]).toBeGreaterThan(0);
});

test.each([
  ['a long page', { ping: answerAfter(100) }],
  ['a slow login', { login: answerAfter(35_000) }],
])('%s is no outage', async (_, more) => {
  expect(await regionOf('used', more)(answerAfter(40_000))).toEqual(['answer', 40]);
});

test("a retry's time limit includes the failed calls", async () => {
  const timeOut = () => answerAfter(60_000)().then(refuse);
  expect(await settle(withRetry(timeOut, signal, { policy: LOOK_RETRY }))).toEqual(['status 503', 60]);
});

test('a size resolves to a type that every requested region offers, without the default region', async () => {
  const type = (name, memoryMb) => ({ name, memoryMb, vcpus: 1, pricePerHour: null, regions: null });
  const tables = { east: [type('tiny', 512), type('small', 1024)], north: [type('small', 1024)] };
  const types = regionalTypes(['home'], async (region) => tables[region] ?? refuse());
  const sizeIn = async (...regions) => resolveSize(await types(signal, regions), '512mb', regions).type;

  expect([await sizeIn('east'), await sizeIn('east', 'north'), await sizeIn('down', 'east')]).toEqual([
    'tiny',
    'small',
    'tiny',
  ]);
});

test('several silent regions cost one wait, and none if every region has the same answer', async () => {
  const ask = (region) => (region === 'up' ? Promise.resolve(region) : answerAfter(10_000)().then(refuse));
  const regions = ['a', 'b', 'c', 'up'];
  expect(await settle(firstAnswer(regions, ask))).toEqual(['up', 13]);
  expect(await settle(firstAnswer(regions, ask, { isSameEverywhere: true }))).toEqual(['up', 3]);
});

test('a slow region keeps its precedence', async () => {
  const ask = (region) => answerAfter(region === 'home' ? 8_000 : 0)().then(() => region);
  expect(await settle(firstAnswer(['home', 'other'], ask))).toEqual(['home', 8]);
});
