/** Secrets with `driver: exec`. */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { on } from '../../../src/library/call.ts';
import { runSecretCommands, splitCommand } from '../../../src/operations/stacks/secret-commands.ts';
import { stage } from '../../cli/line.ts';

function secretFrom({ folder }, command, agrees = true) {
  const project = {
    name: 'shop',
    services: { web: { secrets: [{ source: 'key' }] } },
    secrets: { key: { driver: 'exec', driver_opts: { command } } },
  };
  const loaded = { folder, project, request: { files: [], envFiles: [], profiles: [] } };
  const place = { folder, env: { HOME: folder, PATH: process.env['PATH'] }, listener: { ask: async () => agrees } };
  return on(place, 'deploy', async (ws) => String((await runSecretCommands(ws, loaded)).get('key')));
}

test.each([
  [`sops -d --extract '["db"]' "a \\"b" c\\ d ''`, ['sops', '-d', '--extract', '["db"]', 'a "b', 'c d', '']],
  ['pass show db | head -1', null],
  ["echo 'open", null],
  ['', null],
])('splits %s', (command, words) => {
  expect(splitCommand(command)).toEqual(words);
});

test.each(['./get', 'sh get'])('%s runs only with consent, which ends when the script changes', async (command) => {
  using fixture = stage();
  const script = (text) =>
    writeFileSync(path.join(fixture.folder, 'get'), `#!/bin/sh\ntouch ran; ${text}\n`, { mode: 0o700 });
  script("printf 'a\\nb\\n\\n'");
  await expect(secretFrom(fixture, command, false)).rejects.toMatchObject({ code: 'protected' });
  expect(existsSync(path.join(fixture.folder, 'ran'))).toBe(false);
  expect([await secretFrom(fixture, command), await secretFrom(fixture, command, false)]).toEqual(['a\nb\n', 'a\nb\n']);
  script('echo other');
  await expect(secretFrom(fixture, command, false)).rejects.toMatchObject({ code: 'protected' });
});

test.each([
  ["sh -c 'echo hunter2; exit 3'", 'exited with 3'],
  ['/no/such/program', 'ENOENT'],
  ['yes hunter2', 'printed more than'],
])('%s fails without showing its output', async (command, cause) => {
  using fixture = stage();
  const { message } = await secretFrom(fixture, command).catch((error) => error);
  expect([message.includes(cause), message.includes('hunter2')], message).toEqual([true, false]);
});
