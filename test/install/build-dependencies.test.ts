/** The reduced dependencies of an install from git. `npm run suite -- installs` builds with them. */
import { expect, test } from 'vitest';

import { reduceToBuild } from '../../scripts/build-dependencies.mjs';

test('drops the test tools, and locates scoped, nested and aliased tarballs without changing their hashes', () => {
  const manifest = { devDependencies: { esbuild: '1', vitest: '1', '@biomejs/biome': '1' } };
  const locked = { version: '1.2.3', integrity: 'sha512-x' };
  const packages = {
    'node_modules/a/node_modules/@scope/b': { ...locked },
    'node_modules/alias': { ...locked, name: 'c', dependencies: { protobufjs: '1', d: '1' } },
    'node_modules/workspace': { resolved: 'bin', link: true },
  };
  reduceToBuild(manifest, { packages }, 'https://example.com/npm/');
  expect(manifest.devDependencies).toEqual({ esbuild: '1' });
  expect(Object.values(packages)).toEqual([
    { ...locked, resolved: 'https://example.com/npm/@scope/b/-/b-1.2.3.tgz' },
    { ...locked, name: 'c', dependencies: { d: '1' }, resolved: 'https://example.com/npm/c/-/c-1.2.3.tgz' },
    { resolved: 'bin', link: true },
  ]);
});
