/**
 * Every belt command in a message, a script or the dashboard exists, with its flags. Such text often omits the
 * arguments. `suggested-commands.test.ts` parses the complete commands of hints.
 */
import { globSync, readFileSync, statSync } from 'node:fs';
import { expect, test } from 'vitest';

import { GLOBAL_OPTIONS } from '../../src/cli/args/global-options.ts';
import { splitLine } from '../../src/cli/args/split.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';

const FILES = globSync('{src,drivers,dashboard,templates}/**/*', { exclude: ['**/node_modules', '**/*.md'] });
/** Comments, and the titles of systemd units. */
const COMMENT = /^\s*(\/\/|\/?\*|#|Description=).*/gm;
const VALUE = /\$\{[^`{}]*\}/g;
/** A command ends at a quote, an operator or punctuation. A quoted argument belongs to it. */
const MENTION =
  /(?<![\w./$-]|--\w+ )belt (?=((?:[\w=/<>[\]@$%*-]|[.,:](?=[\w/$-])| '[^' ]+'| "[^" ]+"| (?![<>] |belt ))+))/g;
/** In these places, the word after `belt` can only be a command. */
const INTRODUCTION = /(cmd`|\b([Rr]e)?[Rr]un:? |next: |<code>|\\`|\$\(|&& )$/;
/** What belt is or does, at the start of a sentence. */
const PROSE = /^(\w+s|can|cannot|only|did|would|no|agent|sealing)$/;
/** The sentence continues after the command. */
const CONJUNCTIONS = ['and', 'or', 'then', 'with', 'without', 'to', 'for', 'if', 'but', 'instead', 'in', 'on'];
const FIRST_WORDS = new Set(ALL_COMMANDS.map(({ path }) => path.split(' ')[0]));

function commandsIn(source) {
  const text = source.replace(COMMENT, '').replace(VALUE, 'VALUE');
  return [...text.matchAll(MENTION)].flatMap(({ 1: line, index }) => {
    const words = line.trim().split(/ +/);
    const before = text.slice(Math.max(0, index - 10), index);
    const startsString = /['`]$/.test(before) && !PROSE.test(words[0]);
    const isCommand = FIRST_WORDS.has(words[0]) || /^--\w/.test(words[0]) || startsString || INTRODUCTION.test(before);
    const end = words.findIndex((word) => CONJUNCTIONS.includes(word));
    return isCommand ? [words.slice(0, end < 0 ? undefined : end)] : [];
  });
}

/** `-it` has two flags. */
const flagsIn = (word) =>
  /^-[a-z]+$/.test(word) ? [...word.slice(1)] : (/^--([a-z][a-z\d-]*)([=<]|$)/.exec(word)?.[1] ?? []);

/** Null if the command and its flags exist, or if its name is only known at run time. */
async function problemOf(words) {
  let line;
  try {
    line = splitLine(words, ALL_COMMANDS);
  } catch ({ message }) {
    return /'[^']*[A-Z$<[%][^']*'/.test(message.split('. ')[0]) ? null : message;
  }

  const { options } = line.entry === null ? { options: { version: {}, all: {} } } : (await line.entry.load()).command;
  const known = Object.entries({ ...options, ...GLOBAL_OPTIONS, help: { alias: 'h' } }).flatMap(
    ([name, { alias = [], type }]) => [name, alias, type === 'boolean' ? `no-${name}` : []].flat(),
  );
  const flags = line.own.flatMap(flagsIn);
  const unknown = flags.find((flag) => !known.includes(flag));
  return unknown === undefined ? null : `Unknown flag ${unknown}`;
}

async function problemsIn(source) {
  const problems = [];
  for (const words of commandsIn(source)) {
    const problem = await problemOf(words);
    if (problem !== null) problems.push(`belt ${words.join(' ')}: ${problem}`);
  }
  return problems;
}

test.each([
  ["'Run belt swarm rebuild --create, and wait'", 0],
  ["'belt cannot reach it'", 0],
  ["'Run belt service exec -it web -- ls --color.'", 0],
  ["'Run belt swarm rebild first'", 1],
  ["'Run belt recovr'", 1],
  ['echo "Try belt backup restore latest --craete."', 1],
  ['<code>belt doctor --stirct</code>', 1],
])('%s has %i wrong commands', async (source, count) => {
  expect(await problemsIn(source)).toHaveLength(count);
});

test('every belt command outside the documentation exists, with its flags', async () => {
  const problems = [];
  for (const file of FILES.filter((one) => statSync(one).isFile()))
    for (const problem of await problemsIn(readFileSync(file, 'utf8'))) problems.push(`${file}: ${problem}`);
  expect(problems).toEqual([]);
});
