import { expect, test } from 'vitest';

import { programOutput, runAttached, tryProgram } from '../../src/concurrency/subprocess.ts';

test('passes input and arguments as text', async () => {
  expect(await programOutput('sh', ['-c', 'cat; echo "$0"', '$(id)'], { input: 'a ' })).toBe('a $(id)\n');
});

test.each([
  ['sh', ['-c', 'echo a >&2; echo b >&2; exit 3'], {}, { code: 3, failure: 'b', isTimedOut: false }],
  ['belt-no-such-program', [], {}, { code: null, isMissing: true }],
  ['sleep', ['600'], { timeoutMs: 1 }, { code: null, isTimedOut: true }],
  ['yes', [], { maxBytes: 10 }, { code: null, stdout: 'y\n'.repeat(5) }],
])('reports how %s failed', async (program, args, options, result) => {
  expect(await tryProgram(program, args, options)).toMatchObject(result);
});

test('an attached program reports the signal that ended it', async () => {
  expect(await runAttached('sh', ['-c', 'kill $$'], { input: '' })).toEqual({ code: null, signal: 'TERM' });
});
