import { expect, test } from 'vitest';

import { withoutSecrets } from '../../../src/config/config-problem.ts';
import { withValues } from '../../../src/planning/facts/fact.ts';
import { describeFactChanges } from '../../../src/planning/facts/journal-text.ts';

function changes(before, after, author = {}) {
  const facts = withValues({}, before, { by: 'alice', at: 1 });
  const changed = withValues(facts, after, { by: 'alice', at: 2, ...author });
  return describeFactChanges(facts, changed, 'alice', (key, value) => withoutSecrets(key, value, '(secret)'));
}

test('names both values of each changed setting', () => {
  expect(
    changes({ open: [80], nfs: true, region: 'a' }, { open: [443], nfs: null, region: 'a', protected: true }),
  ).toEqual(['open: [80] -> [443]', 'nfs: true -> (unset)', 'protected: (unset) -> true']);
});

test('has an entry for each member that has changed', () => {
  const store = (members) => ({ 'key-store': { to: 's3://keys', members } });
  const before = store({ alice: { role: 'operator' }, bob: { role: 'operator' } });
  expect(changes(before, store({ alice: { role: 'operator' }, carol: { role: 'reader' } }))).toEqual([
    'members.bob: {"role":"operator"} -> (unset)',
    'members.carol: (unset) -> {"role":"reader"}',
  ]);
});

test('names only what differs in a long list, and only the newly retired keys', () => {
  const many = Array.from({ length: 500 }, (_, at) => `10.0.0.${at}`);
  expect(
    changes({ allow_from: many, 'retired-ca': ['a'] }, { allow_from: many.slice(1), 'retired-ca': ['a', 'b'] }),
  ).toEqual(['allow_from: removed ["10.0.0.0"], added []', 'retired-ca: added b']);
});

test('leaves out secrets, bookkeeping and the values that a folder already had', () => {
  expect(changes({}, { proxy: { url: 'https://me:hunter2@example.com' } }).join()).not.toContain('hunter2');
  expect(changes({}, { 'unfinished-access': { record: 1 }, 'keys-in-use': {} })).toEqual([]);
  expect(changes({}, { region: 'a' }, { isInherited: true })).toEqual([]);
});

test('names the author of a change that another operator stores again', () => {
  expect(changes({}, { protected: true }, { by: 'bob' })).toEqual(['protected: (unset) -> true, as set by bob']);
});
