/** Thousands of agents on one machine: see README.md. */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { Datacenters } from './datacenters.ts';
import { Fleet, type Host, type ResourceUsage, usageOf } from './fleet.ts';
import { type PhaseContext, form, PHASES, setStandby } from './phases.ts';
import { InvariantMonitor } from './invariant-monitor.ts';

const { values } = parseArgs({
  options: {
    workers: { type: 'string', default: '500' },
    managers: { type: 'string', default: '5' },
    datacenters: { type: 'string', default: '3' },
    hosts: { type: 'string', default: '10' },
    window: { type: 'string', default: '32' },
    /** Phases by name, separated by commas; `join` is always the first. */
    phases: { type: 'string', default: [...PHASES.keys()].filter((name) => name !== 'failovers').join() },
    rounds: { type: 'string', default: '3' },
    /** A folder for CPU profiles of each phase: of all managers, and of one process of workers. */
    profile: { type: 'string' },
    /** Send every node the list of all other nodes, as in a mesh network. */
    mesh: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});
const unknown = values.phases.split(',').filter((name) => !PHASES.has(name));
if (unknown.length > 0)
  throw new Error(`Unknown phase ${unknown.join(', ')}. Available: ${[...PHASES.keys()].join(', ')}`);
const chosen = ['join', ...values.phases.split(',').filter((name) => name !== 'join')];

interface Row {
  readonly phase: string;
  readonly seconds: number;
  /** CPU seconds of the busiest manager, all managers, all workers, and the operator. */
  readonly leaderCpu: number;
  readonly managersCpu: number;
  readonly workersCpu: number;
  readonly operatorCpu: number;
  /** Megabytes that the managers have written, to connections and disks. */
  readonly managersOut: number;
  readonly limit: string;
  readonly says: string;
}

const ownCpuMs = (): number => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
};

/** A thread or machine above this utilization is the bottleneck. */
const BUSY = 0.8;

function bottleneckOf(row: Omit<Row, 'limit' | 'says'>, waits: string | undefined): string {
  const cpu = row.managersCpu + row.workersCpu + row.operatorCpu;
  if (row.leaderCpu > BUSY * row.seconds) return 'the leader’s thread';
  if (row.operatorCpu > BUSY * row.seconds) return 'the operator’s thread';
  if (cpu > BUSY * row.seconds * availableParallelism()) return 'the processors';
  return waits ?? 'round trips and disks, or other programs';
}

const termOf = async ({ fleet }: PhaseContext): Promise<number> => (await fleet.cluster('cluster.status', {})).term;

const log = (line: string): void => void process.stderr.write(`${line}\n`);

/** Prints the managers' last log lines, after an election or a failure. */
async function printLogs(managers: readonly Host[]): Promise<void> {
  for (const host of managers) {
    const lines = (await host.send({ do: 'log', name: host.name })) as readonly string[];
    for (const line of lines.slice(-LINES)) log(`  ${host.name}: ${line}`);
  }
}
const LINES = 12;

async function measure(context: PhaseContext, name: string): Promise<Row> {
  const { run, waits } = PHASES.get(name)!;
  const { managers, workers } = context.fleet;
  const sampleUsage = (hosts: readonly Host[]): Map<Host, ResourceUsage> =>
    new Map(hosts.map((host) => [host, usageOf([host])]));
  const profile = async (end: boolean): Promise<void> => {
    if (values.profile === undefined) return;
    for (const host of [...managers, ...workers.slice(0, 1)])
      await host.send({
        do: 'profile',
        file: end ? null : join(values.profile, `${name.replaceAll(' ', '-')}-${host.name}.cpuprofile`),
      });
  };
  await profile(false);
  const term = await termOf(context);
  const [operatorCpuBefore, before, startedAt] = [
    ownCpuMs(),
    sampleUsage([...managers, ...workers]),
    performance.now(),
  ];
  let summary: string;
  try {
    summary = await run(context);
  } catch (error) {
    await printLogs(managers);
    await profile(true);
    throw error;
  }
  context.watch.phaseEnded();
  const seconds = (performance.now() - startedAt) / 1000;
  const elections = (await termOf(context)) - term;
  if (elections > 0) await printLogs(managers);
  const after = sampleUsage([...managers, ...workers]);
  // A restarted process counts from zero.
  const used = (host: Host, metric: keyof ResourceUsage): number => {
    const [previous, current] = [before.get(host)?.[metric] ?? 0, after.get(host)?.[metric] ?? 0];
    return current >= previous ? current - previous : current;
  };
  const sum = (hosts: readonly Host[], metric: keyof ResourceUsage): number =>
    hosts.reduce((all, host) => all + used(host, metric), 0);
  await profile(true);
  const row = {
    phase: name,
    seconds,
    leaderCpu: Math.max(...managers.map((host) => used(host, 'cpuMs'))) / 1000,
    managersCpu: sum(managers, 'cpuMs') / 1000,
    workersCpu: sum(workers, 'cpuMs') / 1000,
    operatorCpu: (ownCpuMs() - operatorCpuBefore) / 1000,
    managersOut: sum(managers, 'outBytes') / 1e6,
  };
  return {
    ...row,
    limit: bottleneckOf(row, waits),
    says: elections > 0 ? `${summary}; ${elections} elections` : summary,
  };
}

function print(row: Row): void {
  const cells = [row.seconds, row.leaderCpu, row.managersCpu, row.workersCpu, row.operatorCpu, row.managersOut];
  process.stdout.write(
    `| ${row.phase} | ${cells.map((cell) => cell.toFixed(1)).join(' | ')} | ${row.limit} | ${row.says} |\n`,
  );
}

const options = {
  workers: Number(values.workers),
  managers: Number(values.managers),
  datacenters: Number(values.datacenters),
  hosts: Math.min(Number(values.hosts), Number(values.workers)),
  version: '0.0.0-bench',
  mesh: values.mesh,
};

Datacenters.isolate();
const fleet = await Fleet.create(options);
// The fleet's processes exit with this one, but its in-memory folders must be removed.
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void fleet.close().finally(() => process.exit(1)));
const watch = new InvariantMonitor(fleet);
const joiner = fleet.harness.credentials('operator', 'joiner');
const context: PhaseContext = {
  fleet,
  watch,
  joiner,
  concurrency: Number(values.window),
  rounds: Number(values.rounds),
};
const rows: Row[] = [];
let lost: string[] = [];
try {
  await form(context);
  if (chosen.includes('failovers')) await setStandby(context, true);
  log(`${options.managers} managers, ${options.workers} workers in ${options.hosts} processes`);
  process.stdout.write(
    '| phase | s | leader’s CPU, s | managers’ | workers’ | operator’s | managers’ output, MB | limited by | |\n' +
      `${'| --- '.repeat(9)}|\n`,
  );
  let watching = Promise.resolve();
  for (const name of chosen) {
    const row = await measure(context, name);
    rows.push(row);
    print(row);
    if (name === 'join') watching = watch.run();
  }
  watch.stop();
  await watching;
  lost = await watch.lostWrites();
} finally {
  await fleet.close();
}
if (values.json)
  process.stdout.write(`${JSON.stringify({ options, rows, lost, falselyDown: [...watch.falselyDown] })}\n`);
log(
  `${watch.ledger.counts.acknowledged} writes acknowledged, ${lost.length} lost; ${watch.falselyDown.size} falsely down`,
);
for (const line of lost.slice(0, 10)) log(line);
process.exit(lost.length + watch.falselyDown.size === 0 ? 0 : 1);
