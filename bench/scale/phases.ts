/** The timed phases of the benchmark, which run in sequence on one cluster. */
import { setTimeout as sleep } from 'node:timers/promises';

import { createAuthority, exportKey } from '../../src/certs/authority.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { isBeltError } from '../../src/errors.ts';
import { type AgentClient, createAgentClient } from '../../src/swarm/client/agent-client.ts';
import { STANDBY } from '../../src/swarm-agent/session/standby.ts';
import type { CallParams } from '../../src/swarm-agent/protocol/calls.ts';
import { type Fleet, type Host, type Machine, usageOf } from './fleet.ts';
import { measureIdle } from './idle.ts';
import type { InvariantMonitor } from './invariant-monitor.ts';
import { describeRatios, median } from '../ratios.ts';

export interface PhaseContext {
  readonly fleet: Fleet;
  readonly watch: InvariantMonitor;
  /** Key and certificate of the operator that joins machines. */
  readonly joiner: { readonly key: string; readonly cert: string };
  /** The number of concurrent joins and writes. */
  readonly concurrency: number;
  /** How often the phase `failovers` measures each case. */
  readonly rounds: number;
}

/** Runs a phase and returns a note to print next to its duration, such as `99 % of sessions after 3.2 s`. */
type Phase = (context: PhaseContext) => Promise<string>;

/** The timeout of a phase, in ms. */
const PHASE_MS = 360_000;
/** The maximum number of nodes whose availability is changed. */
const PAUSED_MAX = 1000;

const since = (startedAt: number): string => `${((performance.now() - startedAt) / 1000).toFixed(1)} s`;

