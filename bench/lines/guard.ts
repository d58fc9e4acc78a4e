/** Compares `--help`, `create` and `swarm join` with an earlier build, in turns. See README.md. */
import path from 'node:path';

import { commandLine } from '../../test/clouds/command-line.ts';
import { describeRatios, median } from '../ratios.ts';
import { type LiveOptions, measureJoin } from './live.ts';
import { beltAt, type Cost, measureCommand, PROGRAM, row, formatCost } from './measure-command.ts';
import { OWN_MACHINES } from '../../test/shared-cache.ts';

const HELP_RUNS = 21;

/** The median run of each program. The first runs fill the compile cache. */
async function help(programs: readonly string[]): Promise<Cost[]> {
  const cli = commandLine('driver: local\n', OWN_MACHINES);
  const runs = programs.map((): Cost[] => []);
  try {
    for (let run = 0; run < HELP_RUNS; run += 1)
      for (const [at, program] of programs.entries())
        runs[at].push(await measureCommand(beltAt(program, '--help'), { cwd: cli.folder, env: cli.env }));
  } finally {
    cli.remove();
  }
  return runs.map((costs) => ({ ...costs[HELP_RUNS - 1], wallMs: median(costs.map(({ wallMs }) => wallMs)) }));
}

async function create(program: string, machines: number): Promise<Cost> {
  const cli = commandLine('driver: local\n', OWN_MACHINES);
  const run = (...words) =>
    measureCommand(beltAt(program, ...words, `node[1:${machines}]`, '--yes'), { cwd: cli.folder, env: cli.env });
  try {
    const cost = await run('create', '512mb');
    row('local', 'create', ...formatCost(cost), '');
    return cost;
  } finally {
    await run('rm').finally(() => cli.remove());
  }
}

export async function guard(baseline: string, rounds: number, choice: LiveOptions): Promise<void> {
  const ratios = { '--help': [], create: [], 'swarm join': [] };
  const memoryRatios = { create: [], 'swarm join': [] };
  for (let round = 0; round < rounds; round += 1) {
    const own = round % 2;
    const programs = [path.resolve(baseline)].toSpliced(own, 0, PROGRAM);
    const costs = { '--help': await help(programs), create: [], 'swarm join': [] };
    for (const [at, program] of programs.entries()) {
      row(at === own ? 'this build' : 'baseline', '--help', ...formatCost(costs['--help'][at]), '');
      costs.create.push(await create(program, choice.workers));
      costs['swarm join'].push(await measureJoin({ ...choice, cli: program }));
    }
    for (const [name, both] of Object.entries(costs)) ratios[name].push(both[own].wallMs / both[1 - own].wallMs);
    for (const [name, all] of Object.entries(memoryRatios))
      all.push(costs[name][own].peakMb / costs[name][1 - own].peakMb);
  }
  for (const [name, all] of Object.entries(ratios)) console.log(`${name}: ${describeRatios(all, 'the baseline')}`);
  for (const [name, all] of Object.entries(memoryRatios))
    console.log(`${name}, peak memory: ${describeRatios(all, 'the baseline')}`);
}
