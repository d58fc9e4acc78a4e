/**
 * Prints the key under which `.ci/full` keeps its results. It is a hash of every file in the current commit, except
 * for the documentation that none of the gate's tests reads.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';

import { DEFERRED } from '../test/suites.ts';

/** The Markdown files of templates and examples are part of the product. */
const DOCUMENTATION = /^(docs\/.*|[^/]+\.md|(bench|test)\/.*README\.md)$/;

/** The other `*.test.ts` files belong to `.ci/run`, which keeps no results. */
function canRunInGate(file: string): boolean {
  if (!/^test\/.*\.ts$/.test(file)) return false;
  return !file.endsWith('.test.ts') || DEFERRED.includes(file) || /^test\/(crash|security)\//.test(file);
}

const pathOf = (entry: string): string => entry.slice(entry.indexOf('\t') + 1);

const entries = execFileSync('git', ['ls-tree', '-rz', 'HEAD'], { encoding: 'utf8', maxBuffer: 2 ** 26 }).split('\0');
const tests = entries
  .map(pathOf)
  .filter(canRunInGate)
  .map((file) => readFileSync(file, 'utf8'))
  .join('\n');

/** A test that reads a page has its path at the end of a string. */
const affectsGate = (file: string): boolean => !DOCUMENTATION.test(file) || tests.includes(`${file}'`);

const hashed = entries.filter((entry) => affectsGate(pathOf(entry)));
console.log(createHash('sha256').update(hashed.join('\0')).digest('hex').slice(0, 16));
