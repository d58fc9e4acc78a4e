/** `npm run bench -- status [NODES [COMMIT]]`: `belt swarm status` of this checkout and of a released commit, in turns. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

/** By default, the last release whose status does not report services. */
const BASELINE = process.argv[3] ?? '623212b7';
const ROUNDS = 31;
const nodes = process.argv[2] ?? '5000';
const current = path.join(import.meta.dirname, '../..');
const folder = mkdtempSync(path.join(tmpdir(), 'belt-status-'));
const cleanups = [() => rmSync(folder, { recursive: true, force: true })];

function checkOutBaseline() {
  const checkout = path.join(folder, 'baseline');
  mkdirSync(checkout);
  execFileSync('sh', ['-c', 'git archive "$0" | tar -x -C "$1"', BASELINE, checkout], { cwd: current });
  symlinkSync(path.join(current, 'node_modules'), path.join(checkout, 'node_modules'));
  return checkout;
}

/** Builds a checkout and starts its manager. Returns a function that runs its `belt`. */
async function start(checkout, name) {
  execFileSync(process.execPath, ['scripts/build.ts'], { cwd: checkout });
  const cwd = path.join(folder, name);
  mkdirSync(cwd);
  const env = { ...process.env, HOME: cwd, BELT_LOCAL_HOME: path.join(cwd, 'm') };
  const belt = (...words) =>
    execFileSync(process.execPath, [path.join(checkout, 'dist/belt.cjs'), ...words], {
      cwd,
      env,
      encoding: 'utf8',
      stdio: 'pipe',
    });
  belt('create', '512mb', 'mg0');
  cleanups.push(() => belt('cluster', 'rm', 'default', '--yes', '--force'));
  belt('swarm', 'form', '1/1', 'mg0');
  belt('kill', '--force', 'mg0');
  const [root] = globSync(`${cwd}/m/machines/*/root`);
  const manager = spawn(process.execPath, [path.join(import.meta.dirname, 'manager.ts'), checkout, root, nodes], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  cleanups.push(() => manager.kill());
  await once(manager.stdout, 'data', { signal: AbortSignal.timeout(120_000) });
  return belt;
}

try {
  const contenders = [await start(checkOutBaseline(), 'a'), await start(current, 'b')];
  console.log(contenders[1]('swarm', 'status'));
  const times = contenders.map(() => []);
  for (let round = 0; round < ROUNDS; round += 1)
    for (const [index, belt] of contenders.entries()) {
      const began = performance.now();
      belt('swarm', 'status');
      times[index].push(performance.now() - began);
    }
  const [before, after] = times.map((own) => own.toSorted((a, b) => a - b)[ROUNDS >> 1]);
  console.log(
    `${nodes} nodes, medians of ${ROUNDS} rounds: ${BASELINE} ${before.toFixed(0)} ms, this checkout ${after.toFixed(0)} ms`,
  );
  console.log(`ratio ${(after / before).toFixed(2)}`);
} finally {
  for (const cleanup of cleanups.toReversed()) cleanup();
}
