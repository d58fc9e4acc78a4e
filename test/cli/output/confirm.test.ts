import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';

import { ask } from '../../../src/cli/output/confirm.ts';

test.each([
  ['yes\n', true, 'Sure? [y/N] '],
  ['nein\n', false, 'Sure? [y/N] '],
  // Ctrl-D prints no newline, and later output must not appear on the prompt's line.
  ['', false, 'Sure? [y/N] \n'],
])('%j', async (typed, answer, written) => {
  const input = new PassThrough();
  let output = '';
  input.end(typed);
  expect(await ask(input, (text) => void (output += text), 'Sure?')).toBe(answer);
  expect(output).toBe(written);
});

test('Ctrl-C cancels the prompt and prints a newline', async () => {
  const stop = new AbortController();
  let output = '';
  const pending = ask(new PassThrough(), (text) => void (output += text), 'Sure?', stop.signal);
  setTimeout(() => stop.abort(new Error('stopped')), 10);
  await expect(pending).rejects.toThrow('stopped');
  expect(output).toBe('Sure? [y/N] \n');
});
