import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';

import { findLocalFile, withComposeFile } from '../../../src/operations/docker/local-files.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-files-'));
writeFileSync(path.join(folder, 'stack.yml'), 'services: {}\n');
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  ['stack deploy -c stack.yml web', 'stack deploy -c - web'],
  ['stack deploy --compose-file=stack.yml --prune web', 'stack deploy -c - --prune web'],
])('%s: sends the file on stdin', async (command, sent) => {
  const { words, stdin } = withComposeFile(command.split(' '), folder);
  expect([words.join(' '), stdin === null ? null : await text(stdin)]).toEqual([sent, 'services: {}\n']);
});

test.each(['stack deploy -c over-there.yml web', 'stack deploy -c stack.yml -c stack.yml web', 'stack ls', 'ps'])(
  '%s: is passed unchanged',
  (command) => expect(withComposeFile(command.split(' '), folder)).toEqual({ words: command.split(' '), stdin: null }),
);

test('does not send an unreadable Compose file', () => {
  // Opening this file succeeds, but reading its first byte fails.
  expect(() => withComposeFile(['stack', 'deploy', '-c', '/proc/self/mem', 'web'], folder)).toThrow('EIO');
});

test('detects a local file in a command', () => {
  expect(findLocalFile(['config', 'create', 'web', 'stack.yml'], folder)).toBe('stack.yml');
  expect(findLocalFile(['run', '--env-file=stack.yml', 'x'], folder)).toBe('stack.yml');
  expect(findLocalFile(['run', '-v', '/etc:/etc', 'nginx'], folder)).toBeNull();
});

test.each([
  'run --rm bb /bin/sh -c false',
  'exec web /bin/sh',
  'container run bb /bin/sh',
  'service create bb /bin/sh',
])('%s: does not treat the container’s command as a local file', (command) =>
  expect(findLocalFile(command.split(' '), folder)).toBeNull(),
);
