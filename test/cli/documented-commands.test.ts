/** belt accepts every command and every example of its settings in the documentation. */
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';

import { driverBlocks } from '../../drivers/registry.ts';
import { parseLine } from '../../src/cli/args/parse.ts';
import { splitLine } from '../../src/cli/args/split.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { readClusterFile } from '../../src/config/cluster-file.ts';

const ROOT = path.join(import.meta.dirname, '../..');
const PAGES = globSync(['README.md', 'docs/**/*.md', 'templates/**/README.md'], { cwd: ROOT });
const BLOCK = /^ *```(\w*)\n([\s\S]*?)^ *```$/gm;
/** Prose names a command without its arguments, or with placeholders. */
const ABBREVIATED = /^Missing argument|requires a (value|number)$|^Invalid value '[A-Z]|^Wrong argument order/;
/** Top-level keys of Compose files, CI pipelines and Prometheus. */
const OTHER_FORMATS = ['services', 'volumes', 'secrets', 'jobs', 'deploy', 'scrape_configs'];
/** What a partial example leaves out. */
const GROUPS = { managers: { role: 'manager', topology: '1/1', size: '2gb' }, web: { count: 1, size: '2gb' } };

function commandsIn(text) {
  const scripts = [...text.matchAll(BLOCK)].flatMap(([, language, body]) => {
    if (language === 'console') return body.match(/(?<=^\w*\$ ).*\n/gm);
    return /^(sh|yaml)$/.test(language) ? body : [];
  });
  const examples = scripts
    .join('')
    .replaceAll('\\\n', ' ')
    .matchAll(/(?:^ *(?:- )?|run: |\$\(|[|;] |&& )(?:sudo |\w+=\S* )*belt (?=(.*))/gm);
  const mentions = text.replace(BLOCK, '').matchAll(/`belt\s([^`]+)`/g);
  return [...[...examples].map(([, line]) => [line, true]), ...[...mentions].map(([, line]) => [line, false])];
}

/** The arguments up to the first operator or comment of the shell, or the first optional part of a synopsis. */
function wordsOf(line) {
  const words = line.match(/(?:'[^']*'|"[^"]*"|[^\s'");])+|[);]/g);
  const end = words.findIndex((word) => /^([#|&<>);[…]|\d>|\\\|)/.test(word));
  return words.slice(0, end < 0 ? undefined : end).map((word) => word.replaceAll(/['"]|\\?\|.*/g, ''));
}

test('belt parses the commands of every page', async () => {
  const problems = [];
  const parsed = new Set();
  for (const page of PAGES)
    for (const [line, isComplete] of commandsIn(readFileSync(path.join(ROOT, page), 'utf8'))) {
      if (/^[A-Z]/.test(line)) continue;
      try {
        const { entry, own, rest } = splitLine(wordsOf(line), ALL_COMMANDS);
        if (entry !== null) await parseLine(entry, (await entry.load()).command, own, rest);
        parsed.add(entry?.path);
      } catch ({ message }) {
        if (isComplete || !ABBREVIATED.test(message)) problems.push(`${page}: belt ${line}: ${message}`);
      }
    }
  expect(problems).toEqual([]);
  expect(parsed).toContain('backup restore');
});

/** Interactive zsh has no comments, and refuses a pattern that matches no file. Both shells redirect at `<NAME>`. */
function failsWhenPasted(line) {
  if (/^\s*#/.test(line)) return /['"`;&|<>$()[\]*?!]/.test(line);

  const unquoted = line.replaceAll(/'[^']*'|"[^"]*"/g, 'quoted');
  return /\s#|[[\]?]|<[\w-]+>|\w\([^)]/.test(unquoted);
}

test('every command block can be pasted into bash and interactive zsh', () => {
  const linesOf = ([, language, body]) => {
    if (language === 'console') return body.match(/(?<=^\w*\$ ).*/gm);
    return language === 'sh' ? body.split('\n') : [];
  };
  const problems = [...PAGES, 'CONTRIBUTING.md'].flatMap((page) =>
    [...readFileSync(path.join(ROOT, page), 'utf8').matchAll(BLOCK)]
      .flatMap(linesOf)
      .filter(failsWhenPasted)
      .map((line) => `${page}: ${line}`),
  );
  expect(problems).toEqual([]);
});

test('the settings in the guides are valid in a cluster file', async () => {
  const blocks = await driverBlocks();
  const problems = [];
  const checked = new Set();
  for (const page of globSync('docs/guides/*.md', { cwd: ROOT }))
    for (const [, language, body] of readFileSync(path.join(ROOT, page), 'utf8').matchAll(BLOCK)) {
      const example = language === 'yaml' && !body.startsWith('#cloud-config') ? parse(body) : null;
      if (example === null || Object.keys(example).some((key) => OTHER_FORMATS.includes(key))) continue;

      const content = stringify({ ...example, groups: { ...GROUPS, ...example.groups } });
      try {
        readClusterFile({ name: page, content }, blocks);
        checked.add(page);
      } catch ({ message }) {
        problems.push(message);
      }
    }
  expect(problems).toEqual([]);
  expect(checked).toContain('docs/guides/https.md');
});
