/** Lists the one-line mutations of the data, move, backup and restore code, and draws a sample. */
import { globSync, readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';

import { parse } from 'acorn';

import { Random } from '../sim/random.ts';

export const TARGETS = [
  'src/{planning,swarm}/{volumes,backups}/**/*.ts',
  'src/planning/{recovery,disks}/*.ts',
  'src/operations/disks/*.ts',
  'src/operations/{volumes,backup,backup-schedules}/**/*.ts',
  'src/operations/backup-store/{list-backups,formats/*}.ts',
];

const swaps = (...pairs) => new Map(pairs.flatMap((pair) => [pair.split(' '), pair.split(' ').toReversed()]));
const OPERATORS = swaps('=== !==', '< >=', '> <=', '&& ||', '+ -');
const METHODS = swaps('find findLast', 'some every', 'min max');

/** Yields `[expression, replacement, isCondition]` for a node. `textOf` returns a node's source. */
function* changesOf(node, textOf) {
  const { type, operator, left, right, callee, expression } = node;
  if (/^(Binary|Logical)/.test(type) && OPERATORS.has(operator))
    yield [node, `(${textOf(left)}) ${OPERATORS.get(operator)} (${textOf(right)})`];
  if (operator === '!') yield [node, `!${textOf(node)}`];
  if (type === 'Literal' && typeof node.value === 'boolean') yield [node, String(!node.value)];
  if (type === 'IfStatement' || type === 'ConditionalExpression') yield [node.test, 'false', true];
  if (type === 'ExpressionStatement' && expression.callee?.type !== 'Super') yield [expression, 'undefined'];

  const method = callee?.property;
  if (METHODS.has(method?.name))
    yield [
      node,
      textOf({ start: node.start, end: method.start }) +
        METHODS.get(method.name) +
        textOf({ start: method.end, end: node.end }),
    ];
}

function* nodesInFunctions(node, isInside = false) {
  if (isInside) yield node;
  for (const child of Object.values(node).flat())
    if (typeof child?.type === 'string') yield* nodesInFunctions(child, isInside || node.type.includes('Function'));
}

/** A file's code with spaces in place of its types. */
export const codeOf = (file) => stripTypeScriptTypes(readFileSync(file, 'utf8'));

function mutationsIn(file) {
  const code = codeOf(file);
  const textOf = ({ start, end }) => code.slice(start, end);
  return nodesInFunctions(parse(code, { ecmaVersion: 'latest', sourceType: 'module', locations: true }))
    .flatMap((node) => changesOf(node, textOf))
    .filter(([{ loc }]) => loc.start.line === loc.end.line)
    .map(([{ start, end, loc }, to, isCondition]) => {
      return { file, line: loc.start.line, start, end, from: code.slice(start, end), to, isCondition };
    })
    .toArray();
}

/** At most one mutation of each line is drawn. IDs start at 1. */
export function sampleMutations(seed, count) {
  const random = new Random(seed, 'mutations');
  let left = globSync(TARGETS).toSorted().flatMap(mutationsIn);
  const total = left.length;

  const sample = [];
  while (sample.length < count && left.length > 0) {
    const drawn = random.pick(left);
    sample.push({ ...drawn, id: sample.length + 1 });
    left = left.filter(({ file, line }) => file !== drawn.file || line !== drawn.line);
  }
  return { total, sample };
}
