/** Continuously checks two guarantees: no acknowledged write is lost, and no running node is reported as `down`. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import { isBeltError } from '../../src/errors.ts';
import type { CallResult } from '../../src/swarm-agent/protocol/calls.ts';
import { Ledger } from '../../test/faults/ledger.ts';
import type { Fleet } from './fleet.ts';

export type NodeRow = CallResult<'cluster.nodes'>['nodes'][number];

/** The polling interval, in ms. */
const POLL_MS = 1000;
/** The timeout of one call attempt, in ms. */
const ATTEMPT_TIMEOUT_MS = 3000;
const LABEL = 'bench.scale';
/** The maximum number of nodes wrongly reported as `down` whose logs are printed. */
const LOGGED_NODES_MAX = 5;

export class InvariantMonitor {
  readonly ledger = new Ledger();
  /** Nodes that were reported as `down` while running. */
  readonly falselyDown = new Set<string>();
  /** Nodes that this phase deliberately stops or disconnects. */
  readonly #expectedDown = new Set<string>();
  readonly #fleet: Fleet;
  readonly #abort = new AbortController();
  #writes = 0;
  #isPaused = false;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Allows these nodes to be `down` until the phase ends. */
  expectDown(names: readonly string[]): void {
    for (const name of names) this.#expectedDown.add(name);
  }

  /** Requires all nodes to be up again. */
  phaseEnded(): void {
    this.#expectedDown.clear();
  }

  /** Pauses polling while `action` runs. */
  async whilePaused<T>(action: () => Promise<T>): Promise<T> {
    this.#isPaused = true;
    return action().finally(() => (this.#isPaused = false));
  }

  /** Polls until {@link stop} is called. */
  async run(): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted) {
      const { workers } = this.#isPaused
        ? NO_WORKERS
        : await this.#fleet.cluster('cluster.status', {}, { timeoutMs: ATTEMPT_TIMEOUT_MS }).catch(() => NO_WORKERS);
      if (workers.ready < workers.total) this.#check(await this.nodes().catch(() => []));
      await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  stop(): void {
    this.#abort.abort();
  }

  async nodes(): Promise<NodeRow[]> {
    return (await this.#fleet.cluster('cluster.nodes', {}, { timeoutMs: ATTEMPT_TIMEOUT_MS })).nodes;
  }

  #check(nodes: readonly NodeRow[]): void {
    for (const { name, status, silentMs } of nodes) {
      if (status !== 'down' || this.#expectedDown.has(name) || this.falselyDown.has(name)) continue;
      this.falselyDown.add(name);
      process.stderr.write(`${name} is reported as down, with no heartbeat for ${silentMs} ms\n`);
      if (this.falselyDown.size <= LOGGED_NODES_MAX) void this.#printLogs(name);
    }
  }

  /** Prints the last log lines of the node's agent. */
  async #printLogs(name: string): Promise<void> {
    const host = this.#fleet.workers.find(({ machines }) => machines.some((one) => one.name === name));
    const lines = (await host?.send({ do: 'log', name })) as readonly string[] | undefined;
    process.stderr.write((lines ?? []).map((line) => `  ${name}: ${line}\n`).join(''));
  }

  /** Writes a label, and retries with the same request id until the write is acknowledged. */
  async write(node: string, key = LABEL): Promise<void> {
    this.#writes += 1;
    const value = String(this.#writes);
    const request = randomBytes(16).toString('hex');
    const startedAt = Date.now();
    for (let tries = 0; ; tries++) {
      const repeat = tries === 0 ? {} : { ageMs: Date.now() - startedAt };
      try {
        await this.#fleet.cluster(
          'nodes.label',
          { node, set: { [key]: value } },
          { request, timeoutMs: ATTEMPT_TIMEOUT_MS, ...repeat },
        );
        return this.ledger.note([`${node}/${key}`], value, 'acknowledged');
      } catch (error) {
        if (!isBeltError(error) || !error.retryable) throw error;
        await sleep(20);
      }
    }
  }

  /** Describes each acknowledged write that is missing. */
  async lostWrites(): Promise<string[]> {
    const nodes = await this.nodes();
    const found = nodes.flatMap(({ name, labels }) =>
      Object.entries(labels).map(([key, value]) => [`${name}/${key}`, value] as const),
    );
    return this.ledger.broken(new Map(found));
  }
}

const NO_WORKERS = { workers: { ready: 0, total: 0 } };
