/** Causes each situation of the runbook, and runs its commands. Every line that it shows must be printed. */
import { readFileSync } from 'node:fs';

import { CREATE, DEPLOY, edit, lose, ok, setUp, start, WRITE, wait } from './steps.ts';

const PAGE = readFileSync(new URL('../../../docs/guides/runbook.md', import.meta.url), 'utf8');
export const RUNBOOK_CLUSTER = { managers: 3, regions: ['fra1', 'ams3', 'lon1'] };

const destroy = (...nodes) => nodes.map((node) => ({ do: 'destroy', node }));

/** The database has two rows, and its backup has one. */
const SITUATIONS = {
  'One command': { cause: destroy('node1'), rows: 1 },
  'A node is dead': { cause: [{ do: 'power-off', node: 'node3' }], rows: 2 },
  'A node with data is dead': { cause: destroy('node1'), rows: 1 },
  'Quorum is lost': { cause: destroy('mg0', 'mg1'), rows: 2 },
  'A region is dead': { cause: [{ do: 'lose-regions', regions: ['fra1'] }], rows: 1 },
  'Everything is lost': { cause: [lose()], rows: 1 },
  'Your computer is lost': { cause: [{ do: 'lose-computer' }], rows: 2 },
  'The data is bad': { cause: [], rows: 1 },
};

const EXAMPLES = {
  's3://backups/shop': '@bucket',
  'backup.key': '@key',
  '20300101-020000': '@newest',
  'root@203.0.113.5': '@login',
};
/** Times, IDs and the cluster's name differ. */
const VARYING = /2030[\dT:.Z-]+|\bshop\b/;

function stepOf(block) {
  const [command, ...output] = block.trimEnd().split('\n');
  const words = command.split(' ').map((word) => EXAMPLES[word] ?? word);
  return ok(words.join(' '), ...output.map((line) => `^${line.split(VARYING).map(RegExp.escape).join('\\S+')}$`));
}

function storyOf(section) {
  const [title] = section.split('\n');
  const { cause, rows } = SITUATIONS[title];
  const blocks = [...section.matchAll(/```console\n(.*?)```/gs)].flatMap(([, text]) => text.split('$ belt ').slice(1));
  const steps = [
    start('db'),
    setUp(CREATE, WRITE, wait(15), cause, wait(60)),
    blocks.map(stepOf),
    setUp(edit('db', { version: 2 }), DEPLOY, wait(10), { do: 'expect-rows', count: rows }),
  ];
  return [`runbook: ${title}`, steps];
}

const SECTIONS = PAGE.split('\n## ').filter((section) => section.includes('```console'));
export const RUNBOOK_STORIES = Object.fromEntries(SECTIONS.map(storyOf));

for (const title of Object.keys(SITUATIONS))
  if (!(`runbook: ${title}` in RUNBOOK_STORIES)) throw new Error(`The runbook shows no commands for "${title}"`);
