/** How a command prints notices and asks for confirmation. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { Context } from '../../src/cli/command-context.ts';
import { createUi } from '../../src/cli/output/ui.ts';
import { expectError } from './expect-error.ts';
import { stage } from './line.ts';

/** The lines on stderr after a task has pinned the host keys of these machines, one at a time. */
async function pin(names: readonly string[], debug = false): Promise<string[]> {
  using fixture = stage();
  let printed = '';
  const out = { write: (text: string | Uint8Array) => void (printed += String(text)) };
  const ui = createUi({ stdout: out, stderr: out, stdin: null, json: false, debug, yes: false, color: false });
  const ports = { cwd: fixture.folder, env: {}, now: Date.now, signal: fixture.stop.signal };
  const ctx = new Context(ports, ui, { debug, progress: 'auto' }, 'bootstrap');
  await ctx.during('bootstrap', 'bootstrapping', names.length, async () => {
    for (const name of names) {
      ctx.tell('first_host_key', `${name}: pinned`);
      await new Promise(setImmediate);
    }
  });
  return printed.trimEnd().split('\n');
}

test('several host key notices are printed as one line', async () => {
  expect(await pin(['a', 'b', 'c'])).toEqual([expect.stringMatching(/host keys of 3 new machines.*--debug/)]);
});

test('a single host key notice is printed in full, and so is each one with --debug', async () => {
  expect(await pin(['a'])).toEqual(['a: pinned']);
  expect(await pin(['a', 'b'], true)).toEqual(['a: pinned', 'b: pinned']);
});

test('a missing confirmation suggests the same command with --yes', async () => {
  using fixture = stage();
  const groups = 'managers: { role: manager, topology: 1/1, size: 1gb }';
  writeFileSync(path.join(fixture.folder, 'shop.yml'), `cluster: shop\ngroups:\n  ${groups}\n`);
  const { exit, stderr } = await fixture.belt('apply', '--file', 'shop.yml');
  expect([exit, fixture.cloud.names()]).toEqual([5, []]);
  expectError(stderr, 'Confirmation required', ['belt apply --file shop.yml --yes']);
});

test.each(['rm node[1:3]', 'cluster rm default'])('belt %s is never suggested with --yes', async (command) => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'node[1:3]');
  const { exit, stderr } = await fixture.belt(...command.split(' '));
  expect([exit, fixture.cloud.names().length]).toEqual([5, 3]);
  expect(stderr).toMatch(/Confirmation required.*\nnext: /s);
  expect(stderr).not.toMatch(/^(next| {2}or): .*(--yes|-y\b)/m);
});
