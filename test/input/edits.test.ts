/** An edit changes only the value that was named. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { readUserText, writeUserText } from '../../src/files/user-text.ts';
import { declaredConfig, rolledBack, scaled, withoutGroups } from '../../src/config/cluster-file.ts';
import { editConfig } from '../../src/config/config-edit.ts';
import { declared, HEAD, project } from './project.ts';

const SHARED = `${HEAD}  web: &web {count: 1, size: 1gb}\n  api: {<<: *web}\n`;
const LABELS = '    labels: {rack: 010,  phone: +49, id: 12345678901234567890}   # as typed\n';
const TYPED = `${HEAD}  web:\n    count: 1\n    size:   "1gb"\n${LABELS}`;

test('scaling a group that another group inherits from is refused, and names the alias', async () => {
  using fixture = project({ 'belt.cluster.yml': SHARED });
  const { exit, stderr } = await fixture.belt('group', 'scale', 'web=0', '--yes');
  expect([exit, stderr]).toEqual([2, expect.stringMatching(/\*web \(line 4\).*groups\.api\.count/)]);
  expect(readFileSync(fixture.at('belt.cluster.yml'), 'utf8')).toBe(SHARED);
});

test('an inherited count is overridden in the named group', () => {
  expect(scaled(SHARED, { api: '2' })).toBe(SHARED.replace('{<<: *web}', '{<<: *web, count: 2}'));
  const block = `${HEAD}  web: &web\n    count: &n 1\n    size: 1gb\n  api:\n    <<: *web # base\n  db: {count: *n}\n`;
  expect(scaled(block, { api: '2' })).toBe(block.replace('# base\n', '# base\n    count: 2\n'));
  expect(scaled(block, { db: '5' })).toBe(block.replace('count: *n', 'count: 5'));
});

test('group rm and rollback leave every other byte', () => {
  expect(withoutGroups(`${TYPED}  old:\n    count: 1\n    size: 1gb # x\n# end\n`, ['old'])).toBe(`${TYPED}# end\n`);
  expect(withoutGroups(SHARED, ['web', 'api'])).toBe(HEAD);
  const before = { ...declared(TYPED).groups.web, size: '2gb', regions: ['a'] };
  expect(rolledBack(TYPED, 'web', before)).toBe(`${TYPED.replace('"1gb"', '2gb')}    regions:\n      - a\n`);
});

test('cluster update and apply leave every other byte of the configuration', () => {
  const content = 'image:    020.10\nregion: a   # near\nengine_version: 1.10\n';
  expect(editConfig(content, ['region=b'], [])).toBe(content.replace('region: a', 'region: b'));
  const values = [{ block: null, key: 'region', value: 'b', place: '' }];
  expect(declaredConfig(content, values).content).toBe(content.replace('region: a', 'region: b'));
  expect(() => editConfig('image: &i a\nssh_user: *i\n', ['image=b'], [])).toThrow('*i');
});

const crlf = (text) => text.replaceAll('\n', '\r\n');

test.each([
  ['LF', (text) => Buffer.from(text), (text) => text],
  ['CRLF and a byte-order mark', (text) => Buffer.from(`\ufeff${crlf(text)}`), crlf],
  ['CRLF in UTF-16', (text) => Buffer.from(`\ufeff${crlf(text)}`, 'utf16le'), crlf],
])('a file with %s is written back as UTF-8 with the same line endings', (_name, encode, withEndings) => {
  using fixture = project({ f: encode(TYPED) });
  writeUserText(fixture.at('f'), scaled(readUserText(fixture.at('f')), { web: '7' }));
  expect(readFileSync(fixture.at('f'), 'utf8')).toBe(withEndings(TYPED.replace('count: 1', 'count: 7')));
});
