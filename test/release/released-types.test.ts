/** Type-checks the whole source, which is too slow for `npm test`. */
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test('a program written for the released types still compiles', () => {
  const words = ['node_modules/typescript/bin/tsc', '-p', 'test/interfaces/tsconfig.json'];
  const { status, stdout } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect([status, stdout]).toEqual([0, '']);
});
