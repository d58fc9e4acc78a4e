/** Compares the memory of the CLI and of an idle agent with an earlier release. See README.md. */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { commandLine } from '../../test/clouds/command-line.ts';
import { RELEASE_COMMIT, releasedProgram } from '../../test/release/released-agent.ts';
import { OWN_MACHINES } from '../../test/shared-cache.ts';
import { beltAt, measureCommand, PROGRAM, row } from '../lines/measure-command.ts';
import { median } from '../ratios.ts';

/** The time that an agent needs to release the memory of its start and its join, in ms. */
const IDLE_MS = 30_000;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    workers: { type: 'string', default: '5' },
    /** The `dist/belt.cjs` of the earlier release. By default it is built from git. */
    baseline: { type: 'string' },
  },
});

/** The resident memory of each agent of a project, in MB. */
function agentsMb(folder: string): number[] {
  return globSync('/proc/[0-9]*').flatMap((entry) => {
    try {
      const command = readFileSync(`${entry}/cmdline`, 'utf8');
      if (!command.includes('belt-agent') || !command.includes(folder)) return [];
      return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`${entry}/status`, 'utf8'))?.[1]) / 1024;
    } catch {
      // The process has exited.
      return [];
    }
  });
}

/** Returns the median MB of each command and of the idle agents. */
async function measure(program: string): Promise<Map<string, number>> {
  const project = commandLine('driver: local\n', OWN_MACHINES);
  const samples = new Map<string, number[]>();

  async function run(command: string, title = command): Promise<void> {
    const file = path.join(project.folder, 'peak');
    const argv = ['/usr/bin/time', '-o', file, '-f', '%M', ...beltAt(program, ...command.split(' '))];
    await measureCommand(argv, { cwd: project.folder, env: project.env });
    samples.set(title, [...(samples.get(title) ?? []), Number(readFileSync(file, 'utf8')) / 1024]);
  }

  try {
    // These two also fill the compile cache.
    await run('create 512mb mg0 --yes', 'setup');
    await run('swarm init mg0', 'setup');
    samples.delete('setup');

    for (let round = 0; round < Number(values.rounds); round += 1) {
      const nodes = `round${round}-[1:${values.workers}]`;
      await run(`create 512mb ${nodes} --yes`, 'create');
      await run(`swarm join mg0 ${nodes}`, 'swarm join');
      for (const command of ['--help', 'ls', 'swarm status']) await run(command);
    }

    await sleep(IDLE_MS);
    samples.set('An idle agent', agentsMb(project.folder));
    return new Map([...samples].map(([title, all]) => [title, median(all)]));
  } finally {
    await run('cluster rm default --yes --force').finally(() => project.remove());
  }
}

async function buildBaseline(folder: string): Promise<string> {
  return path.join(await releasedProgram(folder, RELEASE_COMMIT), '../../dist/belt.cjs');
}

const builds = mkdtempSync(path.join(tmpdir(), 'belt-bench-memory-'));
try {
  const baseline = path.resolve(values.baseline ?? (await buildBaseline(builds)));
  const [earlier, own] = await Promise.all([measure(baseline), measure(PROGRAM)]);

  row('', 'earlier release, MB', 'this build, MB', 'difference');
  row(...Array.from({ length: 4 }, () => '---'));
  for (const [title, mb] of own) {
    const before = earlier.get(title) ?? Number.NaN;
    row(title, before.toFixed(1), mb.toFixed(1), (mb - before).toFixed(1));
  }
} finally {
  rmSync(builds, { recursive: true, force: true });
}