async function forEachConcurrently<T>(
  items: readonly T[],
  concurrency: number,
  action: (item: T) => Promise<unknown>,
): Promise<void> {
  const waiting = items.values();
  const worker = async (): Promise<void> => {
    for (const item of waiting) await action(item);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

async function until(
  check: () => Promise<boolean>,
  what: string,
  intervalMs = 100,
  timeoutMs = PHASE_MS,
): Promise<void> {
  const end = performance.now() + timeoutMs;
  while (!(await check().catch(() => false))) {
    if (performance.now() > end) throw new Error(`Timed out after ${timeoutMs / 1000} s: ${what}`);
    await sleep(intervalMs);
  }
}

/** Waits until the given fraction of the workers have a session. */
function awaitSessions({ fleet }: PhaseContext, fraction = 1): Promise<void> {
  const wanted = Math.ceil(fraction * fleet.options.workers);
  return until(
    async () => (await fleet.cluster('cluster.status', {}, { timeoutMs: 1000 })).workers.ready >= wanted,
    `${wanted} sessions`,
  );
}

/** Writes periodically while `action` runs. */
async function whileWriting({ fleet, watch }: PhaseContext, action: () => Promise<unknown>): Promise<void> {
  let done = false;
  const writer = async (): Promise<void> => {
    for (let at = 0; !done; at++) {
      await watch.write(`node${(at * 7) % fleet.options.workers}`);
      await sleep(50);
    }
  };
  const writing = writer();
  await action().finally(() => (done = true));
  await writing;
}

/** Joins each machine with the same calls as `belt swarm join`. */
async function joinAll(
  { fleet, joiner: { key, cert }, concurrency }: PhaseContext,
  machines: readonly Machine[],
  role: 'worker' | 'manager',
  onJoined: () => void = () => undefined,
): Promise<void> {
  const { harness, managers } = fleet;
  const roots = [harness.ca.certificate];
  const all = managers.flatMap((host) => host.machines);
  const managerAddresses = all.map(({ endpoint }) => endpoint.address).slice(0, role === 'worker' ? undefined : 1);
  const { token } = await harness.client.cluster([all[0]!.endpoint], 'token.show', { role });
  const waiting = machines.values();
  await Promise.all(
    Array.from({ length: role === 'worker' ? concurrency : 1 }, async () => {
      for (let joined = 0, client: AgentClient | null = null; ; joined++) {
        const machine = waiting.next().value;
        // Replace the client regularly. A single client would keep a connection open to every machine.
        if (joined % 16 === 0 || machine === undefined) client?.close();
        if (machine === undefined) return;
        if (joined % 16 === 0)
          client = createAgentClient({ clusterId: harness.clusterId, key, cert, roots }, { identify: factsOf });
        await joinOne(client!, machine, { managers: managerAddresses, token });
        onJoined();
      }
    }),
  );
}

async function joinOne(client: AgentClient, { endpoint }: Machine, params: CallParams<'node.join'>): Promise<void> {
  for (;;) {
    try {
      await client.call(endpoint, 'node.join', params, { timeoutMs: 60_000 });
      return;
    } catch (error) {
      if (!isBeltError(error) || !error.retryable) throw error;
      await sleep(error.retryAfterMs ?? 200);
    }
  }
}

/** The mesh subnet. */
const MESH = '100.71.0.0/16';

/** Initializes the swarm and joins the other managers one at a time. */
export async function form(context: PhaseContext): Promise<void> {
  const { harness, managers, options } = context.fleet;
  const [first, ...others] = managers.flatMap(({ machines }) => machines);
  await harness.init(harness.machines.get(first!.name)!, options.mesh ? { mesh: MESH } : {});
  await joinAll(context, others, 'manager');
}

const join: Phase = async (context) => {
  const { fleet, concurrency } = context;
  const machines = fleet.workers.flatMap((host) => host.machines);
  // Interleave the hosts, as when a join spans several datacenters.
  const mixed = machines.toSorted((a, b) => hashOf(a.name) - hashOf(b.name));
  const [startedAt, progressStep] = [performance.now(), Math.ceil(machines.length / 10)];
  let joined = 0;
  await joinAll(context, mixed, 'worker', () => {
    joined += 1;
    if (joined % progressStep === 0)
      process.stderr.write(`${joined} joined after ${since(startedAt)}, ${costs(fleet)}\n`);
  });
  await awaitSessions(context);
  const elapsed = since(startedAt);
  const hasMesh: boolean = fleet.options.mesh;
  if (hasMesh) await awaitMesh(context);
  for (const host of fleet.workers) host.useManagerPriority();
  if (!hasMesh) return `${concurrency} at once`;
  return `${concurrency} at once; all sessions after ${elapsed}, the mesh after ${since(startedAt)}`;
};

/** Waits until every node has all other nodes as peers. */
async function awaitMesh({ fleet }: PhaseContext): Promise<void> {
  const hosts = [...fleet.managers, ...fleet.workers];
  const count = fleet.machines.length - 1;
  const areFull = (): Promise<unknown[]> => Promise.all(hosts.map((host) => host.send({ do: 'peers', count })));
  await until(async () => (await areFull()).every(Boolean), 'every node has all peers', 500);
}
/** Formats the CPU time used so far. */
function costs({ managers, workers }: Fleet): string {
  const seconds = (hosts: readonly Host[]): string => (usageOf(hosts).cpuMs / 1000).toFixed(1);
  const perManager = managers.map((host) => seconds([host]));
  return `CPU: managers ${perManager.join(' + ')} s, workers ${seconds(workers)} s`;
}
const hashOf = (name: string): number => [...name].reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) % 9973, 7);

const label: Phase = async ({ fleet, watch, concurrency }) => {
  const names = fleet.workers.flatMap(({ machines }) => machines.map(({ name }) => name));
  const startedAt = performance.now();
  await forEachConcurrently(names, concurrency, (name) => watch.write(name, 'bench.all'));
  return `${Math.round(names.length / ((performance.now() - startedAt) / 1000))} writes/s`;
};

