import { expect, test } from 'vitest';

import { expiredInFolders, findSuccessors } from '../../../src/planning/backups/former-keys.ts';

/** `data` has the size of each volume. Each key gives the volumes new lineages. */
function backup(key, id, data = { db: 100_000 }, missing = []) {
  const saved = Object.entries(data).map(([name, kb]) => ({
    ...{ name, node: 'n1', lineage: `${key} ${name}`, kb, large: [] },
    content: { format: 'archive', file: name },
  }));
  return {
    manifest: { id: String(id), takenAt: id, state: { file: 'state' }, data: saved, missing },
    damage: new Map(),
  };
}

/** The folders have the newest key first. */
function expired([current, ...folders], { keep = { last: 1 }, lockOuts = [], isSetAside = false } = {}) {
  const former = folders.map((entries, at) => ({
    entries,
    isSetAside,
    successors: findSuccessors(entries, [current, ...folders.slice(0, at)].flat()),
  }));
  return expiredInFolders({ current, former, record: new Map(), history: [], lockOuts }, keep).toSorted();
}

const FORMER = [backup('b', 3), backup('b', 2)];
const FOLDERS = [[backup('c', 5), backup('c', 4)], FORMER, [backup('a', 1)]];

test('the policy counts the backups of all keys as one history', () => {
  expect(expired(FOLDERS)).toEqual(['1', '2', '3', '4']);
  expect(expired(FOLDERS, { keep: { last: 3 } })).toEqual(['1', '2']);
});

test("keeps a former key's backups until the new key has a complete one", () => {
  expect(expired([[], FORMER])).toEqual([]);
  expect(expired([[backup('c', 4, {}, [{ part: 'data', name: 'db', node: 'n1' }])], FORMER])).toEqual([]);
});

test('keeps the backups that belt 0.9.0 has set aside', () => {
  expect(expired(FOLDERS, { isSetAside: true })).toEqual(['4']);
});

test('keeps the last backup before each lock-out', () => {
  expect(expired(FOLDERS, { lockOuts: [1.5, 3.5] })).toEqual(['2', '4']);
});

test.each([
  ['was removed', {}],
  ['has shrunk', { db: 4 }],
])('keeps the last backup of data that %s during the change of keys', (_what, data) => {
  expect(expired([[backup('c', 4, data)], FORMER])).toEqual(['2']);
});

test("a forged backup of a former key displaces none of the current key's", () => {
  expect(expired([FOLDERS[0], [backup('b', 9), backup('b', 8)]], { keep: { last: 2 } })).toEqual(['8', '9']);
});
