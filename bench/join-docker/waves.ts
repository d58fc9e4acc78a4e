/**
 * Joins a hundred engines to a swarm concurrently. Compares `node.join`, as sent by `belt swarm join`, with a client
 * that calls the Engine API directly. Each agent is real and has its own files and certificate. Its engine is a dockerd
 * in a plain network namespace. The swarm has no ingress network, because every engine would set up an endpoint on the
 * shared CPUs. Both methods use the same engines and start after the same idle period.
 *
 *     node bench/join-docker/waves.ts [--engines 100] [--rounds 20] [--compared 5]
 *
 * Requires root, and Debian's docker.io and containerd (`.ci/engine start` installs them).
 */
import { readdirSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { runAll } from '../../src/concurrency/run-all.ts';
import { isBeltError } from '../../src/errors.ts';
import { Harness, until } from '../../test/swarm-agent/node/harness.ts';
import { Host, hostProgram, type Machine } from '../scale/fleet.ts';
import { HIGH_PRIORITY_NICE, PlainEngines } from './plain-engines.ts';

const { values } = parseArgs({
  options: {
    engines: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '20' },
    /** The number of rounds that also measure the direct API client. */
    compared: { type: 'string', default: '5' },
    /** Processes that the workers' agents share. */
    hosts: { type: 'string', default: '4' },
  },
});
const [count, rounds, hosts] = [Number(values.engines), Number(values.rounds), Number(values.hosts)];
const CURRENT_NAMESPACE = '/proc/self/ns/net';
/** The timeout of a round, in seconds. */
const ROUND_TIMEOUT_S = Math.max(120, 1.5 * count);
/** The number of concurrent joins. */
const CONCURRENCY = 100;
/** The idle time between emptying the swarm and the next joins, in ms. */
const IDLE_MS = 3_000;
/** The interval between progress messages, in seconds. */
const PROGRESS_S = 10;
const VERSION = '0.0.0-bench';

interface ListedNode {
  readonly ID: string;
  readonly Spec: { readonly Role: string };
  readonly Status: { readonly State: string };
}

const engines = new PlainEngines(count + 1);
const harness = new Harness();
const processes: Host[] = [];
const log = (line: string): void => void process.stderr.write(`${line}\n`);

async function machineAt(at: number): Promise<Machine> {
  const name = at === 0 ? 'mg0' : `node${at}`;
  const privateIpv4 = engines.address(at);
  const address = `${privateIpv4.replace('10.', '127.')}:2378`;
  const root = at === 0 ? harness.root : engines.memoryDir;
  const created = await harness.machine(name, { start: false, root, address, privateIpv4 });
  return { name, folder: join(root, name), engine: engines.socket(at), datacenter: 0, endpoint: created.endpoint };
}

/** Lists Docker's worker nodes. */
async function workers(): Promise<ListedNode[]> {
  const nodes = await engines.request<ListedNode[]>(0, 'GET', '/nodes');
  return nodes.filter(({ Spec }) => Spec.Role === 'worker');
}

/** Waits until Docker's manager lists no workers and the engines have settled after startup. */
async function settle(): Promise<void> {
  const isEmpty = async (): Promise<boolean> => (await workers()).length === 0;
  await until(() => isEmpty().catch(() => false), 'Docker’s manager lists no worker', ROUND_TIMEOUT_S * 1000);
  await sleep(IDLE_MS);
}

/**
 * Returns the seconds from `startedAt` until Docker has listed every worker as ready at least once. Both methods use this
 * measure. With hundreds of engines on a few CPUs, some miss a heartbeat and are temporarily not ready.
 */
async function secondsUntilReady(startedAt: number): Promise<number> {
  const seen = new Set<string>();
  for (let reportAt = PROGRESS_S; ;) {
    for (const { ID, Status } of await workers()) if (Status.State === 'ready') seen.add(ID);
    const seconds = (performance.now() - startedAt) / 1000;
    if (seen.size === count) return seconds;
    if (seconds > reportAt) {
      log(`${seen.size} were ready after ${reportAt} s`);
      reportAt += PROGRESS_S;
    }
    if (seconds > ROUND_TIMEOUT_S) throw new Error(`Docker has listed ${seen.size} of ${count} as ready`);
    await sleep(100);
  }
}