const availability: Phase = async ({ fleet, concurrency }) => {
  const count = Math.min(PAUSED_MAX, Math.ceil(fleet.options.workers / 5));
  const names = Array.from({ length: count }, (_, at) => `node${at}`);
  for (const to of ['pause', 'active'] as const)
    await forEachConcurrently(names, concurrency, (node) =>
      fleet.cluster('nodes.availability', { node, availability: to }),
    );
  return `${count} paused and active again`;
};

const token: Phase = async ({ fleet }) => {
  for (const role of ['worker', 'manager'] as const) await fleet.cluster('token.rotate', { role });
  return 'both roles';
};

const standby: Phase = async ({ fleet }) => {
  const { workers, managers } = fleet.options;
  if (workers + managers < STANDBY.nodesMin) return 'too few nodes for standby connections';
  const areReady = (): Promise<unknown[]> => Promise.all(fleet.workers.map((host) => host.send({ do: 'standby' })));
  await until(async () => (await areReady()).every(Boolean), 'standby connections', 2000, 900_000);
  return `${workers * (managers - 1)} connections to followers`;
};

/** Returns the seconds until the first write succeeds, and a note. */
async function killLeader(context: PhaseContext): Promise<{ readonly seconds: number; readonly note: string }> {
  const { fleet, watch } = context;
  const leader = await fleet.leader();
  watch.expectDown(leader.machines.map(({ name }) => name));
  const startedAt = performance.now();
  await leader.kill();
  await watch.write('node0');
  const seconds = (performance.now() - startedAt) / 1000;
  process.stderr.write(`first write after ${seconds.toFixed(2)} s\n`);
  await awaitSessions(context, 0.99);
  const found = since(startedAt);
  await awaitSessions(context);
  await leader.start(fleet.options.version);
  await awaitManagers(context);
  return { seconds, note: `first write after ${seconds.toFixed(2)} s, 99 % of sessions after ${found}` };
}

const leaderKilled: Phase = async (context) => (await killLeader(context)).note;

/** Turns standby connections off, or has them open without the usual pause after joins. */
export async function setStandby({ fleet }: PhaseContext, isOn: boolean): Promise<void> {
  const standby = { nodesMin: isOn ? STANDBY.nodesMin : 1e9, settlePerNodeMs: 0 };
  for (const host of fleet.workers) await host.send({ do: 'tune', standby });
}

/** The time for a restarted manager to connect to the others, ms. */
const RECONNECT_MS = 2_000;
/** The time for the followers to close their standby connections, ms. */
const CLOSE_MS = 10_000;

const failovers: Phase = async (context) => {
  const seconds = { without: [] as number[], with: [] as number[] };
  for (const kind of ['with', 'without'] as const)
    for (let round = 1; round <= context.rounds; round += 1) {
      if (kind === 'with') await standby(context);
      else if (round === 1) await setStandby(context, false).then(() => sleep(CLOSE_MS));
      await sleep(RECONNECT_MS);
      const result = await killLeader(context);
      process.stderr.write(`${kind} standby connections: ${result.note}\n`);
      seconds[kind].push(result.seconds);
    }
  const ratios = seconds.with.map((one) => one / median(seconds.without));
  return `first write: ${describeRatios(ratios, 'that without standby connections')}`;
};

/** Waits until `count` nodes are down. Polls once a second, because listing thousands of nodes loads the leader. */
function awaitDown({ watch }: PhaseContext, count: number): Promise<void> {
  return until(
    async () => (await watch.nodes()).filter(({ status }) => status === 'down').length >= count,
    `${count} nodes are down`,
    1000,
  );
}

function awaitManagers({ fleet }: PhaseContext): Promise<void> {
  return until(
    async () => (await fleet.cluster('cluster.status', {}, { timeoutMs: 1000 })).reachable === fleet.managers.length,
    'all managers are reachable',
  );
}

