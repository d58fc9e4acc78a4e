/** Floods each manager of a real agent cluster during label writes, and measures the cost and retained memory. */
import { spawn, type ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { splitPem } from '../../src/certs/identity.ts';
import type { AgentClient } from '../../src/swarm/client/agent-client.ts';
import { agentPaths } from '../../src/swarm-agent/identity/files.ts';
import { LocalCluster, type LocalNode } from '../faults/local-cluster.ts';
import type { Flood } from './flood.ts';

/** A manager's memory limits in MB: the peak under attack, and the growth that may remain afterwards. */
const MEMORY_MB = { peak: 200, retained: 40 } as const;
/** The time that managers have to release the memory, in seconds. */
const RECOVERY_S = 60;
/** Concurrent writers, and the maximum seconds that they write before and after the attack. */
const WRITERS = 4;
const QUIET_S = 10;

interface Phase {
  readonly acknowledged: number;
  readonly failed: number;
  readonly p99Ms: number;
}

/** Prints a line per phase. Returns true if no election or failed write occurred and memory stayed within limits. */
export async function underLoad(seconds: number, connections: number, print: (line: string) => void): Promise<boolean> {
  const cluster = await LocalCluster.form({ topology: '3/3', workers: 1 });
  const floods: ChildProcess[] = [];
  try {
    const client = cluster.client();
    const memory = (): number[] => cluster.managers.map((node) => memoryMb(cluster.pid(node)));
    const report = (what: string, { acknowledged, failed, p99Ms }: Phase, peak: readonly number[]): void =>
      print(
        `${what}: ${acknowledged} writes acknowledged, ${failed} failed, p99 ${p99Ms.toFixed(0)} ms; ` +
          `managers ${peak.map((mb) => mb.toFixed(0)).join(', ')} MB`,
      );
    const term = await termOf(client, cluster.managers);
    const quiet = Math.min(seconds, QUIET_S);
    const before = await write(client, cluster, quiet);
    const first = memory();
    report('before', before, first);

    const output = new Map<string, string>();
    for (const { endpoint } of cluster.managers)
      floods.push(flood({ ...credentialsOf(cluster.workers[0]!), address: endpoint.address, connections }, output));
    let peak = first;
    const watch = setInterval(() => (peak = memory().map((mb, i) => Math.max(mb, peak[i]!))), 250);
    const during = await write(client, cluster, seconds);
    clearInterval(watch);
    report('during', during, peak);
    for (const [address, line] of output) print(`  the attacker of ${address}: ${line}`);
    for (const child of floods.splice(0)) child.kill('SIGKILL');

    const isMemoryReleased = (): boolean => memory().every((mb, i) => mb <= first[i]! + MEMORY_MB.retained);
    const ended = performance.now();
    while (!isMemoryReleased() && performance.now() - ended < RECOVERY_S * 1_000) await setTimeout(250);
    const idleSeconds = Math.round((performance.now() - ended) / 1_000);
    print(
      `${idleSeconds} s later: managers ${memory()
        .map((mb) => mb.toFixed(0))
        .join(', ')} MB`,
    );
    const after = await write(client, cluster, quiet);
    report('after', after, memory());
    const elections = (await termOf(client, cluster.managers)) - term;
    print(`elections: ${elections}`);
    return elections === 0 && during.failed === 0 && Math.max(...peak) < MEMORY_MB.peak && isMemoryReleased();
  } finally {
    for (const child of floods) child.kill('SIGKILL');
    await cluster.close();
  }
}

function credentialsOf({ root }: LocalNode): Pick<Flood, 'key' | 'cert' | 'roots'> {
  const { key, cert, roots } = agentPaths(root);
  const read = (path: string): string => readFileSync(path, 'utf8');
  return { key: read(key), cert: read(cert), roots: splitPem(read(roots)) };
}

/** Starts an attacker. `output` receives its last output line, keyed by the target address. */
function flood(options: Flood, output: Map<string, string>): ChildProcess {
  const program = fileURLToPath(new URL('flood.ts', import.meta.url));
  const child = spawn(process.execPath, [program, JSON.stringify(options)], { stdio: ['ignore', 'pipe', 'inherit'] });
  createInterface({ input: child.stdout }).on('line', (line) => output.set(options.address, line));
  return child;
}

/** Writes labels through the managers round-robin. */
async function write(client: AgentClient, { managers }: LocalCluster, seconds: number): Promise<Phase> {
  const end = performance.now() + seconds * 1_000;
  const latencies: number[] = [];
  let failed = 0;
  const writer = async (number: number): Promise<void> => {
    for (let i = 0; performance.now() < end; i += 1) {
      const { endpoint } = managers[(number + i) % managers.length]!;
      const start = performance.now();
      try {
        await client.cluster([endpoint], 'nodes.label', { node: 'mg0', set: { [`load${number}`]: String(start) } });
        latencies.push(performance.now() - start);
      } catch {
        failed += 1;
      }
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, number) => writer(number)));
  return {
    acknowledged: latencies.length,
    failed,
    p99Ms: latencies.sort((a, b) => a - b)[Math.floor(latencies.length * 0.99)] ?? NaN,
  };
}

async function termOf(client: AgentClient, managers: readonly LocalNode[]): Promise<number> {
  const { term } = await client.cluster(
    managers.map(({ endpoint }) => endpoint),
    'cluster.status',
    {},
  );
  return term;
}

/** Resident memory of a process, MB. */
function memoryMb(pid: number | null): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024;
}
