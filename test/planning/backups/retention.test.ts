import { expect, test } from 'vitest';

import { shrinkWarnings, dataToRestore } from '../../../src/planning/backups/coverage.ts';
import { nextBackupId } from '../../../src/planning/backups/manifest.ts';
import { expiredBackups, largeBackups } from '../../../src/planning/backups/retention.ts';
import { readVolumeBackups, recordBackups } from '../../../src/swarm/volumes/backup-record.ts';

const HOUR = 3_600_000;
const saved = (name, more) => ({
  name,
  node: 'n1',
  lineage: name,
  kb: 1000,
  large: [],
  content: { format: 'archive', file: name },
  ...more,
});

function backup(id, hour, data, missing = [], damaged = []) {
  const parts = missing.map((name) => ({ part: 'data', name, node: 'n1' }));
  const manifest = {
    id: String(id),
    takenAt: hour * HOUR,
    state: { file: 'state' },
    data: data.map((one) => (one.name ? one : saved(one))),
    missing: parts,
  };
  return { manifest, damage: new Map(damaged.map((file) => [file, 'missing'])) };
}

function kept(oldestFirst, keep) {
  const expired = expiredBackups(oldestFirst.toReversed(), keep, new Map());
  return oldestFirst.map(({ manifest }) => manifest.id).filter((id) => !expired.includes(id));
}

test('the policy keeps the last backup of each period', () => {
  const month = Array.from({ length: 30 * 24 }, (_, hour) => backup(hour, hour, ['db']));
  expect(kept(month, { last: 2, daily: 3, weekly: 3 })).toEqual(['431', '599', '671', '695', '718', '719']);
});

test('retries and a failing volume shorten no history', () => {
  const good = [1, 2, 3].map((hour) => backup(`good${hour}`, hour, ['db', 'files']));
  const retries = [4, 5, 6].flatMap((hour) =>
    ['a', 'b', 'c'].map((retry) => backup(hour + retry, hour, ['db'], ['files'])),
  );
  expect(kept([...good, ...retries], { last: 2 })).toEqual(['good2', 'good3', '5c', '6c']);
});

test.each([
  ['a volume that is no longer used', []],
  ['data that an empty volume has replaced', [saved('db', { lineage: 'new' })]],
  ['a volume that has shrunk', [saved('db', { large: largeBackups({ id: '2', kb: 1000, large: [] }, 8, new Set()) })]],
])('the last backup of %s stays', (_, later) => {
  expect(
    kept([backup(1, 1, ['db']), backup(2, 2, ['db']), backup(3, 3, later), backup(4, 4, later)], { last: 1 }),
  ).toEqual(['2', '4']);
});

test('a damaged backup does not count', () => {
  expect(
    kept([backup(1, 1, ['db']), backup(2, 2, ['db'], [], ['db']), backup(3, 3, ['db'], [], ['db'])], { last: 1 }),
  ).toEqual(['1', '3']);
});

test('a restore fills a partial backup from earlier ones, and names what none has', () => {
  const wanted = dataToRestore(
    backup(2, 2, ['db'], ['files', 'new']),
    [backup(1, 1, ['db', 'files', 'removed'])],
    new Map(),
  );
  expect(wanted.map(({ name, version }) => [name, version?.id])).toEqual([
    ['db', '2'],
    ['files', '1'],
    ['new', undefined],
  ]);
});

test('IDs keep their order after a wrong clock', () => {
  expect([nextBackupId(undefined, HOUR), nextBackupId('20991231-235959', 0)]).toEqual([
    '19700101-010000',
    '21000101-000000',
  ]);
});

test('the cluster records the age of thousands of volume backups', async () => {
  const notes = new Map();
  const cluster = async (call, { name, text, revision }) =>
    (call === 'notes.write' ? notes.set(name, { text, revision: revision + 1 }) : notes).get(name) ?? {
      text: null,
      revision: 0,
    };
  const entries = Array.from({ length: 3000 }, (_, at) => ({
    volume: 'logs',
    node: `node${at}`,
    at,
    bytes: 1,
    to: null,
  }));
  await recordBackups({ cluster }, entries);
  expect((await readVolumeBackups({ cluster })).last).toEqual(entries.toReversed());
  await recordBackups({ cluster }, [], ({ at }) => at > 0);
  expect((await readVolumeBackups({ cluster })).last).toEqual([entries[0]]);
});

test.each([
  ['a small disk that is no longer mounted', 24, true, [expect.stringMatching(/is mounted.*backup rm 2 /)]],
  ['a directory that was always empty', 4, true, []],
  ['a small directory that still has a file', 24, false, []],
])('the warnings for %s', (_, beforeKb, isEmpty, expected) => {
  const large = largeBackups({ id: '2', kb: beforeKb, large: [] }, 4, new Set(), { isEmpty });
  expect(shrinkWarnings([saved('/mnt/disk', { kb: 4, large })], [], { hosts: [] })).toEqual(expected);
});

test('a volume that shrinks every day keeps its ten largest backups that still exist', () => {
  const large = Array.from({ length: 11 }, (_, at) => ({ id: `old${at}`, kb: 1000 + at }));
  const existing = new Set(large.slice(0, -1).map(({ id }) => id));

  const ids = largeBackups({ id: 'last', kb: 500, large }, 8, existing).map(({ id }) => id);
  expect(ids).toEqual([...large.slice(1, -1).map(({ id }) => id), 'last']);
});