/** Joins all workers with belt, then removes them. Returns the join time in seconds, or null if a join failed. */
async function joinWithBelt(machines: readonly Machine[]): Promise<number | null> {
  const manager = { ...machines[0]!.endpoint };
  const others = machines.slice(1);
  await settle();
  const { token } = await harness.client.cluster([manager], 'token.show', { role: 'worker' });
  const startedAt = performance.now();
  const joined = secondsUntilReady(startedAt).catch((error: Error) => (log(error.message), null));
  const { signal } = new AbortController();
  const requestJoin = ({ endpoint }: Machine): Promise<unknown> =>
    harness.client.call(endpoint, 'node.join', { managers: [manager.address], token }, { timeoutMs: 120_000 });
  // Retry once if an agent was too busy, like `belt swarm join`.
  const retryJoin = (machine: Machine): Promise<unknown> =>
    requestJoin(machine).catch((error: unknown) =>
      isBeltError(error, 'unreachable') ? requestJoin(machine) : Promise.reject(error),
    );
  const results = await runAll(others, retryJoin, { limit: CONCURRENCY, signal, nameOf: ({ name }) => name });
  log(`all agents have answered after ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
  const failed = results.flatMap((one) => (one.ok ? [] : [one.error.message]));
  if (failed.length > 0)
    log(
      `${failed.length} failed, the first: ${failed[0]}\n` +
        ((await processes[0]!.send({ do: 'log', name: 'mg0' })) as string[]).join('\n'),
    );
  const elapsed = failed.length > 0 ? null : await joined;
  // Agents leave first, because each remaining agent is notified of every removal. The restarted worker engines are not
  // in a swarm.
  await Promise.all([
    engines.restartAll(),
    ...others.map(({ endpoint }) => harness.client.call(endpoint, 'node.leave', {}, { timeoutMs: 60_000 })),
  ]);
  for (const { name } of others)
    await harness.client.cluster([manager], 'nodes.remove', { node: name, leaving: true, force: true });
  // A node that left has a revoked certificate until `certs renew` issues a new one.
  for (const { name } of others) await harness.enrol(harness.machines.get(name)!, harness.machines.get('mg0')!);
  return failed.length > 0 ? null : elapsed;
}

/** Like {@link joinWithBelt}, but joins all workers at once through the Engine API. */
async function joinWithClient(): Promise<number | null> {
  await settle();
  const { JoinTokens } = await engines.request<{ JoinTokens: { Worker: string } }>(0, 'GET', '/swarm');
  const all = Array.from({ length: count }, (_, at) => at + 1);
  const startedAt = performance.now();
  const results = await Promise.allSettled(
    all.map((at) =>
      engines.request(at, 'POST', '/swarm/join', {
        ListenAddr: '0.0.0.0:2377',
        AdvertiseAddr: engines.address(at),
        RemoteAddrs: [`${engines.address(0)}:2377`],
        JoinToken: JoinTokens.Worker,
      }),
    ),
  );
  const failed = results.filter(({ status }) => status === 'rejected').length;
  if (failed > 0) log(`${failed} direct API joins failed`);
  const elapsed = await secondsUntilReady(startedAt).catch(() => null);
  await engines.restartAll();
  for (const { ID } of await until(() => workers().catch(() => null), 'the manager’s engine is back', 60_000))
    await engines.request(0, 'DELETE', `/nodes/${ID}`, undefined, { force: 'true' });
  return failed > 0 ? null : elapsed;
}

function row(name: string, elapsed: readonly (number | null)[]): string {
  const done = elapsed.flatMap((one) => one ?? []).sort((a, b) => a - b);
  const at = (share: number): string => (done[Math.floor((done.length - 1) * share)] ?? Number.NaN).toFixed(1);
  return `| ${name} | ${at(0)} | ${at(0.5)} | ${at(1)} | ${elapsed.length - done.length} |\n`;
}

setPriority(HIGH_PRIORITY_NICE);
try {
  await engines.open();
  log(`${count + 1} engines are running`);
  const machines: Machine[] = [];
  for (let at = 0; at <= count; at += 1) machines.push(await machineAt(at));
  const share = Math.ceil(count / hosts);
  const program = await hostProgram(harness.root);
  processes.push(new Host('mg0', machines.slice(0, 1), program, CURRENT_NAMESPACE));
  for (let at = 0; at < hosts; at += 1)
    processes.push(
      new Host(`host${at}`, machines.slice(1 + at * share, 1 + (at + 1) * share), program, CURRENT_NAMESPACE),
    );
  await Promise.all(processes.map((one) => one.start(VERSION)));
  for (const { pid } of processes)
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), HIGH_PRIORITY_NICE);
  await harness.init(harness.machines.get('mg0')!);
  await until(() => engines.request(0, 'GET', '/swarm').catch(() => null), 'the manager’s engine has a swarm', 60_000);
  await until(
    () =>
      engines.request(0, 'DELETE', '/networks/ingress').then(
        () => true,
        () => false,
      ),
    'the swarm has no ingress network',
    60_000,
  );
  const [belt, client] = [[], []] as [(number | null)[], (number | null)[]];
  for (let round = 1; round <= rounds; round += 1) {
    belt.push(await joinWithBelt(machines));
    log(`round ${round}: belt ${belt.at(-1)?.toFixed(1)} s`);
    if (round > Number(values.compared)) continue;
    client.push(await joinWithClient());
    log(`round ${round}: client ${client.at(-1)?.toFixed(1)} s`);
  }
  process.stdout.write(
    `| ${count} engines, s | best | median | worst | rounds that failed |\n| --- | --- | --- | --- | --- |\n`,
  );
  process.stdout.write(row('belt', belt) + row('direct API client', client));
} finally {
  await Promise.all(processes.map((one) => one.kill()));
  await harness.close();
  await engines.close();
}
process.exit(0);
