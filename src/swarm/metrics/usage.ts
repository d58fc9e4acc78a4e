/** Reads the resource usage of nodes and their tasks from the agents. Needs no quorum. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError } from '../../errors.ts';
import { parseMetrics } from '../../planning/metrics/exposition.ts';
import { type NodeUsage, type UsageCounters, usageOf } from '../../planning/metrics/usage.ts';
import type { Swarm } from '../client/swarm.ts';

export type { NodeUsage, TaskUsage } from '../../planning/metrics/usage.ts';

export interface UsageReport {
  readonly nodes: NodeUsage[];
  readonly failures: { readonly node: string; readonly error: BeltError }[];
}

const CONCURRENCY = 50;
const TIMEOUT_MS = 5_000;

export class UsageReader {
  readonly #swarm: Pick<Swarm, 'node'>;
  readonly #previous: Map<string, UsageCounters>;

  /** `previous` has the counters of an earlier reader, and is updated. */
  constructor(swarm: Pick<Swarm, 'node'>, previous = new Map<string, UsageCounters>()) {
    [this.#swarm, this.#previous] = [swarm, previous];
  }

  /** Rates cover the time since the previous read of each node, and are null on the first. Never rejects. */
  async read(names: readonly string[]): Promise<UsageReport> {
    // The calls carry the swarm's own signal.
    const options = { limit: CONCURRENCY, signal: new AbortController().signal, nameOf: (name: string) => name };
    const outcomes = await runAll(names, (name) => this.#readNode(name), options);
    return {
      nodes: outcomes.flatMap((outcome) => (outcome.ok ? outcome.value : [])),
      failures: outcomes.flatMap((outcome) => (outcome.ok ? [] : { node: outcome.name, error: outcome.error })),
    };
  }

  async #readNode(name: string): Promise<NodeUsage> {
    const { text } = await this.#swarm.node(name, 'node.metrics', {}, { timeoutMs: TIMEOUT_MS });
    const read = usageOf(name, parseMetrics(text), this.#previous.get(name));
    if (read === null) throw new BeltError('failed', `The metrics of ${name} have no host figures`, { machine: name });
    this.#previous.set(name, read.counters);
    return read.usage;
  }
}
