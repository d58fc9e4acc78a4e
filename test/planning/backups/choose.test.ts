import { describe, expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { chooseBackup, newestFull, noBackups } from '../../../src/planning/backups/choose.ts';
import { chooseData } from '../../../src/planning/backups/choose-data.ts';
import { stampOf } from '../../../src/planning/volumes/backups.ts';

const HOUR_MS = 3_600_000;
const FORMATS = {
  full: { format: 'backup', state: 'all', condition: 'complete' },
  damaged: { format: 'backup', state: 'all', condition: 'damaged' },
  stateless: { format: 'backup', state: 'nodes', condition: 'partial' },
  undone: { format: 'backup', state: 'all', condition: 'complete', isCurrent: false },
  unreadable: { format: 'backup', state: 'none', condition: 'damaged', error: new BeltError('state_newer', 'newer') },
  file: { format: 'swarm backup', state: 'all', condition: 'partial' },
  brokenFile: { format: 'swarm backup', state: 'all', error: new BeltError('state_damaged', 'truncated') },
  untrustedFile: { format: 'swarm backup', state: 'all', error: new BeltError('refused', 'revoked') },
  archive: { format: 'volume backup', state: 'none', condition: 'partial' },
};

/** The entries for a history such as `full file`, oldest first. Each is named after its kind. */
function entriesOf(history: string, start = 0) {
  const kinds = history.split(' ').filter((kind) => kind !== '');
  const entries = kinds.map((kind, at) => {
    const takenAt = (start + at + 1) * HOUR_MS;
    const id = FORMATS[kind].format === 'backup' ? `19700101-0${start + at + 1}0000` : stampOf(takenAt);
    const common = { name: null, location: kind, problems: [], isCurrent: true, error: null };
    return { ...common, kind, id, takenAt, ...FORMATS[kind] };
  });
  return entries.toReversed();
}

function listOf(history: string, movedTo = null) {
  const entries = entriesOf(history);
  const full = entries.filter(({ format }) => format === 'backup');
  return {
    catalogs: full.length === 0 ? [] : [{ location: 'safe', entries: full, historyError: null, movedTo }],
    files: entries.filter(({ format }) => format !== 'backup'),
    notFound: noBackups('safe'),
  };
}

/** The kind of the chosen backup or the code of the refusal, with `!` if there is a warning. */
function outcome(list, request) {
  const { result, warnings } = chooseBackup(list, { id: 'latest', ...request });
  return `${result instanceof BeltError ? result.code : result.kind}${warnings.length > 0 ? '!' : ''}`;
}

const REQUESTS = {
  show: { purpose: 'inspect' },
  drill: { purpose: 'open' },
  restoreFrom: { purpose: 'restore', location: 'safe' },
  restore: { purpose: 'restore' },
};

describe('latest', () => {
  test.each`
    history                 | show             | drill              | restoreFrom        | restore
    ${''}                   | ${'failed'}      | ${'failed'}        | ${'failed'}        | ${'failed'}
    ${'full'}               | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'file'}               | ${'file'}        | ${'file'}          | ${'file'}          | ${'file'}
    ${'archive'}            | ${'archive'}     | ${'archive'}       | ${'refused'}       | ${'refused'}
    ${'file full'}          | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'full file'}          | ${'full!'}       | ${'full!'}         | ${'full!'}         | ${'refused'}
    ${'archive full'}       | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'full archive'}       | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'archive file'}       | ${'file'}        | ${'file'}          | ${'file'}          | ${'file'}
    ${'file archive'}       | ${'file'}        | ${'file'}          | ${'file'}          | ${'file'}
    ${'file full archive'}  | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'file archive full'}  | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'archive file full'}  | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'full file archive'}  | ${'full!'}       | ${'full!'}         | ${'full!'}         | ${'refused'}
    ${'full archive file'}  | ${'full!'}       | ${'full!'}         | ${'full!'}         | ${'refused'}
    ${'archive full file'}  | ${'full!'}       | ${'full!'}         | ${'full!'}         | ${'refused'}
    ${'full undone'}        | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'full stateless'}     | ${'full!'}       | ${'full'}          | ${'full'}          | ${'full'}
    ${'stateless'}          | ${'stateless'}   | ${'refused'}       | ${'refused'}       | ${'refused'}
    ${'file stateless'}     | ${'stateless'}   | ${'refused'}       | ${'refused'}       | ${'refused'}
    ${'full damaged'}       | ${'damaged'}     | ${'state_damaged'} | ${'state_damaged'} | ${'state_damaged'}
    ${'full unreadable'}    | ${'state_newer'} | ${'state_newer'}   | ${'state_newer'}   | ${'state_newer'}
    ${'unreadable full'}    | ${'full'}        | ${'full'}          | ${'full'}          | ${'full'}
    ${'full brokenFile'}    | ${'full!'}       | ${'full!'}         | ${'full!'}         | ${'full!'}
    ${'full untrustedFile'} | ${'full!'}       | ${'full!'}         | ${'full!'}         | ${'full!'}
  `('after "$history"', ({ history, ...expected }) => {
    const results = Object.entries(REQUESTS).map(([name, request]) => [name, outcome(listOf(history), request)]);
    expect(Object.fromEntries(results)).toEqual(expected);
  });

  test('--force accepts a damaged backup, and --without-services one that lacks the Swarm state', () => {
    expect(outcome(listOf('full damaged'), { purpose: 'restore', force: true })).toBe('damaged');
    expect(outcome(listOf('full stateless'), { purpose: 'restore', withoutServices: true })).toBe('stateless');
  });

  test('follows a schedule that has moved, except for one volume', () => {
    const later = { location: 'new', entries: entriesOf('damaged', 5), historyError: null, movedTo: null };
    expect(outcome(listOf('full', later), REQUESTS.show)).toBe('damaged!');
    expect(outcome(listOf('full', later), { purpose: 'data' })).toBe('full');
  });

  test('only a report continues if the next destination is unreadable', () => {
    const list = listOf('full', new BeltError('unreachable', 'no answer'));
    expect(outcome(list, REQUESTS.show)).toBe('full!');
    expect(outcome(list, REQUESTS.drill)).toBe('unreachable');
    expect(outcome(list, REQUESTS.restore)).toBe('unreachable');
  });

  test.each([
    { machines: ['--managers', 'mg0'], ids: [stampOf(2 * HOUR_MS), '19700101-010000'] },
    { machines: ['--onto', 'root@new'], ids: ['19700101-010000'] },
  ])('the refusal beside a newer file suggests only commands that work with $machines', ({ machines, ids }) => {
    const { result } = chooseBackup(listOf('full file'), { id: 'latest', purpose: 'restore', machines });
    expect(result.hint.commands.map((words) => words[3])).toEqual(ids);
    for (const words of result.hint.commands) expect(words.slice(-3)).toEqual([...machines, '--dry-run']);
  });
});

test('the data beside a state file comes from the destination with the newest full backup', () => {
  const catalog = (history, start) => ({ entries: entriesOf(history, start), historyError: null, movedTo: null });
  expect(newestFull([catalog('full', 0), catalog('damaged', 2), catalog('full undone', 1)]).kind).toBe('damaged');
  expect(newestFull([])).toBeNull();
});

test('an ID selects any backup, also one that a restore has abandoned', () => {
  const list = listOf('undone file full');
  expect(outcome(list, { purpose: 'restore', id: '19700101-010000' })).toBe('undone');
  expect(outcome(list, { purpose: 'restore', id: stampOf(2 * HOUR_MS) })).toBe('file');
  expect(outcome(list, { purpose: 'restore', id: stampOf(9 * HOUR_MS) })).toBe('usage');
});

test.each([
  { versionAt: 2, archiveAt: 1, chosen: 'version' },
  { versionAt: 2, archiveAt: 2, chosen: 'version' },
  { versionAt: 2, archiveAt: 3, chosen: 'archive' },
  { versionAt: undefined, archiveAt: 1, chosen: 'archive' },
  { versionAt: 2, archiveAt: undefined, chosen: 'version' },
])('data of $versionAt and an archive of $archiveAt: the $chosen is used', ({ versionAt, archiveAt, chosen }) => {
  const data = chooseData(versionAt && { savedAt: versionAt }, archiveAt && { stamp: stampOf(archiveAt) });
  expect(data).toHaveProperty(chosen);
  expect(data.savedAt).toBe(chosen === 'version' ? versionAt : archiveAt);
});
