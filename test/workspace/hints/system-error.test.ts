/** A local system error comes with a command that shows the cause. */
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { formatCommand } from '../../../src/hint.ts';
import { readSystemError } from '../../../src/workspace/hints/system-error.ts';

const refused = (code: string, file?: string): Error => Object.assign(new Error(`${code}: no`), { code, path: file });

test.each<[Error, string, string, string]>([
  [refused('ENOSPC'), 'disk', 'disk space', 'df -h . ~'],
  [refused('ENOSPC', '/full.age'), 'disk', 'disk space', 'df -h /'],
  [refused('EACCES', path.join(tmpdir(), 'nowhere/at/all')), 'failed', 'can write to', `ls -ld ${tmpdir()}`],
  [refused('EMFILE'), 'failed', 'open files', 'ulimit -n 65536'],
])('%s', (error, code, advice, command) => {
  const { message, hint, ...rest } = readSystemError(error);
  expect([rest.code, message, hint.commands.map(formatCommand)]).toEqual([code, error.message, [command]]);
  expect(hint).toMatchObject({ text: expect.stringContaining(advice), verbatim: true });
});

test('passes an internal error through unchanged', () => {
  const bug = new TypeError('x is undefined');
  expect(readSystemError(bug)).toBe(bug);
});
