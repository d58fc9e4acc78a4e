/** Long-running commands on every kind of terminal. The last line shows the result, with a tick only on success. */
import { expect, test } from 'vitest';

import { stage } from './line.ts';

interface Terminal {
  readonly tty?: { readonly isTTY: true; readonly columns?: number };
  readonly env?: Readonly<Record<string, string>>;
  /** Whether the progress line is redrawn in place. */
  readonly redraws: boolean;
}

const TERMINALS: Readonly<Record<string, Terminal>> = {
  'a pipe': { redraws: false },
  'a terminal of 80 columns': { tty: { isTTY: true, columns: 80 }, redraws: true },
  'a terminal of 30 columns': { tty: { isTTY: true, columns: 30 }, redraws: true },
  'a terminal that reports 0 columns': { tty: { isTTY: true, columns: 0 }, redraws: false },
  'a terminal without a size': { tty: { isTTY: true }, redraws: true },
  'TERM=dumb': { tty: { isTTY: true, columns: 80 }, env: { TERM: 'dumb' }, redraws: false },
  CI: { tty: { isTTY: true, columns: 80 }, env: { CI: 'true' }, redraws: false },
};

/** Commands on node[1:3], each with its last line on success and its last line when the cloud refuses one machine. */
const COMMANDS: readonly (readonly [line: string, done: string, partly: string])[] = [
  [
    'create 512mb node[1:3] late[1:3]',
    'Creating machines on local: 3/3 (',
    'Creating machines on local: 2/3, 1 failed (',
  ],
  ['stop node[1:3]', 'Stopping: 3/3 (', 'Stopping: 2/3, 1 failed ('],
  ['kill node[1:3]', 'Killing: 3/3 (', 'Killing: 2/3, 1 failed ('],
  ['restart node[1:3]', 'Restarting: 3/3 (', 'Restarting: 2/3, 1 failed ('],
  ['rm node[1:3] --yes', 'Removing machines: 3/3 (', 'Removing machines: 2/3, 1 failed ('],
  ['cluster rm default --yes', 'Removing machines: 3/3 (', 'Removing machines: 2/3, 1 failed ('],
];

/** Splits terminal output into non-empty lines, treating each redraw as a line break. Joins wrapped lines. */
function lastLines(text: string): string[] {
  return (
    text
      // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
      .replace(/\u001b\[\d+m/g, '')
      .replace(/ *\n +/g, ' ')
      // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
      .replace(/\u001b\[[0-9;?]*[A-Za-z]/g, '\r')
      .split(/[\r\n]+/)
      .map((line) => line.trim())
      .filter((line) => line !== '')
  );
}

/** Returns the problem with one command's progress output, or null. */
async function findProblem(
  terminal: Terminal,
  line: string,
  expectedEnd: string,
  refuses: boolean,
): Promise<string | null> {
  using cli = stage();
  await cli.belt('create', '512mb', 'node[1:3]');
  cli.terminal = terminal.tty;
  Object.assign(cli.env, terminal.env);
  cli.showAfterMs = 0;
  if (refuses) cli.cloud.refused.add('node2').add('late2');
  const { exit, stderr } = await cli.belt(...line.split(' '));
  const ending = lastLines(stderr).findLast((one) => one.includes(expectedEnd));
  if (exit !== (refuses ? 3 : 0)) return `exit ${exit}: ${stderr}`;
  if (ending === undefined || !/\ds\)$/.test(ending)) return `unexpected last line: ${JSON.stringify(stderr)}`;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
  const isDrawn = /[✔✖]|\u001b\[\d*[A-K]/.test(stderr);
  if (isDrawn !== terminal.redraws) return `is ${isDrawn ? '' : 'not '}redrawn: ${JSON.stringify(stderr)}`;
  return !isDrawn || ending.startsWith(refuses ? '✖ ' : '✔ ') ? null : `wrong status mark: ${ending}`;
}

test('the last progress line shows the result', async () => {
  const rows = Object.entries(TERMINALS).flatMap(([name, terminal]) =>
    COMMANDS.flatMap(([line, done, partly]) => [
      { name, terminal, line, expectedEnd: done, refuses: false },
      { name, terminal, line, expectedEnd: partly, refuses: true },
    ]),
  );
  const problems = await Promise.all(
    rows.map(async ({ name, terminal, line, expectedEnd, refuses }) => {
      const why = await findProblem(terminal, line, expectedEnd, refuses);
      return why === null ? [] : [`${line} on ${name}${refuses ? ', partly refused' : ''}: ${why}`];
    }),
  );
  expect(problems.flat()).toEqual([]);
});

test('a command finishes although its spinner cannot be drawn', async () => {
  using cli = stage();
  let attempts = 0;
  const on = () => {
    attempts += 1;
    // The limit ends a spinner that restarts forever, which would also block the test's timeout.
    if (attempts < 100) throw new Error('The terminal is gone');
  };
  cli.terminal = { isTTY: true, columns: 80, on };
  cli.showAfterMs = 0;

  expect(await cli.belt('create', '512mb', 'node[1:3]')).toMatchObject({ exit: 0 });
  expect(attempts).toBeGreaterThan(0);
  expect(attempts).toBeLessThan(100);
});
