import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { directoryFiles } from '../../../src/files/file-store.ts';
import { collectLogs } from '../../../src/operations/logs/collect-logs.ts';
import { rotatedSince } from '../../../src/operations/logs/live-logs.ts';
import { logTime } from '../../../src/operations/logs/log-line.ts';
import { expireObjects } from '../../../src/operations/logs/log-objects.ts';
import { ALL_LINES } from '../../../src/operations/logs/log-query.ts';
import { mergeLogs } from '../../../src/operations/logs/merge-logs.ts';
import { StoredLogs } from '../../../src/operations/logs/stored-logs.ts';
import { taskInEvent } from '../../../src/operations/logs/started-tasks.ts';

const key = await generateX25519Identity();
const recipient = await identityToRecipient(key);
const START = Date.parse('2030-01-01T00:00Z');
const minute = (count) => logTime(START + count * 60_000);
const numbers = (from, to) => Array.from({ length: to - from }, (_, at) => String(from + at));

/** A log that has one numbered line for each minute in a range. */
function log(from, to, { service = 'web', id = service, ...rest } = {}) {
  const origin = { task: `${service}.1`, id, node: 'node1' };
  async function* read(since) {
    for (const text of numbers(from, to))
      if (minute(text) >= since) yield [{ time: minute(text), ...origin, stream: 'stdout', text }];
  }
  return { ...origin, source: `services/${service}`, isFinal: false, read, ...rest };
}

class Rig {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-logs-'));
  store = directoryFiles(this.folder, new AbortController().signal);

  constructor() {
    onTestFinished(() => rmSync(this.folder, { recursive: true }));
  }

  /** The store is full after `writes` objects. */
  collect(at, logs, { writes = Infinity, sourceBytes = 1e6, started = [] } = {}) {
    const put = (...args) => (writes-- > 0 ? this.store.put(...args) : Promise.reject(new BeltError('disk', 'full')));
    const options = {
      now: () => Date.parse(minute(at)),
      keepMs: 86_400_000,
      sourceBytes,
      findStarted: async () => started,
    };
    return collectLogs({ store: { ...this.store, put }, recipient }, logs, options);
  }

  async search(filter = {}, service = 'web') {
    const query = { ...ALL_LINES, ...filter };
    const opened = [];
    const read = (name) => opened.push(name) && this.store.read(name);
    const stored = new StoredLogs(async () => ({ store: { ...this.store, read }, identities: { keys: [key] } }));

    const notices = [];
    await stored.warnIfUnfinished({ tell: (_, text) => notices.push(text) }, `services/${service}`, query, filter);
    opened.length = 0;

    const lines = [];
    await mergeLogs(await stored.parts(`services/${service}`, query), query, (batch) => void lines.push(...batch));
    const { gap = [], stdout = [] } = Object.groupBy(lines, ({ stream }) => stream);
    return { texts: stdout.map(({ text }) => text), gaps: gap, notices, opened, failures: stored.failures };
  }
}

const isInGap = (gaps) => (text) => gaps.some(({ time, until }) => time <= minute(text) && minute(text) <= until);

test.each([0, 1, 2])('each line comes back once after a run that ended after %d writes', async (writes) => {
  const rig = new Rig();
  await rig.collect(10, [log(0, 10)]);
  await expect(rig.collect(70, [log(0, 70)], { writes })).rejects.toMatchObject({ code: 'disk' });
  await rig.collect(80, [log(0, 80)]);
  expect(await rig.search()).toMatchObject({ texts: numbers(0, 80), gaps: [] });
});

test('rotated lines lie in a gap, which every search within it shows', async () => {
  const rig = new Rig();
  await rig.collect(10, [log(0, 10)]);
  await rig.collect(210, [log(200, 210)]);

  const { gaps } = await rig.search({ since: minute(70), until: minute(80), grep: /anything/ });
  expect(numbers(0, 200).filter(isInGap(gaps))).toEqual(numbers(10, 200));
});

