/** The timed phases of the benchmark, which run in sequence on one cluster. */
import { setTimeout as sleep } from 'node:timers/promises';

import { createAuthority, exportKey } from '../../src/certs/authority.ts';
import { factsOf } from '../../src/certs/identity.ts';
import { isBeltError } from '../../src/errors.ts';
import { type AgentClient, createAgentClient } from '../../src/swarm/client/agent-client.ts';
import { STANDBY } from '../../src/swarm-agent/session/standby.ts';
import type { CallParams } from '../../src/swarm-agent/protocol/calls.ts';
import { type Fleet, type Host, type Machine, usedBy } from './fleet.ts';
import { measureIdle } from './idle.ts';
import type { Watch } from './watch.ts';
import { describeRatios, median } from '../ratios.ts';

export interface Bench {
  readonly fleet: Fleet;
  readonly watch: Watch;
  /** Key and certificate of the operator that joins machines. */
  readonly joiner: { readonly key: string; readonly cert: string };
  /** The number of concurrent joins and writes. */
  readonly window: number;
  /** How often the phase `failovers` measures each case. */
  readonly rounds: number;
}

/** Runs a phase and returns a note to print next to its duration, such as `99 % of sessions after 3.2 s`. */
type Phase = (bench: Bench) => Promise<string>;

/** The timeout of a phase, in ms. */
const PHASE_MS = 180_000;
/** The maximum number of nodes whose availability is changed. */
const PAUSED_MAX = 1000;

const since = (began: number): string => `${((performance.now() - began) / 1000).toFixed(1)} s`;

async function each<T>(items: readonly T[], window: number, action: (item: T) => Promise<unknown>): Promise<void> {
  const waiting = items.values();
  const lane = async (): Promise<void> => {
    for (const item of waiting) await action(item);
  };
  await Promise.all(Array.from({ length: window }, lane));
}

async function until(check: () => Promise<boolean>, what: string, everyMs = 100, forMs = PHASE_MS): Promise<void> {
  const end = performance.now() + forMs;
  while (!(await check().catch(() => false))) {
    if (performance.now() > end) throw new Error(`Timed out after ${forMs / 1000} s: ${what}`);
    await sleep(everyMs);
  }
}

/** Waits until the given fraction of the workers have a session. */
function sessions({ fleet }: Bench, share = 1): Promise<void> {
  const wanted = Math.ceil(share * fleet.options.workers);
  return until(
    async () => (await fleet.cluster('cluster.status', {}, { timeoutMs: 1000 })).workers.ready >= wanted,
    `${wanted} sessions`,
  );
}

