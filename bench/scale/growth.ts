/**
 * `growth.ts FILE…` reports how each cost grows with the number of workers. Each file is the output of a run with
 * `--json`. The exponent comes from a power law fitted to all runs: 0 is constant, 1 is linear and 2 is quadratic.
 */
import { readFileSync } from 'node:fs';

interface Run {
  readonly options: { readonly workers: number };
  readonly rows: readonly ({ readonly phase: string } & Readonly<Record<Cost, number>>)[];
}

const COSTS = { seconds: 's', leaderCpu: 'leader’s CPU', managersCpu: 'managers’', managersOut: 'output' } as const;
type Cost = keyof typeof COSTS;

/** Above this exponent a cost grows faster than the cluster. */
const STEEP = 1.1;
/** Costs below this value, in seconds or megabytes, are measurement noise. */
const NOISE_FLOOR = 0.05;

/** The slope of the line through the logarithms, by least squares. */
function exponentOf(points: readonly (readonly [workers: number, cost: number])[]): number {
  const logs = points.map(([workers, cost]) => [Math.log(workers), Math.log(cost)] as const);
  const mean = (at: 0 | 1): number => logs.reduce((sum, log) => sum + log[at], 0) / logs.length;
  const [x, y] = [mean(0), mean(1)];
  const sumOfSquares = logs.reduce((sum, log) => sum + (log[0] - x) ** 2, 0);
  return logs.reduce((sum, log) => sum + (log[0] - x) * (log[1] - y), 0) / sumOfSquares;
}

const runs = process.argv.slice(2).map((file): Run => {
  const line = readFileSync(file, 'utf8')
    .split('\n')
    .findLast((one) => one.startsWith('{'));
  if (line === undefined) throw new Error(`${file} contains no --json output`);
  return JSON.parse(line) as Run;
});
const sizes = runs.map(({ options }) => options.workers);
if (new Set(sizes).size < 2) throw new Error('runs of two sizes or more are needed: growth.ts FILE…');

process.stdout.write(`| ${sizes.join(', ')} workers | ${Object.values(COSTS).join(' | ')} |\n${'| --- '.repeat(5)}|\n`);
for (const { phase } of runs[0]!.rows) {
  const cells = (Object.keys(COSTS) as Cost[]).map((cost) => {
    const points = runs.flatMap(({ options, rows }) => {
      const row = rows.find((one) => one.phase === phase);
      return row === undefined || row[cost] < NOISE_FLOOR ? [] : [[options.workers, row[cost]] as const];
    });
    if (points.length < 2) return '-';
    const exponent = exponentOf(points);
    return `${exponent.toFixed(2)}${exponent > STEEP ? ' steep' : ''}`;
  });
  process.stdout.write(`| ${phase} | ${cells.join(' | ')} |\n`);
}