test.each([
  ['a running task', {}, numbers(10, 20)],
  ['a task whose node was down', { isNodeDown: true }, numbers(0, 20)],
  ['a finished task', { isFinal: true }, []],
])('the removal of %s leaves a gap for what was not read', async (_, state, missing) => {
  const rig = new Rig();
  await rig.collect(10, [log(0, 10, state)]);
  await rig.collect(20, []);
  expect(numbers(0, 20).filter(isInGap((await rig.search()).gaps))).toEqual(missing);
});

test.each([
  ['ends', [log(0, 0, { isFinal: true })]],
  ['is removed', []],
  ['continues', [log(30, 31)]],
])('the unread lines of an emptied log lie in a gap when it %s', async (_, logs) => {
  const rig = new Rig();
  await rig.collect(10, [log(0, 10)]);
  await rig.collect(20, [log(0, 0)]);
  await rig.collect(30, logs);
  expect(numbers(0, 30).filter(isInGap((await rig.search()).gaps))).toEqual(numbers(10, 30));
});

test('a damaged log is retried while its task runs, and then ends in a gap', async () => {
  async function* read(since) {
    yield* log(0, 10).read(since);
    throw new BeltError('engine', 'invalid character', { reason: 'damaged' });
  }
  const rig = new Rig();
  expect(await rig.collect(20, [log(0, 0, { read })])).toEqual({ 'services/web': 'invalid character' });
  expect(await rig.collect(30, [log(0, 0, { read, isFinal: true })])).toEqual({});

  const { texts, gaps } = await rig.search();
  expect(texts).toEqual(numbers(0, 10));
  expect(numbers(10, 30).every(isInGap(gaps))).toBe(true);
});

test('a gap does not count towards --lines', async () => {
  const rig = new Rig();
  await rig.collect(10, [log(0, 10)]);
  await rig.collect(20, []);
  expect(await rig.search({ lines: 1 })).toMatchObject({ texts: ['9'], gaps: [{ id: 'web' }], notices: [] });
});

test('a search reports where a log ends if no later run has recorded a gap', async () => {
  const rig = new Rig();
  await rig.collect(10, [log(0, 10), log(0, 10, { service: 'job', isFinal: true })]);

  expect((await rig.search()).notices).toEqual([expect.stringContaining('web after 2030-01-01T00:09:55Z')]);
  expect((await rig.search({}, 'job')).notices).toEqual([]);
  for (const filter of [{ until: minute(5) }, { liveIds: ['web'] }, { selector: '2' }])
    expect((await rig.search(filter)).notices).toEqual([]);
});

test('a crash loop that outruns the collector leaves a gap', async () => {
  const rig = new Rig();
  await rig.collect(0, []);
  await rig.collect(
    10,
    [5, 6, 7, 8, 9].map((at) => log(at, at + 1, { id: `t${at}`, isFinal: true })),
  );
  expect(numbers(0, 5).filter(isInGap((await rig.search()).gaps))).toEqual(numbers(0, 5));
});

test('a task that starts and disappears between two runs is reported, unless it was only listed late', async () => {
  const rig = new Rig();
  const late = log(9, 10, { service: 'late' });
  await rig.collect(0, []);
  await rig.collect(10, [], { started: [log(2, 5), late] });
  expect((await rig.search()).notices).toHaveLength(1);

  await rig.collect(11, [late]);
  expect(numbers(2, 5).filter(isInGap((await rig.search()).gaps))).toEqual(numbers(2, 5));
  expect(await rig.search({}, 'late')).toMatchObject({ texts: ['9'], gaps: [] });
});

test('a removed node leaves a gap only in the slots that have a new task', async () => {
  const rig = new Rig();
  const steady = log(0, 1, { service: 'db' });
  await rig.collect(1, [steady, log(0, 0, { id: 'journal', source: 'engine/node1' })]);
  await rig.collect(10, [steady, log(8, 10)]);
  expect(numbers(1, 8).filter(isInGap((await rig.search()).gaps))).toEqual(numbers(1, 8));
  expect((await rig.search({}, 'db')).gaps).toEqual([]);
});

