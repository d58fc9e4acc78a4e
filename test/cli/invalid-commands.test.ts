/**
 * Hundreds of invalid commands. Each is rejected with a suggestion that works in this cluster, and no suggestion is
 * destructive.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { DESTRUCTIVE } from '../../src/hint.ts';
import { ERROR_CODES } from '../../src/errors.ts';
import { type Stage, stage } from './line.ts';

let on: Stage;
beforeAll(async () => {
  on = stage();
  await on.belt('create', '512mb', 'mg0', 'node[1:3]');
});
afterAll(() => on[Symbol.dispose]());

/** Splits a command into arguments as a shell would, without the leading `belt`. */
function wordsOf(line: string): string[] {
  return [...line.matchAll(/'((?:[^'])*)'|(\S+)/g)].map(([, inner, plain]) => inner ?? plain ?? '').slice(1);
}

/** Returns the problem with a suggested command, or null if it works as printed. */
async function findProblem(line: string): Promise<string | null> {
  if (!line.startsWith('belt '))
    return /^(curl|chmod|read|df|ls|export|unset|az) /.test(line) ? null : 'is not a command';
  if (/[A-Z]{3,}|…/.test(line)) return 'has a placeholder';
  const words = wordsOf(line);
  const path = [words.slice(0, 2).join(' '), words[0] ?? ''].find((one) => DESTRUCTIVE.has(one));
  if (path !== undefined && !words.includes('--help')) return `suggests ${path}`;
  // These commands would hang connecting to the in-memory cloud's machines, so only check that they parse.
  if (/^(swarm|ssh|exec|logs|docker|bootstrap|env|certs|cp)$/.test(words[0] ?? ''))
    words.splice(words[0] === 'swarm' || words[0] === 'certs' ? 2 : 1, Infinity, '--help');
  // This command requires a Compose project and Docker Compose.
  if (line.startsWith('belt stack config')) words.push('--help');
  // This command requires a configured webhook.
  if (line.startsWith('belt notify enable')) words.push('--help');
  // This command requires a backup.
  if (line.startsWith('belt backup script')) words.push('--help');
  // This command serves until it is interrupted.
  if (words[0] === 'dashboard') words.push('--help');
  // A dry run validates a create without adding machines.
  if (words[0] === 'create') words.push('--dry-run');
  const { exit, stderr } = await on.belt(...words);
  return exit === 2 ? `is refused itself: ${stderr}` : null;
}

/** Invalid flags for every command. */
const WRONG: string[][] = ALL_COMMANDS.flatMap(({ path, rest }) => {
  const words = path.split(' ');
  if (rest === 'all') return [];
  const flags = [['--frobnicate'], ['--jsn'], ['--json=maybe'], ['--cluster'], ['--driver', 'gce', 'x']];
  return flags.map((flag) => (rest === 'after-name' ? [...flag, ...words, 'mg0'] : [...words, ...flag]));
});

describe('invalid commands', () => {
  test('every command refuses invalid flags and suggests a valid command', async () => {
    expect(WRONG).not.toEqual([]);
    const problems: string[] = [];
    for (const words of WRONG) {
      const { exit, stderr } = await on.belt(...words);
      const line = /^next: (.*)$/m.exec(stderr)?.[1] ?? '';
      const why = exit === 0 ? 'succeeded' : await findProblem(line);
      if (why !== null) problems.push(`${words.join(' ')} → ${line}: ${why}`);
    }
    expect(problems).toEqual([]);
  });

  test('mistyped commands never get a destructive suggestion', async () => {
    const mistyped = ALL_COMMANDS.flatMap(({ path }) => {
      const [first = '', second] = path.split(' ');
      const at = (word: string): string[] => [
        word.slice(0, -1) + word.slice(-1).repeat(2),
        word.slice(1),
        `${word[1]}${word[0]}${word.slice(2)}`,
      ];
      return second === undefined
        ? at(first).map((word) => [word, 'node1'])
        : at(second).map((word) => [first, word, 'node1']);
    });
    expect(mistyped).not.toEqual([]);
    const problems: string[] = [];
    for (const words of mistyped) {
      const { exit, stderr } = await on.belt(...words);
      const line = /^next: (.*)$/m.exec(stderr)?.[1] ?? '';
      const path = [wordsOf(line).slice(0, 2).join(' '), wordsOf(line)[0] ?? ''].find((one) => DESTRUCTIVE.has(one));
      if (path !== undefined && !line.endsWith('--help')) problems.push(`${words.join(' ')} (${exit}) → ${line}`);
    }
    expect(problems).toEqual([]);
    expect(on.cloud.names()).toEqual(['mg0', 'node1', 'node2', 'node3']);
  });
});

describe('the table of errors', () => {
  test.each(Object.entries(ERROR_CODES))(
    '%s suggests a command that works in this cluster',
    async (_code, { next }) => {
      expect(await findProblem(next)).toBeNull();
    },
  );

  // These two wait 15 seconds for machines that refuse connections.
  test.concurrent('belt ssh exits with the same code as ssh, and still suggests a command', async () => {
    const { exit, stderr } = await on.belt('--cluster', 'default', 'ssh', 'node1');
    expect([exit, stderr]).toEqual([
      255,
      expect.stringMatching(/Check that the machine is running\.\nnext: belt --cluster default ls\n$/),
    ]);
  });

  test.concurrent('a command that fails on several machines also prints a JSON error', async () => {
    const { exit, stderr, stdout } = await on.belt('--cluster', 'default', 'exec', 'node[1:2]', '--json', '--', 'true');
    expect([exit, JSON.parse(stdout), JSON.parse(stderr.trimEnd().split('\n').at(-1) ?? '')]).toEqual([
      1,
      [expect.objectContaining({ name: 'node1' }), expect.objectContaining({ name: 'node2' })],
      expect.objectContaining({ code: 'remote_command', exit: 1 }),
    ]);
  });

  test('--json prints an error as JSON with code, message, next and exit', async () => {
    const { exit, stderr, stdout } = await on.belt('--cluster', 'default', 'ip', 'nobody', '--json');
    expect([exit, stdout, JSON.parse(stderr)]).toEqual([
      1,
      '',
      {
        code: 'unknown_machine',
        message: expect.stringContaining('nobody not found in cluster default'),
        machine: null,
        next: 'belt --cluster default ls',
        exit: 1,
      },
    ]);
  });
});
