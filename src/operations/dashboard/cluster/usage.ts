/** The load of nodes and services, with a short history. Large clusters are sampled in rotation. */
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { type NodeUsage, type TaskUsage, UsageReader } from '../../../swarm/metrics/usage.ts';
import type { BeltError } from '../../../errors.ts';
import type { Sample, Subject } from '../model.ts';

/** Nodes that are read in one round. A larger cluster keeps no connections to its workers. */
const BATCH = 200;
const HISTORY_MS = 30 * 60_000;
/** A longer pause between two rounds is a gap in every chart. */
const GAP_MS = 45_000;
/** How long a node is read in every round after its page was last requested. */
const FOCUS_MS = 15_000;

type Traffic = Pick<TaskUsage, 'memoryBytes' | 'receiveBytesPerSecond' | 'transmitBytesPerSecond'>;

export class Usage {
  /** The last reading of each node that responded when it was last asked. */
  readonly nodes = new Map<string, NodeUsage>();
  readonly failures = new Map<string, BeltError>();
  /** Keyed by `node NAME`, `service NAME` and `cluster`. */
  readonly #history = new Map<string, Sample[]>();
  readonly #focused = new Map<string, number>();
  /** The nodes that the current sweep has yet to read. */
  #queue: string[] = [];
  #sweeps = 0;
  /** The number of batches that have been read. */
  rounds = 0;
  #reader: { readonly swarm: Swarm; readonly usage: UsageReader } | null = null;
  #isLarge = false;
  #readAt = Number.POSITIVE_INFINITY;

  /** Whether every node has been asked twice. CPU and traffic are rates, so totals are incomplete until then. */
  get hasRates(): boolean {
    return this.#sweeps > 1;
  }

  /** Reads this node in every round for a while. */
  focus(name: string): void {
    this.#focused.set(name, Date.now() + FOCUS_MS);
  }

  history(subject: Subject | null): readonly Sample[] {
    return this.#history.get(subject === null ? 'cluster' : `${subject.kind} ${subject.name}`) ?? [];
  }

  /** Reads the next batch of `names`, and forgets the readings of all other nodes. */
  async read(swarm: Swarm, names: readonly string[]): Promise<void> {
    const wanted = new Set(names);
    for (const known of [this.nodes, this.failures, this.#focused])
      for (const name of known.keys()) if (!wanted.has(name)) known.delete(name);
    if (names.length === 0) return;
    for (const [name, until] of this.#focused) if (until < Date.now()) this.#focused.delete(name);
    this.#isLarge = names.length > BATCH;
    this.#queue = this.#queue.length === 0 ? [...names] : this.#queue.filter((name) => wanted.has(name));
    const batch = new Set([...this.#queue.splice(0, BATCH), ...this.#focused.keys()]);
    const { nodes, failures } = await this.#readerOf(swarm).read([...batch]);
    this.rounds += 1;
    if (this.#queue.length === 0) this.#sweeps += 1;
    for (const { node, error } of failures) {
      this.nodes.delete(node);
      this.failures.set(node, error);
    }
    const now = Date.now();
    if (now - this.#readAt > GAP_MS)
      for (const samples of this.#history.values()) samples.push([this.#readAt + 1, null, null, null, null]);
    this.#readAt = now;

    for (const usage of nodes) {
      // A new connection has no rates at first.
      const cpuPercent = usage.cpuPercent ?? this.nodes.get(usage.node)?.cpuPercent ?? null;
      this.nodes.set(usage.node, { ...usage, cpuPercent });
      this.failures.delete(usage.node);
      this.#record(`node ${usage.node}`, sample(now, usage.cpuPercent, [usage]));
    }
    if (this.#sweeps > 0) this.#recordTotals(now);
    for (const [key, samples] of this.#history) {
      const [at, , memory] = samples.at(-1) ?? [];
      const isWaitingForItsTurn = key.startsWith('node ') && this.nodes.has(key.slice('node '.length));
      if (at !== now && memory !== null && !isWaitingForItsTurn) samples.push([now, null, null, null, null]);
      while ((samples[0]?.[0] ?? now) < now - HISTORY_MS) samples.shift();
      if (samples.length === 0) this.#history.delete(key);
    }
  }

  #readerOf(swarm: Swarm): UsageReader {
    if (this.#reader?.swarm !== swarm) {
      const node: Swarm['node'] = (name, call, params, options) =>
        swarm.node(name, call, params, { ...options, isLast: this.#isLarge });
      this.#reader = { swarm, usage: new UsageReader({ node }) };
    }
    return this.#reader.usage;
  }

  #recordTotals(now: number): void {
    const nodes = [...this.nodes.values()];
    const rated = this.hasRates ? nodes.filter(({ cpuPercent }) => cpuPercent !== null) : [];
    const busy = sum(rated, ({ cpuPercent, cpus }) => (cpuPercent ?? 0) * cpus);
    const cpu = busy === null ? null : busy / (sum(rated, ({ cpus }) => cpus) || 1);
    if (nodes.length > 0) this.#record('cluster', sample(now, cpu, nodes, this.hasRates));
    const tasks = nodes.flatMap((node) => node.tasks);
    for (const [service, own] of Map.groupBy(tasks, (task) => task.service)) {
      const cores = this.hasRates ? sum(own, ({ cpuPercent }) => cpuPercent) : null;
      this.#record(`service ${service}`, sample(now, cores, own, this.hasRates));
    }
  }

  #record(key: string, next: Sample): void {
    const samples = this.#history.get(key);
    if (samples === undefined) this.#history.set(key, [next]);
    else samples.push(next);
  }
}

/** The sum of the known values, or null if there are none. */
function sum<T>(items: readonly T[], value: (item: T) => number | null): number | null {
  let total: number | null = null;
  for (const item of items) {
    const own = value(item);
    if (own !== null) total = (total ?? 0) + own;
  }
  return total;
}

function sample(at: number, cpu: number | null, parts: readonly Traffic[], hasRates = true): Sample {
  const total = (key: keyof Traffic): number | null => {
    const exact = sum(parts, (part) => part[key]);
    return exact === null ? null : Math.round(exact);
  };
  return [
    at,
    cpu === null ? null : Math.round(cpu * 10) / 10,
    total('memoryBytes'),
    hasRates ? total('receiveBytesPerSecond') : null,
    hasRates ? total('transmitBytesPerSecond') : null,
  ];
}
