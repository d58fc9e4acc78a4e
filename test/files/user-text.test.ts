import { chmodSync, lstatSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, expect, test } from 'vitest';

import { readUserText, writeUserText } from '../../src/files/user-text.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-user-text-'));
afterAll(() => rmSync(folder, { recursive: true }));

const TEXT = '# größe\ndriver: docker\n';

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a BOM', Buffer.from(`\uFEFF${TEXT}`)],
  ['UTF-16LE', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
  ['CRLF', Buffer.from(TEXT.replaceAll('\n', '\r\n'))],
  ['CR', Buffer.from(TEXT.replaceAll('\n', '\r'))],
])('%s reads as the same text', (_name, bytes) => {
  const file = path.join(folder, 'file');
  writeFileSync(file, bytes);
  expect(readUserText(file)).toBe(TEXT);
});

test('writes through a symlink and preserves the file mode', () => {
  const [file, link] = [path.join(folder, 'real'), path.join(folder, 'link')];
  writeFileSync(file, 'old');
  chmodSync(file, 0o664);
  symlinkSync('real', link);
  writeUserText(link, TEXT);
  expect([readUserText(file), lstatSync(link).isSymbolicLink(), statSync(file).mode & 0o777]).toEqual([
    TEXT,
    true,
    0o664,
  ]);
});

test('refuses to edit a Latin-1 file, which would lose its characters', () => {
  const file = path.join(folder, 'latin');
  writeFileSync(file, TEXT, 'latin1');
  expect(() => writeUserText(file, `${readUserText(file)}region: a\n`)).toThrow('not valid UTF-8');
  expect(readFileSync(file, 'latin1')).toBe(TEXT);
});
