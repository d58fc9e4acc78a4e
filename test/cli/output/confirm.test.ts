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
  let said = '';
  input.end(typed);
  expect(await ask(input, (text) => void (said += text), 'Sure?')).toBe(answer);
  expect(said).toBe(written);
});

test('Ctrl-C cancels the prompt and prints a newline', async () => {
  const stop = new AbortController();
  let said = '';
  const asked = ask(new PassThrough(), (text) => void (said += text), 'Sure?', stop.signal);
  setTimeout(() => stop.abort(new Error('stopped')), 10);
  await expect(asked).rejects.toThrow('stopped');
  expect(said).toBe('Sure? [y/N] \n');
});
