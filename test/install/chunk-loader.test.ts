/** The published program reads each chunk on first use, which can be long after an upgrade has changed its file. */
import { mkdtempSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { buildProgram } from '../../scripts/command-line.ts';

const SOURCES = {
  'main.js': `export const early = async () => (await import('./early.js')).text;
    export const late = async () => (await import('./late.js')).text;`,
  'early.js': "export const text = 'early chunk';",
  'late.js': "export const text = 'late chunk';",
};

/** Builds and starts a program that has used one of the two chunks in its second file. */
async function startProgram() {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-chunks-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(SOURCES)) writeFileSync(path.join(folder, name), text);

  const layout = { entryPoint: './main.js', first: 'first.cjs', rest: 'rest.cjs', frequent: [/^main\.js$/] };
  await buildProgram(layout, folder, { absWorkingDir: folder, bundle: true });
  const rest = path.join(folder, layout.rest);
  // The file system's clock is coarse, so a write right after the build could keep the modification time.
  utimesSync(rest, 0, 0);

  const program = createRequire(import.meta.url)(path.join(folder, layout.first));
  expect(await program.early()).toBe('early chunk');
  return { program, rest };
}

test('keeps running its own release after a package manager has replaced the file', async () => {
  const { program, rest } = await startProgram();

  writeFileSync(`${rest}.new`, 'another release');
  renameSync(`${rest}.new`, rest);

  expect(await program.late()).toBe('late chunk');
});

test('refuses to run a chunk from a file that was overwritten in place', async () => {
  const { program, rest } = await startProgram();

  writeFileSync(rest, ' '.repeat(statSync(rest).size));

  await expect(program.late()).rejects.toThrow('rest.cjs was overwritten while belt was running. Rerun the command.');
});
