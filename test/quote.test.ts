import { spawnSync } from 'node:child_process';
import * as fc from './property.ts';
import { expect, test } from 'vitest';
import { loginCommand, plainShell, quoteCommand, quoteWord } from '../src/quote.ts';

test.each([
  ['', "''"],
  ['plain-word_1.2:/x@y,z+%', 'plain-word_1.2:/x@y,z+%'],
  ["it's", `'it'\\''s'`],
  ['a b', "'a b'"],
  ['$(rm -rf /)', "'$(rm -rf /)'"],
  ['=ls', "'=ls'"],
  ['~', "'~'"],
  ['node[1:3]', "'node[1:3]'"],
  ['line\nbreak', "'line\nbreak'"],
])('%j is written %s', (word, quoted) => expect(quoteWord(word)).toBe(quoted));

test('a NUL byte is a bug of the caller', () => expect(() => quoteWord('a\0b')).toThrow('NUL'));

test('a shell reads back exactly the words that were quoted', async () => {
  const word = fc
    .string({ unit: 'binary', maxLength: 30 })
    .filter((text) => !text.includes('\0') && text.isWellFormed());
  await fc.assert(
    fc.property(fc.array(word, { minLength: 20, maxLength: 60 }), (words) => {
      const { stdout } = spawnSync('/bin/sh', ['-c', `printf '%s\\0' ${quoteCommand(words)}`], { encoding: 'utf8' });
      expect(stdout.split('\0').slice(0, -1)).toEqual(words);
    }),
    { numRuns: 30 },
  );
});

test.each([
  ['a plain one', 'id -u; echo "$HOME \\n"'],
  [
    'lines, and words that other shells take for theirs',
    `[ ! -e /x ] &&\n  printf '%s!x\\n' 'it' "$((1 + 1))" \`echo b\` a\\\\b;\n\nexit 3\n`,
  ],
  ['one that ends in a backslash', 'echo a\\'],
])('a script for sh passes through the login’s own shell, csh and fish among them: %s', (_what, script) => {
  const line = plainShell(script);
  // What stands between the quotes is to csh and fish what it is to sh.
  expect(line).toMatch(/^sh -c '([^\n!'\\]|\\[^\n!'\\])*'$/);
  const run = (text: string) => {
    const { status, stdout, stderr } = spawnSync('/bin/sh', ['-c', text], { encoding: 'utf8' });
    return { status, stdout, stderr };
  };
  expect(run(line)).toEqual(run(script));
});

const SHELLS = ['sh', 'bash', 'zsh', 'fish', 'tcsh'].filter(
  (shell) => spawnSync(shell, ['-c', 'true'], { env: { PATH: process.env['PATH'] } }).status === 0,
);

test.each(SHELLS)('a login whose shell is %s passes a command’s words on as they are', (shell) => {
  const words = ['', 'a!b', '!', 'c\\\\d', 'e\\', "it's!", "\\'", '$HOME', '{{.ID}}', '%s'];
  for (const sent of [words, [...words, 'two\nlines']]) {
    const line = loginCommand(['/usr/bin/printf', '%s,', ...sent]);
    expect(spawnSync(shell, ['-c', line], { encoding: 'utf8', env: { PATH: process.env['PATH'] } }).stdout).toBe(
      `${sent.join(',')},`,
    );
  }
});
