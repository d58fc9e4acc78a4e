/**
 * Hundreds of invalid commands. Each is rejected with a suggestion that works in this cluster, and no suggestion is
 * destructive.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { DESTRUCTIVE } from '../../src/hint.ts';
import { ERROR_CODES } from '../../src/errors.ts';
import { type Stage, stage } from './line.ts';

let cli: Stage;
beforeAll(async () => {
  cli = stage();
  await cli.belt('create', '512mb', 'mg0', 'node[1:3]');
});
afterAll(() => cli[Symbol.dispose]());

/** Splits a command into arguments as a shell would, without the leading `belt`. */
function argsOf(command: string): string[] {
  return [...command.matchAll(/'((?:[^'])*)'|(\S+)/g)].map(([, inner, plain]) => inner ?? plain ?? '').slice(1);
}

/** Returns the problem with a suggested command, or null if it works as printed. */
async function findProblem(command: string): Promise<string | null> {
  if (!command.startsWith('belt '))
    return /^(curl|chmod|read|df|ls|export|unset|az) /.test(command) ? null : 'is not a command';
  if (/[A-Z]{3,}|…/.test(command)) return 'has a placeholder';
  const args = argsOf(command);
  const path = [args.slice(0, 2).join(' '), args[0] ?? ''].find((one) => DESTRUCTIVE.has(one));
  if (path !== undefined && !args.includes('--help')) return `suggests ${path}`;
  // These commands would hang connecting to the in-memory cloud's machines, so only check that they parse.
  if (/^(swarm|ssh|exec|logs|docker|bootstrap|env|certs|cp)$/.test(args[0] ?? ''))
    args.splice(args[0] === 'swarm' || args[0] === 'certs' ? 2 : 1, Infinity, '--help');
  // This command requires a Compose project and Docker Compose.
  if (command.startsWith('belt stack config')) args.push('--help');
  // This command requires a configured webhook.
  if (command.startsWith('belt notify enable')) args.push('--help');
  // This command requires a backup.
  if (command.startsWith('belt backup script')) args.push('--help');
  // This command serves until it is interrupted.
  if (args[0] === 'dashboard') args.push('--help');
  // A dry run validates a create without adding machines.
  if (args[0] === 'create') args.push('--dry-run');
  const { exit, stderr } = await cli.belt(...args);
  return exit === 2 ? `is refused itself: ${stderr}` : null;
}

/** Invalid flags for every command. */
const INVALID_COMMANDS: string[][] = ALL_COMMANDS.flatMap(({ path, rest }) => {
  const args = path.split(' ');
  if (rest === 'all') return [];
  const flags = [['--frobnicate'], ['--jsn'], ['--json=maybe'], ['--cluster'], ['--driver', 'gce', 'x']];
  return flags.map((flag) => (rest === 'after-name' ? [...flag, ...args, 'mg0'] : [...args, ...flag]));
});

describe('invalid commands', () => {
  test('every command refuses invalid flags and suggests a valid command', async () => {
    expect(INVALID_COMMANDS).not.toEqual([]);
    const problems: string[] = [];
    for (const args of INVALID_COMMANDS) {
      const { exit, stderr } = await cli.belt(...args);
      const command = /^next: (.*)$/m.exec(stderr)?.[1] ?? '';
      const why = exit === 0 ? 'succeeded' : await findProblem(command);
      if (why !== null) problems.push(`${args.join(' ')} → ${command}: ${why}`);
    }
    expect(problems).toEqual([]);
  });

  test('mistyped commands never get a destructive suggestion', async () => {
    const mistyped = ALL_COMMANDS.flatMap(({ path }) => {
      const [first = '', second] = path.split(' ');
      const typosOf = (word: string): string[] => [
        word.slice(0, -1) + word.slice(-1).repeat(2),
        word.slice(1),
        `${word[1]}${word[0]}${word.slice(2)}`,
      ];
      return second === undefined
        ? typosOf(first).map((word) => [word, 'node1'])
        : typosOf(second).map((word) => [first, word, 'node1']);
    });
    expect(mistyped).not.toEqual([]);
    const problems: string[] = [];
    for (const args of mistyped) {
      const { exit, stderr } = await cli.belt(...args);
      const command = /^next: (.*)$/m.exec(stderr)?.[1] ?? '';
      const path = [argsOf(command).slice(0, 2).join(' '), argsOf(command)[0] ?? ''].find((one) =>
        DESTRUCTIVE.has(one),
      );
      if (path !== undefined && !command.endsWith('--help')) problems.push(`${args.join(' ')} (${exit}) → ${command}`);
    }
    expect(problems).toEqual([]);
    expect(cli.cloud.names()).toEqual(['mg0', 'node1', 'node2', 'node3']);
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
    const { exit, stderr } = await cli.belt('--cluster', 'default', 'ssh', 'node1');
    expect([exit, stderr]).toEqual([
      255,
      expect.stringMatching(/Check that the machine is running\.\nnext: belt --cluster default ls\n$/),
    ]);
  });

  test.concurrent('a command that fails on several machines also prints a JSON error', async () => {
    const { exit, stderr, stdout } = await cli.belt(
      '--cluster',
      'default',
      'exec',
      'node[1:2]',
      '--json',
      '--',
      'true',
    );
    expect([exit, JSON.parse(stdout), JSON.parse(stderr.trimEnd().split('\n').at(-1) ?? '')]).toEqual([
      1,
      [expect.objectContaining({ name: 'node1' }), expect.objectContaining({ name: 'node2' })],
      expect.objectContaining({ code: 'remote_command', exit: 1 }),
    ]);
  });

  test('--json prints an error as JSON with code, message, next and exit', async () => {
    const { exit, stderr, stdout } = await cli.belt('--cluster', 'default', 'ip', 'nobody', '--json');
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
