/** Compares `ls`, `ssh` and `swarm status` with an earlier build, in turns, on one cluster. See README.md. */
import path from 'node:path';

import { commandLine } from '../../test/clouds/command-line.ts';
import { median } from '../ratios.ts';
import { beltAt, measureCommand, PROGRAM } from './measure-command.ts';
import { OWN_MACHINES } from '../../test/shared-cache.ts';

const RUNS = 11;

export async function compareDaily(baseline: string, machines: number): Promise<void> {
  const cli = commandLine('driver: local\n', OWN_MACHINES);
  const run = (program: string, line: string) =>
    measureCommand(beltAt(program, ...line.split(' ')), { cwd: cli.folder, env: cli.env });

  async function compare(line: string, condition = ''): Promise<void> {
    const earlier: number[] = [];
    const own: number[] = [];
    let peakMb = 0;
    for (let turn = 0; turn < RUNS; turn += 1) {
      const cost = await run(PROGRAM, line);
      own.push(cost.wallMs);
      peakMb = Math.max(peakMb, cost.peakMb);
      earlier.push((await run(path.resolve(baseline), line)).wallMs);
    }

    const ratio = (median(own) / median(earlier)).toFixed(2);
    const times = `${median(own).toFixed(0)} ms, ${median(earlier).toFixed(0)} ms`;
    console.log(`${line}${condition}: ${ratio} times the baseline (${times}), at most ${peakMb.toFixed(0)} MB`);
  }

  try {
    await run(PROGRAM, `create 512mb mg[0:2] node[1:${machines}] --region a,b,c --yes`);
    await run(PROGRAM, 'swarm form 3/3 mg[0:2]');
    await run(PROGRAM, 'swarm join mg0 node1');
    for (const line of ['ls', 'ssh node1 true', 'swarm status']) await compare(line);

    // A paused manager accepts connections and never answers, which causes the longest wait.
    await run(PROGRAM, 'pause mg[0:2] --force');
    await compare('ssh node1 true', ', with every manager down');
  } finally {
    await cli.belt('cluster', 'rm', 'default', '--yes', '--force');
    cli.remove();
  }
}
