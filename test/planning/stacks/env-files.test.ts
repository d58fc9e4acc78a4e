/** Edits of a stored env file, and what a rollback does with them. test/e2e compares the results with Compose. */
import { expect, test } from 'vitest';

import { isIgnored } from '../../../src/planning/images/dockerignore.ts';
import { inferBindings, planRebinding } from '../../../src/planning/variables/bindings.ts';
import { describeEnvError } from '../../../src/planning/variables/env-errors.ts';
import { mergeTexts, referencesIn, withValue } from '../../../src/planning/variables/statements.ts';
import { EMPTY_STORE, editStore } from '../../../src/planning/variables/store.ts';
import { filesToEdit, storedFile } from '../../../src/planning/variables/stored-files.ts';

const mapOf = (values) => new Map(Object.entries(values));
const storeOf = (files, start = EMPTY_STORE) =>
  Object.entries(files).reduce((store, [file, values]) => editStore(store, { file, values: mapOf(values) }), start);

test('a reference is outside comments, single quotes and escapes', () => {
  const text = `# $X\nA='$X\nB=$X'\nC="\\$X $$X $ONE" # $X\nexport D: $TWO # $X\nTHREE\n`;
  expect(referencesIn({ text })).toEqual(['ONE', 'TWO', 'THREE']);
});

test.each([
  ['# note\nexport A="x\ny"\nB=1', 'a b', "# note\nexport A='a b'\nB=1"],
  ['B="\nA=1"', '2', 'B="\nA=1"\nA=2\n'],
  ['B=$A\n', '2', 'A=2\nB=$A\n'],
  ['A=1\nB=1\nA=2\n', null, 'B=1\n'],
])('setting A in %j to %j', (text, value, expected) => expect(withValue({ text }, 'A', value)).toBe(expected));

test('a second import keeps a statement after those that it refers to', () => {
  expect(mergeTexts({ text: 'A=1\nB=$A\nC=1' }, { text: 'A=$C\nD=$B' })).toBe('C=1\nA=$C\nB=$A\nD=$B');
});

test('an edit goes to the files that agree on the variable', () => {
  const store = storeOf({ 'a.env': { PW: '1', PORT: '1' }, 'b.env': { PW: '1', PORT: '2' } });
  expect(['PW', 'PORT', 'NEW'].map((name) => filesToEdit(store, name, 'x'))).toEqual([['a.env', 'b.env'], null, null]);
  expect(filesToEdit(storeOf({ 'a.env': { PW: '1' } }), 'NEW', 'x')).toEqual(['a.env']);
});

test('a value that was only set is literal, and an imported one can refer to others', () => {
  const literal = storeOf({ '.env': { A: '$B' } });
  const referring = editStore(literal, { imported: { ...storedFile(literal, '.env'), text: 'A=$B' } });

  expect(referencesIn(storedFile(literal, '.env'))).toEqual([]);
  expect(referencesIn(storedFile(referring, '.env'))).toHaveLength(1);
});

test('an error has the line where a quote opens, and no value', () => {
  const message = describeEnvError('line 4: unterminated quoted value "secret', 'a.env', 'A=1\nB="secret\nC=1\n');
  expect(message).toContain('a.env, line 2');
  expect(message).not.toContain('secret');
});

test.each([
  ['.env', false],
  ['.env*', false],
  ['**/.env*', true],
  ['/conf/', true],
  ['*\n!conf', false],
  ['conf/.env.[a-z]???', true],
])('.dockerignore with %j', (text, expected) => expect(isIgnored(text, 'conf/.env.live')).toBe(expected));

test("a rollback keeps the release's value if a variable is unset, from a shell, or in an image", () => {
  const then = storeOf({ '.env': { PW: '1', OLD: '1', TAG: '1', HOST: '1' } });
  const now = storeOf({ '.env': { PW: '2', OLD: null, TAG: '2', HOST: '2', UNUSED: '1' } }, then);
  const settings = { environment: { A: '$PW', B: '$OLD', C: '$HOST/$COMMIT' }, labels: {} };
  const bindings = { services: { web: { settings, envFiles: [], fixed: [] } }, objects: [], others: ['TAG'] };

  const plan = planRebinding(bindings, now, { revision: then.revision, unstored: ['COMMIT'] });
  expect(plan).toMatchObject({ applied: ['PW'], staying: ['HOST', 'OLD', 'TAG'] });
  expect(plan.services.web.settings.environment).toEqual({ A: '$PW' });
});

test('a release of belt 0.6 gets a rotated password where the live release has it', () => {
  const fileWith = (password, VERSION) => ({
    services: { web: { environment: { PW: password, URL: `pg://${password}@db`, VERSION } } },
  });
  const { services } = inferBindings(fileWith('old', '1'), fileWith('rotated$$1', '2'), mapOf({ PW: 'rotated$1' }));
  expect(services.web.settings.environment).toEqual({ PW: '${PW}', URL: 'pg://${PW}@db' });
});
