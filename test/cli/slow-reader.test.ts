/** Who reads slowly, as a pager or a backup's way over a thin line does, reads all. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';

import { MAIN } from '../crash/crash.ts';

test('a document is whole though its reader comes seconds after its end', async () => {
  const child = spawn(process.execPath, [MAIN, 'topology', '99/99', '--json'], { cwd: tmpdir() });
  // belt checks once a second whether it may exit. The reader's delay starts with the output, however late that is.
  await once(child.stdout, 'readable');
  await sleep(3_000);
  let text = '';
  for await (const part of child.stdout) text += String(part);
  expect(text.length).toBeGreaterThan(100_000);
  expect(JSON.parse(text)).toMatchObject({ managers: 99 });
});
