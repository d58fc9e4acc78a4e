import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, expect, test, vi } from 'vitest';

import { updateNotice } from '../../../src/operations/cluster/update-notice.ts';
import { isNewer } from '../../../src/input/release-version.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-notice-'));
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

test.each([
  ['0.3.0', '0.2.9', true],
  ['0.10.0', '0.9.0', true],
  ['1.0.0', '0.9.9', true],
  ['0.2.0', '0.2.0', false],
  ['0.1.9', '0.2.0', false],
  ['', '0.2.0', false],
  ['9.0.0-beta.1', '0.2.0', false],
  ['\u001b[2J9.9.9', '0.2.0', false],
])('%j is later than %j: %j', (found, own, expected) => {
  expect(isNewer(found, own)).toBe(expected);
});

test('checks npm once a day in the background, and the next command prints the result', async () => {
  const npm = path.join(folder, 'npm');
  writeFileSync(npm, '#!/bin/sh\necho "$@" >>"$0.log"; echo 9.9.9\n');
  chmodSync(npm, 0o755);
  vi.stubEnv('XDG_CACHE_HOME', path.join(folder, 'cache'));
  vi.stubEnv('PATH', `${folder}:${process.env['PATH']}`);
  const now = Date.now();
  expect(updateNotice('0.2.0', {}, now)).toBeNull();
  await vi.waitFor(
    () => expect(updateNotice('0.2.0', {}, now)).toMatch(/^belt 9\.9\.9 is available \(you have 0\.2\.0\)/),
    20_000,
  );
  expect(readFileSync(`${npm}.log`, 'utf8')).toBe('view swarmbelt version\n');
  expect(updateNotice('0.2.0', { CI: 'true' }, now)).toBeNull();
  expect(updateNotice('0.2.0', { BELT_UPDATE_NOTICE: 'no' }, now)).toBeNull();
});
