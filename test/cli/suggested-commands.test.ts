/** Every command that a hint in the sources suggests is one that belt accepts, with and without machines. */
import { globSync, readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';

import { parseLine } from '../../src/cli/args/parse.ts';
import { splitLine } from '../../src/cli/args/split.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { cmd, formatCommand, withoutDestructive } from '../../src/hint.ts';
import { fillPlaceholders } from '../../src/workspace/hints/placeholders.ts';

// The CLI replaces an agent's hints with its own, so they are never suggested.
const sources = globSync('{src,drivers}/**/*.ts')
  .filter((path) => !path.startsWith('src/swarm-agent/'))
  .map((path) => ({ path, text: readFileSync(path, 'utf8') }));

const OPTIONAL_ARGUMENTS = / \$\{[^}]*\['[^}]*\}/g;

/** The belt commands of all hints, with a machine name for each value. */
const commands = sources.flatMap(({ path, text }) =>
  [...text.matchAll(/\bcmd`(belt (?:[^`$]|\$\{[^`{}]*\})+)`/g)]
    // These commands are only known at run time.
    .filter(([, command]) => !/^belt (swarm |group )?\$\{/.test(command))
    .map(([, command]) => ({
      path,
      command: cmd([command.replace(OPTIONAL_ARGUMENTS, '').replace(/\$\{[^}]*\}/g, 'node1')]),
    })),
);

const FULL = {
  cluster: 'default',
  machines: ['mg0', 'node1', 'node2', 'node3'],
  datacenters: { mg0: 'local:a', node1: 'local:a', node2: 'local:a', node3: 'local:b' },
  managers: ['mg0'],
};
const EMPTY = { cluster: 'default', machines: [], managers: [] };

// Loading the modules of all commands takes most of the time.
beforeAll(() => Promise.all(ALL_COMMANDS.map((entry) => entry.load())), 120_000);

test.each([
  ['with machines', FULL],
  ['in an empty folder', EMPTY],
])('every suggested command is accepted, %s', async (_where, known) => {
  expect(commands).not.toEqual([]);
  const problems = [];
  for (const { path, command } of commands) {
    const filled = fillPlaceholders(withoutDestructive(command), known);
    // A shell operator ends the arguments.
    const end = filled.findIndex((argument) => typeof argument !== 'string');
    if (filled[end]?.placeholder) problems.push(`${path}: ${formatCommand(filled)} has a placeholder`);
    try {
      const { entry, own, rest } = splitLine(filled.slice(1, end < 0 ? undefined : end), ALL_COMMANDS);
      if (entry !== null) await parseLine(entry, (await entry.load()).command, own, rest);
    } catch (error) {
      problems.push(`${path}: ${formatCommand(filled)}: ${error.message}`);
    }
  }
  expect(problems).toEqual([]);
});

test('no hint has a command as its text, where it would not be offered as the next command', () => {
  expect(sources.filter(({ text }) => /\bhint: ['"`]belt [a-z -]+['"`]/.test(text)).map(({ path }) => path)).toEqual(
    [],
  );
});