test.each([
  ['web.2', 'web.2'],
  [`web.${'n'.repeat(25)}`, 'web.node1'],
  ['../web.2', undefined],
])('the task of an event for %s is %s', (name, expected) => {
  const Attributes = { 'com.docker.swarm.task.name': `${name}.${'t'.repeat(25)}` };
  expect(taskInEvent(JSON.stringify({ Actor: { Attributes } }), 'node1')?.task).toBe(expected);
});

test('a new log counts as rotated only if it can fill its files', () => {
  const inspected = (Config) => ({
    State: { StartedAt: minute(0) },
    HostConfig: { LogConfig: { Type: 'json-file', Config } },
  });
  const limited = inspected({ 'max-size': '20m', 'max-file': '5' });
  expect([79e6, 80e6].map((bytes) => rotatedSince(limited, minute(1), bytes))).toEqual([null, minute(0)]);
  expect(rotatedSince(inspected({}), minute(1), Infinity)).toBeNull();
});

test('a noisy or failing service delays no other, and catches up', async () => {
  const rig = new Rig();
  async function* read(since) {
    yield* log(0, 1, { service: 'db' }).read(since);
    throw new BeltError('unreachable', 'lost');
  }
  const logs = [log(0, 50), log(0, 5, { service: 'db', read }), log(0, 5, { service: 'quiet' })];

  expect(Object.keys(await rig.collect(50, logs, { sourceBytes: 1000 })).sort()).toEqual([
    'services/db',
    'services/web',
  ]);
  expect((await rig.search({}, 'quiet')).texts).toEqual(numbers(0, 5));
  expect((await rig.search()).texts).toEqual(numbers(0, 9));

  await rig.collect(51, logs);
  expect(await rig.search()).toMatchObject({ texts: numbers(0, 50), gaps: [] });
});

test('a search reads only the objects of its period, and reports a damaged one', async () => {
  const rig = new Rig();
  await rig.collect(180, [log(0, 180)]);

  const { texts, opened } = await rig.search({ since: minute(60), until: minute(120), grep: /00|77|none/ });
  expect([texts, opened]).toEqual([['77', '100'], [expect.stringContaining('/2030-01-01T01/')]]);
  expect((await rig.search({ lines: 5 })).opened).toHaveLength(1);

  await rig.store.put(opened[0], Buffer.from('damaged'));
  expect(await rig.search()).toMatchObject({
    texts: [...numbers(0, 60), ...numbers(120, 180)],
    failures: [{ error: { code: 'state_damaged' } }],
  });
});

test('expiry deletes only log objects without a recent line', async () => {
  const rig = new Rig();
  await rig.collect(120, [log(0, 120)]);
  await rig.store.put('services/web/2030-01-01T00/notes.txt', Buffer.from('mine'));

  await expireObjects(rig.store, minute(90));
  expect((await rig.search()).texts).toEqual(numbers(60, 120));
  expect(await rig.store.list('services/web/2030-01-01T00')).toMatchObject([{ name: 'notes.txt' }]);
});

test.each([
  { machine: 'a replacement with the same ID', before: 1, after: 2, gap: /its node was removed/ },
  { machine: 'the same machine', before: 1, after: 1, gap: /rotated/ },
  { machine: 'a machine whose position has no incarnation yet', before: null, after: 1, gap: /rotated/ },
])('the journal of $machine keeps all stored lines, and its gap says why', async ({ before, after, gap }) => {
  const rig = new Rig();
  await rig.collect(3, [log(0, 3, { incarnation: before })]);
  await rig.collect(9, [log(6, 9, { incarnation: after })]);

  const gaps = [];
  const stored = new StoredLogs(async () => ({ store: rig.store, identities: { keys: [key] } }));
  const texts = [];
  await mergeLogs(await stored.parts('services/web', ALL_LINES), ALL_LINES, (lines) => {
    for (const line of lines) (line.stream === 'stdout' ? texts : gaps).push(line.text);
  });
  expect(texts).toEqual([...numbers(0, 3), ...numbers(6, 9)]);
  expect(gaps).toEqual([expect.stringMatching(gap)]);
});
