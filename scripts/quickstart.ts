/**
 * `npm run quickstart` prints and runs a demo on the `local` driver in a temporary directory, and always cleans up.
 * `quickstart.ts BELT` uses another belt executable.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const belt = process.argv[2] ?? fileURLToPath(new URL('../bin/belt', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'belt-quickstart-'));
const home = join(folder, 'local');
const stop = new AbortController();
const env: Record<string, string | undefined> = {
  ...process.env,
  BELT_LOCAL_HOME: home,
  XDG_CACHE_HOME: join(folder, 'cache'),
  BELT_CLUSTER: undefined,
  BELT_DRIVER: 'local',
};
const began = performance.now();
const seconds = (from: number): string => `${((performance.now() - from) / 1000).toFixed(1)} s`;

function run(words: readonly string[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = spawn(belt, words, { cwd: folder, env, stdio: ['ignore', 'inherit', 'inherit'] });
    child.once('error', reject);
    child.once('close', (code) => resolve(code ?? 1));
  });
}

/** Prints a command and runs it. Throws if it fails. */
async function step(...words: string[]): Promise<void> {
  stop.signal.throwIfAborted();
  const typed = words.map((word) => (/[[\]*?();&|<> ]/.test(word) ? `'${word}'` : word)).join(' ');
  console.log(`\n$ belt ${typed}`);
  const start = performance.now();
  const code = await run(words);
  stop.signal.throwIfAborted();
  if (code !== 0) throw new Error(`belt ${typed} exited with ${code}`);
  console.log(`  (${seconds(start)})`);
}

async function show(): Promise<void> {
  console.log('Creating a simulated swarm of five managers in three datacenters and ten workers.');
  await step('create', '8gb', 'mg[0:4]', '--region', 'sgp1,nyc3,fra1');
  await step('create', '512mb', 'node[1:10]', '--region', 'sgp1,nyc3,fra1');
  await step('swarm', 'form', '5/3', 'mg[0:4]');
  await step('swarm', 'join', 'mg0', 'node[1:10]');

  console.log('\nDestroying three of the five managers, which ends the quorum.');
  await step('rm', 'mg[0:2]', '--allow-quorum-loss', '--yes');
  await step('recover', '--yes');
  await step('swarm', 'status');

  console.log(`\nFinished in ${seconds(began)}. Cleaning up.`);
  await step('destroy', '--yes');
}

/** Removes the directory, which makes the machines' processes exit, and waits for them. */
async function cleanUp(): Promise<void> {
  const host = hostProcess();
  rmSync(folder, { recursive: true, force: true });
  const deadline = performance.now() + 20_000;
  while (host !== null && existsSync(`/proc/${host}`) && performance.now() < deadline) await sleep(50);
  rmSync(folder, { recursive: true, force: true });
}

function hostProcess(): number | null {
  try {
    return (JSON.parse(readFileSync(join(home, 'host.json'), 'utf8')) as { pid: number }).pid;
  } catch {
    return null;
  }
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.on(signal, () => stop.abort(new Error('interrupted')));
try {
  await show();
  console.log(`
Next, try this in an empty directory. The machines are simulated, unless you add -d DRIVER for a cloud.
  belt create 512mb 'node[1:3]'
  belt swarm init node1
  belt swarm join node1 'node[2:3]'
  belt --help
In a clone, the command is bin/belt.`);
} catch (error) {
  console.error(`\nbelt quickstart: ${(error as Error).message}`);
  process.exitCode = stop.signal.aborted ? 130 : 1;
} finally {
  await cleanUp();
}
