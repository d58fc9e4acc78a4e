/** `npm run suite -- mutations`. See test/lifecycle/README.md. */
import { execFileSync, fork, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { generate } from '../lifecycle/history.ts';
import { INTEGRATION } from '../suites.ts';
import { codeOf, sampleMutations, TARGETS } from './generate.ts';
import { stories } from '../lifecycle/stories/index.ts';

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '60' },
    histories: { type: 'string', default: '200' },
    tries: { type: 'string', default: '30' },
    only: { type: 'string' },
    ignore: { type: 'string' },
  },
});
const TIMEOUT_MS = 3_600_000;

function count(name) {
  if (!/^[1-9]\d*$/.test(options[name])) throw new Error(`--${name} requires a positive number`);
  return Number(options[name]);
}

function enterScratchCopy() {
  const scratch = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-mutations-')));
  process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));
  const files = execFileSync('git', ['ls-files', '-zco', '--exclude-standard'], { encoding: 'utf8' }).split('\0');
  for (const file of files) if (existsSync(file) && file !== 'node_modules') cpSync(file, path.join(scratch, file));
  symlinkSync(realpathSync('node_modules'), path.join(scratch, 'node_modules'));
  process.chdir(scratch);
}

const switched = ({ id, from, to, isCondition }) =>
  isCondition ? `unlessMutated(${id}, ${from})` : `(isMutated(${id}) ? (${to}) : (${from}))`;

function plant(sample) {
  for (const [file, own] of Map.groupBy(sample, (one) => one.file)) {
    let code = codeOf(file);
    for (const { id, start, end, from, to, isCondition } of own.toSorted((a, b) => b.start - a.start))
      code = code.slice(0, start) + switched({ id, from, to, isCondition }) + code.slice(end);
    writeFileSync(
      file,
      `${code}\nimport { isMutated, unlessMutated } from '${path.resolve('test/mutations/switch.ts')}';\n`,
    );
  }
}

let worker;

/** A mutation that ends the worker counts as a crash. */
async function simulate(history, id) {
  const reply = () =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(() => worker.kill() && reject(new Error('The simulator timed out')), TIMEOUT_MS);
      const end = (result) => resolve(result) ?? clearTimeout(timer);
      worker
        .removeAllListeners('exit')
        .once('message', end)
        .once('exit', () => end({ rule: 'crash' }));
    });
  if (worker?.exitCode !== null) {
    // JSON would turn the `Infinity` of a lasting fault into null.
    const settings = { execArgv: ['--max-semi-space-size=64'], stdio: 'ignore', serialization: 'advanced' };
    worker = fork('test/mutations/worker.ts', settings);
    if ((await reply()) !== 'ready') throw new Error('The simulator failed to start');
  }
  worker.send({ history, id, ignore: options.ignore });
  return reply();
}

const ENUMERATION = Array.from({ length: 6 }, (_, at) => ({ part: [at, 6] }));
const historyOf = (seed) => generate(seed, 40, { backups: seed % 4 > 0 });

/** The histories that pass without a mutation, each with the mutations that it reaches. */
async function recordHistories() {
  const regressions = Object.values(JSON.parse(readFileSync('test/lifecycle/regressions.json', 'utf8')));
  const stored = [...stories().map(([, history]) => history), ...regressions, ...ENUMERATION];
  const generated = Array.from({ length: count('histories') }, (_, at) => historyOf(count('seed') * 100_000 + at));
  const passed = [];
  for (const history of [...stored, ...generated]) {
    const result = await simulate(history, 0);
    if (result.rule === undefined) passed.push({ history, ...result });
  }
  console.log(`${passed.length} of ${stored.length + generated.length} histories pass without a mutation`);
  return passed;
}

function runTests(files, env) {
  const args = ['node_modules/vitest/vitest.mjs', 'run', '--maxWorkers=1', '--bail=1', ...files];
  const result = spawnSync(process.execPath, args, {
    env: { ...process.env, ...env },
    timeout: TIMEOUT_MS,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  if (result.error) throw result.error;
  return result;
}

/** Runs the unit tests that import the mutated folders. Returns `[id, file]` for each mutation that one reaches. */
function recordTests() {
  const targets = globSync(TARGETS);
  const isNear = (file) =>
    [...readFileSync(file, 'utf8').matchAll(/src\/[\w/-]+\.ts/g)].some(([name]) => targets.includes(name));
  const files = globSync('test/**/*.test.ts', { exclude: INTEGRATION }).filter(isNear);
  // Its name puts this test among the integration tests, but it runs no cluster.
  files.push('test/operations/backup/local-data.test.ts');

  writeFileSync('reached.log', '');
  const { status, stdout, stderr } = runTests(files, { BELT_TEST_REACHED: path.resolve('reached.log') });
  if (status !== 0) throw new Error(`The tests fail without a mutation:\n${stdout}${stderr}`);
  console.log(`${files.length} test files pass without a mutation`);
  return [...readFileSync('reached.log', 'utf8').matchAll(/^(\d+) (\/.*)/gm)].map(([, id, file]) => [Number(id), file]);
}

/** A story that only differs from its transcript does not count as a catch, because no rule has called the change wrong. */
async function judgeBySimulator(id, histories) {
  const reaching = histories.filter(({ reached }) => reached[id]).toSorted((a, b) => b.reached[id] - a.reached[id]);
  const { true: fixed = [], false: others = [] } = Object.groupBy(reaching, ({ history }) => 'isStory' in history);

  let differs = false;
  for (const { history, transcript } of [...fixed, ...others.slice(0, count('tries'))]) {
    const result = await simulate(history, id);
    if (result.rule !== undefined) return `caught (${result.rule})`;
    if (differs || result.transcript === transcript) continue;

    const control = await simulate(history, 0);
    if (control.transcript !== transcript) throw new Error('A transcript changes without a mutation');
    differs = true;
  }
  if (differs) return 'transcript only';
  return reaching.length === 0 ? 'not reached' : 'passed';
}

function judgeByTests(id, reached) {
  const files = reached.flatMap(([one, file]) => (one === id ? file : []));
  if (files.length === 0) return 'not reached';
  return runTests(files, { BELT_TEST_MUTATION: String(id) }).status === 0 ? 'passed' : 'caught';
}

enterScratchCopy();
const { total, sample } = sampleMutations(count('seed'), count('count'));
const chosen = sample.filter(({ id }) => options.only?.split(',').includes(String(id)) ?? true);
console.log(`Seed ${options.seed}: ${chosen.length} of ${total} possible mutations`);
plant(chosen);
const reached = recordTests();
const histories = await recordHistories();

const caught = { simulator: 0, transcripts: 0, tests: 0 };
for (const { id, file, line, from, to } of chosen) {
  const simulator = await judgeBySimulator(id, histories);
  const tests = simulator.startsWith('caught') ? 'not run' : judgeByTests(id, reached);
  if (simulator.startsWith('caught')) caught.simulator += 1;
  if (simulator === 'transcript only' && tests !== 'caught') caught.transcripts += 1;
  if (tests === 'caught') caught.tests += 1;
  console.log(`${id}. ${file}:${line}  simulator: ${simulator}, tests: ${tests}\n    ${from}  →  ${to}`);
}
worker.kill();
console.log(
  `Of ${chosen.length} mutations, the simulator caught ${caught.simulator}, and the unit tests ${caught.tests} more. Another ${caught.transcripts} only change a transcript`,
);
