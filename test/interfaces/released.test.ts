import { expect, test } from 'vitest';

import { missingKeys, offlineKeys } from './json-keys.ts';
import { declaredSurface, recorded, RELEASES } from './surface.ts';

test('commands, flags, codes, configuration keys and exports', async () => {
  const current = new Set(await declaredSurface(process.cwd()));
  const released = RELEASES.flatMap((commit) => recorded(`${commit}.declared.txt`));
  expect(released.filter((entry) => !current.has(entry))).toEqual([]);
});

test('JSON keys', async () => {
  const released = RELEASES.flatMap((commit) => recorded(`${commit}.json.txt`));
  expect(missingKeys(released, await offlineKeys(process.cwd()))).toEqual([]);
});

test('a renamed JSON key, or a command that prints nothing, is noticed', () => {
  const released = ['json ls: [].name', 'json ls: [].tags', 'json ls: [].tags.a'];
  expect(missingKeys(released, ['json ls: [].id', 'json ls: [].tags', 'json ls: [].tags?'])).toEqual([released[0]]);
  expect(missingKeys(released, ['json ls: ?'])).toEqual(released);
});