/** Writes periodically while `action` runs. */
async function whileWriting({ fleet, watch }: Bench, action: () => Promise<unknown>): Promise<void> {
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
  { fleet, joiner: { key, cert }, window }: Bench,
  machines: readonly Machine[],
  role: 'worker' | 'manager',
  onJoined: () => void = () => undefined,
): Promise<void> {
  const { harness, managers } = fleet;
  const roots = [harness.ca.certificate];
  const all = managers.flatMap((host) => host.machines);
  const by = all.map(({ endpoint }) => endpoint.address).slice(0, role === 'worker' ? undefined : 1);
  const { token } = await harness.client.cluster([all[0]!.endpoint], 'token.show', { role });
  const waiting = machines.values();
  await Promise.all(
    Array.from({ length: role === 'worker' ? window : 1 }, async () => {
      for (let joined = 0, client: AgentClient | null = null; ; joined++) {
        const machine = waiting.next().value;
        // Replace the client regularly. A single client would keep a connection open to every machine.
        if (joined % 16 === 0 || machine === undefined) client?.close();
        if (machine === undefined) return;
        if (joined % 16 === 0)
          client = createAgentClient({ clusterId: harness.clusterId, key, cert, roots }, { identify: factsOf });
        await joinOne(client!, machine, { managers: by, token });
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
export async function form(bench: Bench): Promise<void> {
  const { harness, managers, options } = bench.fleet;
  const [first, ...others] = managers.flatMap(({ machines }) => machines);
  await harness.init(harness.machines.get(first!.name)!, options.mesh ? { mesh: MESH } : {});
  await joinAll(bench, others, 'manager');
}

const join: Phase = async (bench) => {
  const { fleet, window } = bench;
  const machines = fleet.workers.flatMap((host) => host.machines);
  // Interleave the hosts, as when a join spans several datacenters.
  const mixed = machines.toSorted((a, b) => hashOf(a.name) - hashOf(b.name));
  const [began, mark] = [performance.now(), Math.ceil(machines.length / 10)];
  let joined = 0;
  await joinAll(bench, mixed, 'worker', () => {
    joined += 1;
    if (joined % mark === 0) process.stderr.write(`${joined} joined after ${since(began)}, ${costs(fleet)}\n`);
  });
  await sessions(bench);
  const elapsed = since(began);
  if (fleet.options.mesh) await meshed(bench);
  for (const host of fleet.workers) host.asManagers();
  if (!fleet.options.mesh) return `${window} at once`;
  return `${window} at once; all sessions after ${elapsed}, the mesh after ${since(began)}`;
};

/** Waits until every node has all other nodes as peers. */
async function meshed({ fleet }: Bench): Promise<void> {
  const hosts = [...fleet.managers, ...fleet.workers];
  const count = fleet.machines.length - 1;
  const areFull = (): Promise<unknown[]> => Promise.all(hosts.map((host) => host.ask({ do: 'peers', count })));
  await until(async () => (await areFull()).every(Boolean), 'every node has all peers', 500);
}
/** Formats the CPU time used so far. */
function costs({ managers, workers }: Fleet): string {
  const seconds = (hosts: readonly Host[]): string => (usedBy(hosts).cpuMs / 1000).toFixed(1);
  const each = managers.map((host) => seconds([host]));
  return `CPU: managers ${each.join(' + ')} s, workers ${seconds(workers)} s`;
}
const hashOf = (name: string): number => [...name].reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) % 9973, 7);

const label: Phase = async ({ fleet, watch, window }) => {
  const names = fleet.workers.flatMap(({ machines }) => machines.map(({ name }) => name));
  const began = performance.now();
  await each(names, window, (name) => watch.write(name, 'bench.all'));
  return `${Math.round(names.length / ((performance.now() - began) / 1000))} writes/s`;
};

const availability: Phase = async ({ fleet, window }) => {
  const count = Math.min(PAUSED_MAX, Math.ceil(fleet.options.workers / 5));
  const names = Array.from({ length: count }, (_, at) => `node${at}`);
  for (const to of ['pause', 'active'] as const)
    await each(names, window, (node) => fleet.cluster('nodes.availability', { node, availability: to }));
  return `${count} paused and active again`;
};

const token: Phase = async ({ fleet }) => {
  for (const role of ['worker', 'manager'] as const) await fleet.cluster('token.rotate', { role });
  return 'both roles';
};

const standby: Phase = async ({ fleet }) => {
  const { workers, managers } = fleet.options;
  if (workers + managers < STANDBY.nodesMin) return 'too few nodes for standby connections';
  const areReady = (): Promise<unknown[]> => Promise.all(fleet.workers.map((host) => host.ask({ do: 'standby' })));
  await until(async () => (await areReady()).every(Boolean), 'standby connections', 2000, 900_000);
  return `${workers * (managers - 1)} connections to followers`;
};

/** Returns the seconds until the first write succeeds, and a note. */
async function killLeader(bench: Bench): Promise<{ readonly seconds: number; readonly note: string }> {
  const { fleet, watch } = bench;
  const leader = await fleet.leader();
  watch.excuse(leader.machines.map(({ name }) => name));
  const began = performance.now();
  await leader.kill();
  await watch.write('node0');
  const seconds = (performance.now() - began) / 1000;
  await sessions(bench, 0.99);
  const found = since(began);
  await sessions(bench);
  await leader.start(fleet.options.version);
  await managersReady(bench);
  return { seconds, note: `first write after ${seconds.toFixed(2)} s, 99 % of sessions after ${found}` };
}

const leaderKilled: Phase = async (bench) => (await killLeader(bench)).note;

/** Turns standby connections off, or has them open five times as fast as usual. */
export async function setStandby({ fleet }: Bench, isOn: boolean): Promise<void> {
  const standby = { nodesMin: isOn ? STANDBY.nodesMin : 1e9, pausePerNodeMs: 2, settlePerNodeMs: 0 };
  for (const host of fleet.workers) await host.ask({ do: 'tune', standby });
}

/** The time for a restarted manager to connect to the others, ms. */
const RECONNECT_MS = 2_000;

const failovers: Phase = async (bench) => {
  const seconds = { without: [] as number[], with: [] as number[] };
  for (const kind of ['without', 'with'] as const)
    for (let round = 1; round <= bench.rounds; round += 1) {
      if (kind === 'with') await standby(bench);
      await sleep(RECONNECT_MS);
      // Workers notice the setting in their next session.
      if (kind === 'without' && round === bench.rounds) await setStandby(bench, true);
      const result = await killLeader(bench);
      process.stderr.write(`${kind} standby connections: ${result.note}\n`);
      seconds[kind].push(result.seconds);
    }
  const ratios = seconds.with.map((one) => one / median(seconds.without));
  return `first write: ${describeRatios(ratios, 'that without standby connections')}`;
};

/** Waits until `count` nodes are down. Polls once a second, because listing thousands of nodes loads the leader. */
function areDown({ watch }: Bench, count: number): Promise<void> {
  return until(
    async () => (await watch.nodes()).filter(({ status }) => status === 'down').length >= count,
    `${count} nodes are down`,
    1000,
  );
}

function managersReady({ fleet }: Bench): Promise<void> {
  return until(
    async () => (await fleet.cluster('cluster.status', {}, { timeoutMs: 1000 })).reachable === fleet.managers.length,
    'all managers are reachable',
  );
}

const datacenterCut: Phase = async (bench) => {
  const { fleet, watch } = bench;
  const leader = await fleet.leader();
  const index = leader.machines[0]!.datacenter;
  const inside = fleet.machines.filter(({ datacenter }) => datacenter === index).map(({ name }) => name);
  watch.excuse(inside);
  const began = performance.now();
  let written = '';
  await whileWriting(bench, async () => {
    await fleet.datacenters.cut(index, true);
    await watch.write('node0');
    written = since(began);
    await areDown(bench, inside.length);
    await fleet.datacenters.cut(index, false);
    const healed = performance.now();
    await sessions(bench);
    await managersReady(bench);
    written += `, all back ${since(healed)} after it healed`;
  });
  return `the leader's, ${inside.length} nodes: first write after ${written}`;
};

const caRotated: Phase = async (bench) => {
  const { fleet } = bench;
  const { harness } = fleet;
  const next = createAuthority(harness.clusterId, Date.now(), 2);
  await fleet.cluster('ca.rotate', { certificate: next.certificate, key: exportKey(next) });
  const phaseIs = (phase: string) => async (): Promise<boolean> =>
    (await fleet.cluster('ca.status', {})).phase === phase;
  const old = harness.ca;
  await whileWriting(bench, async () => {
    await until(phaseIs('reissue'), 'all trust the new root');
    harness.ca = next;
    const { key, cert } = harness.credentials('operator', 'test');
    const roots = [next.certificate, old.certificate];
    fleet.operator = createAgentClient({ clusterId: harness.clusterId, key, cert, roots }, { identify: factsOf });
    await until(phaseIs('none'), 'the CA is replaced', 500);
  });
  await sessions(bench);
  return `${fleet.machines.length} certificates`;
};

const hostKilled: Phase = async (bench) => {
  const { fleet, watch } = bench;
  const host = fleet.workers.at(-1)!;
  watch.excuse(host.machines.map(({ name }) => name));
  const began = performance.now();
  await host.kill();
  await areDown(bench, host.machines.length);
  const seen = since(began);
  const again = performance.now();
  await host.start(fleet.options.version);
  host.asManagers();
  await sessions(bench);
  return `${host.machines.length} down after ${seen}, back ${since(again)} after their start`;
};

const managersUpgraded: Phase = async (bench) => {
  const { fleet, watch } = bench;
  const leader = await fleet.leader();
  const others = fleet.managers.filter((host) => host !== leader);
  watch.excuse(fleet.managers.map(({ name }) => name));
  await whileWriting(bench, async () => {
    for (const host of [...others, leader]) {
      if (host === leader) await handOver(bench, others[0]!);
      await host.stop();
      await host.start(`${fleet.options.version}-next`);
      await managersReady(bench);
    }
    await sessions(bench);
  });
  return 'one by one, the leader last';
};

async function handOver({ fleet }: Bench, to: Host): Promise<void> {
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
  ['datacenter cut', { run: datacenterCut, waits: 'the 10 s until an unreachable node is down' }],
  ['CA rotation', { run: caRotated, waits: 'the batches of the rotation' }],
  ['workers killed', { run: hostKilled, waits: 'the 4 to 10 s until a lost node is down' }],
  ['managers upgraded', { run: managersUpgraded, waits: 'reconnecting to the new leader' }],
]);
