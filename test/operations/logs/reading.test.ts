import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { selectsTask } from '../../../src/operations/engines/find-service.ts';
import { readContainerLog } from '../../../src/operations/logs/container-log.ts';
import { lineSequence, logTime } from '../../../src/operations/logs/log-line.ts';
import { ALL_LINES, parseLogQuery, readLogQuery } from '../../../src/operations/logs/log-query.ts';
import { mergeLogs } from '../../../src/operations/logs/merge-logs.ts';

const NOW = Date.parse('2030-01-10T00:00Z');
const keyOf = ({ time, id }) => `${time} ${id}`;

function part(id, start, length) {
  const lines = Array.from({ length }, (_, at) => ({ id, time: logTime(start + at), text: String(start + at) }));
  async function* read() {
    for (let at = 0; at < length; at += 70) yield lines.slice(at, at + 70);
  }
  return { id, first: lines[0].time, last: lines.at(-1).time, lines, read };
}

async function merged(parts, query) {
  const lines = [];
  const shortened = await mergeLogs(parts, { ...ALL_LINES, ...query }, (batch) => void lines.push(...batch));
  return { lines, shortened };
}

test.each([
  ['2d', '2030-01-08T00:00:00.000000000Z'],
  ['1893456000', '2030-01-01T00:00:00.000000000Z'],
  ['1893456000.5', '2030-01-01T00:00:00.500000000Z'],
  ['1893456000123', '2030-01-01T00:00:00.123000000Z'],
  ['20300102', logTime(new Date(2030, 0, 2).getTime())],
  ['203001020304', logTime(new Date(2030, 0, 2, 3, 4).getTime())],
  ['20300102030405', logTime(new Date(2030, 0, 2, 3, 4, 5).getTime())],
  ['2030-01-02 03:04+02:00', '2030-01-02T01:04:00.000000000Z'],
  ['2030-01-02 03:04:05 +0100', '2030-01-02T02:04:05.000000000Z'],
  ['2030-01-02T03:04:05.123456789Z', '2030-01-02T03:04:05.123456789Z'],
  ['2030-01-02', logTime(new Date(2030, 0, 2).getTime())],
])('accepts --since %s', (since, time) => expect(parseLogQuery({ since }, NOW).since).toBe(time));

test.each([{ since: 'soon' }, { until: '2030-02-30' }, { since: '1h', until: '2h' }, { grep: '(' }])(
  'refuses %j',
  (flags) => expect(() => parseLogQuery(flags, NOW)).toThrow(expect.objectContaining({ code: 'usage' })),
);

test.each([
  ['2026', 2_026_000, '2026 seconds'],
  ['20300230', 20_300_230_000, 'no unit'],
  ['1M', 60_000, 'means minutes'],
  ['90', 90_000, null],
  ['1m', 60_000, null],
  ['5MIN', 300_000, null],
])('--since %s stays a duration, with a warning if it looks like something else', (since, ms, warning) => {
  const warnings = [];
  const ws = { ports: { now: () => NOW }, tell: (_code, message) => warnings.push(message) };
  expect(readLogQuery(ws, { since }).since).toBe(logTime(NOW - ms));
  expect(warnings).toEqual(warning === null ? [] : [expect.stringContaining(warning)]);
});

test('selects a task by its slot, or by its slot and ID', () => {
  const selectors = ['1', '12', '12.ab', '12.abc', '12.b', '123'];
  expect(selectors.filter((one) => selectsTask(one, ['12'], 'abc'))).toEqual(['12', '12.ab', '12.abc']);
});

test('lines with equal or falling times keep their order', () => {
  const lines = ['999999999', '999999999', '000000000'].map((ns) => ({ time: `2030-01-01T00:00:00.${ns}Z` }));
  const times = lines.map(lineSequence({})).map(({ time }) => time.slice(17));
  expect(times).toEqual(['00.999999999Z', '01.000000000Z', '01.000000001Z']);
});

test("the engine's error within a log is a failure, and no line of the service", async () => {
  const frame = (stream, text) => Buffer.from([stream, 0, 0, 0, 0, 0, 0, text.length, ...Buffer.from(text)]);
  const body = Buffer.concat([frame(1, `${logTime(NOW)} intact\n`), frame(3, 'Error grabbing logs: invalid\n')]);
  const swarm = { relay: async () => ({ status: 200, body }) };
  const container = { name: 'web.1', node: 'node1', path: '', task: { ID: 'a', Spec: { ContainerSpec: {} } } };

  const texts = [];
  const read = async () => {
    for await (const lines of readContainerLog(swarm, container, { tail: 10, signal: new AbortController().signal }))
      texts.push(...lines.map(({ text }) => text));
  };
  await expect(read()).rejects.toMatchObject({ code: 'engine', reason: 'damaged', machine: 'node1' });
  expect(texts).toEqual(['intact']);
});

test('merges overlapping parts in order, with each line once', async () => {
  const shapes = fc.array(fc.tuple(fc.constantFrom('a', 'b'), fc.nat(2000), fc.integer({ min: 1, max: 500 })), {
    maxLength: 25,
    size: 'max',
  });
  const property = fc.property(shapes, async (given) => {
    const parts = given.map((shape) => part(...shape));
    const expected = [...new Set(parts.flatMap(({ lines }) => lines.map(keyOf)))].sort();
    expect((await merged(parts)).lines.map(keyOf).join()).toBe(expected.join());
  });
  await fc.assert(property, { seed: 1, numRuns: 20 });
});

test('filters before it counts lines, and reports the logs that it shortened', async () => {
  const parts = [part('a', 0, 75), part('a', 70, 50), part('b', 0, 20)];
  const { lines, shortened } = await merged(parts, { grep: /0$/, until: logTime(90), lines: 2 });
  expect(lines.map(({ id, text }) => id + text)).toEqual(['b0', 'b10', 'a70', 'a80']);
  expect(shortened).toBe(1);
});

test('a failing log is reported, and hides no other', async () => {
  const errors = [];
  const read = () => {
    throw new BeltError('unreachable', 'down');
  };
  const { lines } = await merged([
    { ...part('a', 0, 1), read, onError: ({ code }) => errors.push(code) },
    part('b', 0, 3),
  ]);
  expect([lines.length, errors]).toEqual([3, ['unreachable']]);
});
