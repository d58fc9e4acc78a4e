/** A slow reader, such as a pager or a backup over a slow link, receives all output. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';

import { MAIN } from '../crash/crash.ts';

test('JSON output is complete even if the reader starts seconds late', async () => {
  const child = spawn(process.execPath, [MAIN, 'topology', '99/99', '--json'], { cwd: tmpdir() });
  // belt checks once a second whether it may exit. The reader's delay starts with the output, however late that is.
  await once(child.stdout, 'readable');
  await sleep(3_000);
  let text = '';
  for await (const part of child.stdout) text += String(part);
  expect(text.length).toBeGreaterThan(100_000);
  expect(JSON.parse(text)).toMatchObject({ managers: 99 });
});
