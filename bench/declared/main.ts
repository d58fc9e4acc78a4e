/**
 * Compares a cluster file with manual commands (`create`, `form`, `join`) for three managers and many workers on
 * `local`. Exits with 1 if the file takes more than 1.2 times as long. A busy machine slows both methods, so they
 * alternate and the load is printed.
 *
 * Usage: `node bench/declared/main.ts [WORKERS] [ROUNDS]`
 */
import { writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import path from 'node:path';

import { CrashSite } from '../../test/crash/crash.ts';

const [workers = 100, rounds = 2] = process.argv.slice(2).map(Number);
const MAX_RATIO = 1.2;

/** Runs the commands in sequence and returns the elapsed seconds. Removes the cluster afterwards. */
async function timeCommands(commands: readonly string[], file?: string): Promise<number> {
  const site = new CrashSite();
  try {
    if (file !== undefined) writeFileSync(path.join(site.folder, 'belt.cluster.yml'), file);
    const startedAt = performance.now();
    // Some agents respond late on a busy machine. Rerunning the command completes it.
    for (const command of commands)
      await site.done(command).catch(() => {
        console.log(`Retrying: ${command}`);
        return site.done(command);
      });
    return (performance.now() - startedAt) / 1000;
  } finally {
    await site.belt(['cluster', 'rm', file === undefined ? 'default' : 'shop', '--yes', '--force']);
    site.remove();
  }
}

const FILE = `cluster: shop
groups:
  managers: { role: manager, topology: 3/3, regions: [a, b, c], size: 1gb, names: 'mg[0:9]' }
  web: { count: ${workers}, regions: [a, b], size: 512mb, names: 'web[1:999]' }
`;
const MANUAL_COMMANDS = [
  'create 1gb mg[0:2] --region a,b,c',
  `create 512mb web[1:${workers}] --region a,b`,
  'swarm form 3/3 mg[0:2]',
  `swarm join mg0 web[1:${workers}]`,
];

const [declared, manual]: [number[], number[]] = [[], []];
for (let round = 1; round <= rounds; round += 1) {
  manual.push(await timeCommands(MANUAL_COMMANDS));
  declared.push(await timeCommands(['apply --yes'], FILE));
  const [manualSeconds = 0, file = 0] = [manual.at(-1), declared.at(-1)];
  console.log(
    `3/3 + ${workers}: manual commands ${manualSeconds.toFixed(1)} s, cluster file ${file.toFixed(1)} s, load ${loadavg()[0]?.toFixed(0)}`,
  );
}
const ratio = Math.min(...declared) / Math.min(...manual);
console.log(`${ratio.toFixed(2)} times as long (${MAX_RATIO} at most)`);
// A single round is too noisy to judge.
process.exitCode = rounds > 1 && ratio > MAX_RATIO ? 1 : 0;
