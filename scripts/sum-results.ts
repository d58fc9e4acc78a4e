/**
 * `sum-results.ts FOLDER SECONDS CPU_SECONDS` ends a CI run with its times, its failures and
 * `N passed, N failed, N skipped`. FOLDER has the `steps.tsv` and `cpu.tsv` of `.ci/steps.sh`. A missing or empty report
 * is a failure, and so is a skip that `test/skips.json` does not list. Failures come last, because often only the end of
 * a log is kept. Those of earlier runs on the same commit, in `earlier-failures.tsv`, are listed too, but do not count.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { JsonTestResult, JsonTestResults } from 'vitest/node';

interface AllowedSkip {
  readonly file?: string;
  /** A part of the test's full name. */
  readonly title?: string;
  /** The step that runs the test instead, and must not skip it. */
  readonly runsIn?: string;
  readonly reason: string;
}

const SLOWEST_FILES = 25;
const EXCERPT = { head: 3, tail: 9, columns: 600 } as const;
/** A stack frame in Node.js or a package. */
const FOREIGN_FRAME = /^\s+at .*(node:|node_modules\/|<anonymous>\)$)/;
const ALLOWED = JSON.parse(readFileSync(new URL('../test/skips.json', import.meta.url), 'utf8')) as AllowedSkip[];

const failures: string[] = [];
const skipReasons: string[] = [];
const fileTimes: { readonly seconds: number; readonly cpu: number; readonly label: string }[] = [];
let passed = 0;

/** Keeps both ends of a long message, because a command prints its error after its progress. */
function excerpt(message: string): string[] {
  const lines = message
    .split('\n')
    .filter((line) => line.trim() !== '' && !FOREIGN_FRAME.test(line))
    .map((line) => line.slice(0, EXCERPT.columns));
  if (lines.length <= EXCERPT.head + EXCERPT.tail) return lines;
  return [...lines.slice(0, EXCERPT.head), '...', ...lines.slice(-EXCERPT.tail)];
}

function fail(what: string, message = ''): void {
  failures.push([what, ...excerpt(message)].join('\n    '));
}

function listedReason(step: string, file: string, name: string): string | undefined {
  return ALLOWED.find((skip) => (skip.file ?? file) === file && name.includes(skip.title ?? '') && skip.runsIn !== step)
    ?.reason;
}

/** Each test has the total of its file so far, from `test/cpu-time.ts`. */
function cpuOf({ assertionResults }: JsonTestResult): number {
  const totals = assertionResults.map(({ meta }) => (meta as { fileCpuSeconds?: number })?.fileCpuSeconds ?? 0);
  return Math.round(Math.max(0, ...totals));
}

function addFile(step: string, result: JsonTestResult): void {
  const file = result.name.replace(/^.*\/(?=test\/)/, '');
  const hasFailed = result.status === 'failed';
  const failuresBefore = failures.length;
  const seconds = Math.round((result.endTime - result.startTime) / 1000);
  fileTimes.push({ seconds, cpu: cpuOf(result), label: `${file} (${step})` });
  for (const { status, fullName, failureMessages } of result.assertionResults) {
    if (status === 'passed') passed += 1;
    else if (status === 'failed') fail(`${file}: ${fullName}`, failureMessages?.[0]);
    else {
      const reason = listedReason(step, file, fullName) ?? (hasFailed ? 'An earlier test or hook failed.' : '');
      if (reason) skipReasons.push(reason);
      else fail(`${file}: ${fullName}`, `Skipped in step ${step}, which test/skips.json does not allow.`);
    }
  }
  if (result.message || (hasFailed && failures.length === failuresBefore)) fail(file, result.message);
}

function addReport(step: string, report: string): void {
  try {
    const { numPassedTests, numFailedTests, testResults } = JSON.parse(readFileSync(report, 'utf8')) as JsonTestResults;
    if (numPassedTests === 0 && !numFailedTests) fail(`no test passed in step ${step}`);
    for (const result of testResults) addFile(step, result);
  } catch (error) {
    fail(`step ${step} has no valid report`, String(error));
  }
}

function stepsIn(file: string): string[][] {
  const lines = readFileSync(file, 'utf8').split('\n');
  return lines.filter(Boolean).map((line) => line.split('\t'));
}

function addStep([step = '', , , status, report]: readonly string[]): void {
  if (report) addReport(step, report);
  if (status !== '0') fail(`step ${step} ${status === '124' ? 'timed out' : `exited with ${status}`}`);
}

function row(figures: readonly (number | string)[], text: string): void {
  console.log(`${figures.map((figure) => String(figure).padStart(7)).join('  ')}  ${text}`);
}

const [folder = '.', totalSeconds = '', totalCpu = ''] = process.argv.slice(2);
const earlier = path.join(folder, 'earlier-failures.tsv');
if (existsSync(earlier)) for (const step of stepsIn(earlier)) addStep(step);
const earlierFailures = failures.splice(0);
passed = 0;
skipReasons.length = 0;
fileTimes.length = 0;

// A step that passed in an earlier run has no CPU time.
const cpuFile = path.join(folder, 'cpu.tsv');
const cpuRows = existsSync(cpuFile) ? stepsIn(cpuFile) : [];

console.log('\nSECONDS    LIMIT      CPU  MACHINE  STEP');
for (const step of stepsIn(path.join(folder, 'steps.tsv'))) {
  const [name, seconds = '', limit = '', status] = step;
  const [, cpu = '', machine = ''] = cpuRows.find(([one]) => one === name) ?? [];
  row([seconds, limit, cpu, machine], `${name}${status === '0' ? '' : '  FAILED'}`);
  addStep(step);
}
row([totalSeconds, '', '', totalCpu], 'total');

if (fileTimes.length > 0) console.log('\nSECONDS      CPU  SLOWEST FILES');
for (const { seconds, cpu, label } of fileTimes.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES))
  row([seconds, cpu], label);
if (skipReasons.length > 0) console.log('\nSKIPPED  REASON');
for (const [reason, all] of Map.groupBy(skipReasons, String)) row([all.length], reason);

console.log();
for (const failure of earlierFailures) console.log(`FAILED IN AN EARLIER RUN: ${failure}`);
for (const failure of failures) console.log(`FAILED: ${failure}`);
console.log(`${passed} passed, ${failures.length} failed, ${skipReasons.length} skipped`);
process.exitCode = failures.length === 0 ? 0 : 1;
