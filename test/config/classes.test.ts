import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { driverBlocks } from '../../drivers/registry.ts';
import { CLASSES, classOfKey } from '../../src/config/classes.ts';
import { requireUsablePatterns } from '../../src/config/trust-patterns.ts';
import { isSecretKey } from '../../src/input/secrets.ts';

test('every key of every driver has a class, and every secret is a credential', async () => {
  for (const { name, schema } of await driverBlocks()) {
    const keys = Object.keys(schema.entries);
    expect(Object.keys(CLASSES.drivers[name]).sort()).toEqual(keys.sort());
    for (const key of keys.filter(isSecretKey)) expect(classOfKey(`${name}.${key}`)).toBe('credential');
  }
});

test("the reference lists every file of a cluster's folder with its class", () => {
  const page = readFileSync(new URL('../../docs/reference/files.md', import.meta.url), 'utf8');
  const rows = page
    .split('In `.belt/CLUSTER/`')[1]
    .split('\n## ')[0]
    .matchAll(/^\| (`.+?) \| (.+?) \|/gm);
  const listed = [...rows].flatMap(([, names, kind]) => names.split(', ').map((name) => [name.split(/[`/]/)[1], kind]));
  expect(Object.fromEntries(listed)).toEqual(CLASSES.files);
});

const check = (images) => () => requireUsablePatterns([{ images, key: 'cosign.pub' }], 'here');

test.each([
  'registry.example',
  'registry.example:5000',
  'registry.example/',
  'registry.example/team/',
  'https://registry.example/*',
  'registry.example/* ',
  'registry.example/{a,b}',
  'registry.example/a,registry.example/b',
  'registry.example/we?',
])('rejects the trust pattern "%s"', (images) => expect(check(images)).toThrow('matches no image'));

test.each(['*', 'nginx', 'nginx:1.27', '*.example/*', 'registry.example:5000/a_b/*', '[::1]:5000/*'])(
  'accepts the trust pattern %s',
  (images) => expect(check(images)).not.toThrow(),
);
