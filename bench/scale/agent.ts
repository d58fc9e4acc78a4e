/**
 * Measures the idle memory and startup CPU time of one agent, as it runs on a 512 MB machine. The baseline is a bare
 * Node.js process with a TLS listener and one mutual TLS connection.
 *
 * `node bench/scale/agent.ts ['OPTION… VARIABLE=VALUE…' …]` also measures each given set of Node.js options and
 * environment variables.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { agentBundle } from '../../src/swarm-agent/bundle.ts';
import { Harness, until } from '../../test/swarm-agent/node/harness.ts';
import { LAUNCH_SETTINGS } from '../../test/swarm-agent/launch-settings.ts';

const ROUNDS = Number(process.env['BELT_BENCH_ROUNDS'] ?? 5);
/** The time that an agent needs after startup to release unused memory, in ms. */
const IDLE_MS = 15_000;

/** The baseline program. Like an agent, it acts as both a server and a client for mutual TLS. */
const BASELINE_PROGRAM = `
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:tls';
const [key, cert, ca] = process.argv.slice(2, 5).map((file) => readFileSync(file, 'utf8'));
const tls = { key, cert, ca, minVersion: 'TLSv1.3', rejectUnauthorized: false, requestCert: true };
const server = createServer(tls, (socket) => socket.pipe(socket)).listen(0, '127.0.0.1', () => {
  const [host, port] = process.argv[5].split(':');
  const socket = connect({ ...tls, host, port: Number(port), ALPNProtocols: ['belt/1'] });
  socket.on('data', () => undefined).on('error', () => undefined);
  setInterval(() => server.listening, 2500);
});`;

interface ProcessUsage {
  readonly cpuMs: number;
  readonly residentMb: number;
  /** The resident memory that is private to the process. */
  readonly privateMb: number;
}

/** Reads a process's usage. CPU time includes finished threads, such as the one that loads the root certificates. */
function usageOf(pid: number): ProcessUsage {
  const [, fields = ''] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ');
  const [user = 0, system = 0] = fields.split(' ').slice(11, 13).map(Number);
  const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8');
  const mb = (field: string): number => Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(rollup)?.[1] ?? 0) / 1024;
  return { cpuMs: 10 * (user + system), residentMb: mb('Rss'), privateMb: mb('Private_Dirty') + mb('Private_Clean') };
}

const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? NaN;
const mean = (numbers: readonly number[]): number => numbers.reduce((sum, one) => sum + one, 0) / numbers.length;

const harness = new Harness();
const folder = mkdtempSync(join(tmpdir(), 'belt-agent-'));
const running = new Set<ChildProcess>();

/** Starts a program `ROUNDS` times in sequence. Measures each run when `isReady` is true, and again when idle. */
async function measure(
  name: string,
  args: readonly string[],
  isReady: () => Promise<boolean>,
  variables: Readonly<Record<string, string>> = {},
): Promise<void> {
  const started: number[] = [];
  const idle: ProcessUsage[] = [];
  // The first run fills the compile cache.
  for (let round = -1; round < ROUNDS; round++) {
    await until(async () => !(await isReady()), 'the previous process has exited', 60_000);
    // Use a clean environment, like systemd. An inherited NODE_EXTRA_CA_CERTS would cost both programs 15 ms and
    // several megabytes, which real machines do not spend.
    const env = { PATH: process.env['PATH'], NODE_COMPILE_CACHE: join(folder, 'cache'), ...variables };
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'], env });
    running.add(child);
    await until(isReady, `${name} is ready`, 120_000);
    const { cpuMs } = usageOf(child.pid!);
    await sleep(IDLE_MS);
    if (round >= 0) {
      started.push(cpuMs);
      idle.push(usageOf(child.pid!));
    }
    const exited = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await exited;
    running.delete(child);
  }
  const [cpu, resident, privateMemory] = [
    mean(started),
    median(idle.map(({ residentMb }) => residentMb)),
    median(idle.map(({ privateMb }) => privateMb)),
  ];
  process.stdout.write(`| ${name} | ${cpu.toFixed(0)} | ${resident.toFixed(1)} | ${privateMemory.toFixed(1)} |\n`);
}

try {
  const { managers } = await harness.cluster(1, 1);
  const manager = managers[0]!;
  const worker = harness.machines.get('node0')!;
  await harness.stop(worker);
  const { path: bundle } = await agentBundle();
  const hasSession = async (): Promise<boolean> => (manager.agent?.manager?.sessionCount ?? 0) > 0;
  const baselineFile = join(folder, 'bare.mjs');
  writeFileSync(baselineFile, BASELINE_PROGRAM);
  process.stdout.write('| | startup CPU, ms | resident, MB | private, MB |\n| --- | --- | --- | --- |\n');
  const { key, cert, roots } = worker.files.paths;
  let waited = 0;
  await measure(
    'bare Node',
    [baselineFile, key, cert, roots, manager.endpoint.address],
    async () => (waited += 1) % 50 === 0,
  );
  const root = join(harness.root, worker.name);
  // Also measure without a compile cache, which is how an agent runs between bootstrap and the next reboot.
  for (const set of ['', 'NODE_COMPILE_CACHE=', ...process.argv.slice(2)]) {
    const words = set.split(' ').filter((word) => word !== '');
    const options = words.filter((word) => word.startsWith('-'));
    const variables = words.filter((word) => !word.startsWith('-')).map((word) => word.split('='));
    const args = [...LAUNCH_SETTINGS.options, ...options, bundle, 'run', '--root', root];
    await measure(`agent ${set}`, args, hasSession, { ...LAUNCH_SETTINGS.variables, ...Object.fromEntries(variables) });
  }
} finally {
  for (const child of running) child.kill('SIGKILL');
  await harness.close();
  rmSync(folder, { recursive: true, force: true });
}
process.exit(0);
