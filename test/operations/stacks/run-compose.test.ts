/** The temporary files of a call of Compose. */
import { existsSync, readFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';

import { runCompose } from '../../../src/operations/stacks/run-compose.ts';
import { stage } from '../../cli/line.ts';

test.each([
  ['without stored variables', null],
  ['with stored variables', new Map([['PORT', '80']])],
])("belt's overrides exist until Compose has ended, %s", async (_, values) => {
  using fixture = stage();
  const { folder } = fixture;
  let file = '';
  const dockerCli = async (args) => {
    file = args.findLast((arg) => arg.startsWith('--file=')).replace('--file=', '');
    await setImmediate();
    return { code: 0, stdout: readFileSync(file, 'utf8'), stderr: '' };
  };
  const request = {
    files: [],
    envFiles: [],
    profiles: [],
    overrides: { base: ['compose.yaml'], texts: ['services: {}'] },
    stored: values ? { folder, values } : undefined,
  };

  const { stdout } = await runCompose({ ports: { cwd: folder, env: {}, dockerCli } }, request, ['config']);
  expect(stdout).toBe('services: {}');
  expect(existsSync(file)).toBe(false);
});