const datacenterPartitioned: Phase = async (context) => {
  const { fleet, watch } = context;
  const leader = await fleet.leader();
  const index = leader.machines[0]!.datacenter;
  const inside = fleet.machines.filter(({ datacenter }) => datacenter === index).map(({ name }) => name);
  watch.expectDown(inside);
  const startedAt = performance.now();
  let written = '';
  await whileWriting(context, async () => {
    await fleet.datacenters.setPartitioned(index, true);
    await watch.write('node0');
    written = since(startedAt);
    await awaitDown(context, inside.length);
    await fleet.datacenters.setPartitioned(index, false);
    const healed = performance.now();
    await awaitSessions(context);
    await awaitManagers(context);
    written += `, all back ${since(healed)} after it healed`;
  });
  return `the leader's, ${inside.length} nodes: first write after ${written}`;
};

const caRotated: Phase = async (context) => {
  const { fleet } = context;
  const { harness } = fleet;
  const next = createAuthority(harness.clusterId, Date.now(), 2);
  await fleet.cluster('ca.rotate', { certificate: next.certificate, key: exportKey(next) });
  const phaseIs = (phase: string) => async (): Promise<boolean> =>
    (await fleet.cluster('ca.status', {})).phase === phase;
  const old = harness.ca;
  await whileWriting(context, async () => {
    await until(phaseIs('reissue'), 'all trust the new root');
    harness.ca = next;
    const { key, cert } = harness.credentials('operator', 'test');
    const roots = [next.certificate, old.certificate];
    fleet.operator = createAgentClient({ clusterId: harness.clusterId, key, cert, roots }, { identify: factsOf });
    await until(phaseIs('none'), 'the CA is replaced', 500);
  });
  await awaitSessions(context);
  return `${fleet.machines.length} certificates`;
};

const hostKilled: Phase = async (context) => {
  const { fleet, watch } = context;
  const host = fleet.workers.at(-1)!;
  watch.expectDown(host.machines.map(({ name }) => name));
  const startedAt = performance.now();
  await host.kill();
  await awaitDown(context, host.machines.length);
  const seen = since(startedAt);
  const restartedAt = performance.now();
  await host.start(fleet.options.version);
  host.useManagerPriority();
  await awaitSessions(context);
  return `${host.machines.length} down after ${seen}, back ${since(restartedAt)} after their start`;
};

const managersUpgraded: Phase = async (context) => {
  const { fleet, watch } = context;
  const leader = await fleet.leader();
  const others = fleet.managers.filter((host) => host !== leader);
  watch.expectDown(fleet.managers.map(({ name }) => name));
  await whileWriting(context, async () => {
    for (const host of [...others, leader]) {
      if (host === leader) await transferLeadership(context, others[0]!);
      await host.stop();
      await host.start(`${fleet.options.version}-next`);
      await awaitManagers(context);
    }
    await awaitSessions(context);
  });
  return 'one by one, the leader last';
};

async function transferLeadership({ fleet }: PhaseContext, to: Host): Promise<void> {
  await fleet.cluster('nodes.lead', { node: to.name });
  await until(async () => (await fleet.leader()) === to, `${to.name} leads`);
}

/** The phases in execution order. `waits` names the delay in a phase that is limited only by timers. */
export const PHASES: ReadonlyMap<string, { readonly run: Phase; readonly waits?: string }> = new Map([
  ['join', { run: join }],
  ['failovers', { run: failovers, waits: 'delays between connections' }],
  ['rest', { run: measureIdle, waits: 'idle time' }],
  ['label on all', { run: label }],
  ['availability', { run: availability }],
  ['token rotation', { run: token }],
  ['standby', { run: standby, waits: 'delays between connections' }],
  ['leader killed', { run: leaderKilled, waits: 'an election, then the spread of the sessions over time' }],
  ['datacenter cut', { run: datacenterPartitioned, waits: 'the 10 s until an unreachable node is down' }],
  ['CA rotation', { run: caRotated, waits: 'the batches of the rotation' }],
  ['workers killed', { run: hostKilled, waits: 'the 4 to 10 s until a lost node is down' }],
  ['managers upgraded', { run: managersUpgraded, waits: 'reconnecting to the new leader' }],
]);
