/**
 * Lets the steps of a command share the answers to their reads, so that a read can be sent before the code that needs
 * it runs. Sharing is off by default. It lasts from `begin()` until the command's next change, a poll's next
 * attempt, `end()` or a time limit.
 *
 * An answer is only used on the connection that delivered it, so a step's checks of the agent apply to it.
 */
import { isBeltError } from '../../errors.ts';
import type { CallName } from '../../swarm-agent/protocol/calls.ts';
import type { CallClient } from '../../swarm-agent/rpc/client.ts';
import { FRESH_MS } from './shared-connections.ts';
import { pollEpoch } from '../../concurrency/poll.ts';

/** The calls whose answers can be shared. */
const READ_CALLS: ReadonlySet<CallName> = new Set([
  'node.health',
  'node.cluster',
  'node.data',
  'node.data-reports',
  'node.data-record',
  'node.conflicts',
  'certs.list',
  'cluster.nodes',
  'cluster.status',
  'cluster.journal',
  'notes.read',
]);

export const isReadCall = (name: CallName): boolean => READ_CALLS.has(name);

/** These change nothing either, but a rate requires a new sample each time. */
const SAMPLE_CALLS: ReadonlySet<CallName> = new Set(['node.metrics', 'node.worker-metrics']);

export const isChangeCall = (name: CallName): boolean => !isReadCall(name) && !SAMPLE_CALLS.has(name);

/** An observation that is older than the data record would look like an operator's change to the data's location. */
const READS_DATA_RECORD = /"name":"data(-\w+)?"|^node\.data-record \{\}/;
/** Answers that say nothing about nodes, tasks or volumes. */
const IS_RECORD = /^(notes\.read|node\.data-record|certs\.list|node\.health) |^node\.observe (?!.*("path"|nodes))/;

export class SharedReads {
  #answers: Map<CallClient, Map<string, Promise<unknown>>> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #epoch = 0;

  get isOpen(): boolean {
    return this.#answers !== null && this.#epoch === pollEpoch();
  }

  /** Discards earlier answers. Call `end()` before a change that bypasses the agents. */
  begin(): void {
    this.end();
    this.#answers = new Map();
    this.#epoch = pollEpoch();
    this.#timer = setTimeout(() => this.end(), FRESH_MS).unref();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#answers = null;
  }

  /**
   * `ask` must not depend on one caller's signal. It also runs if another step's attempt has failed in a way that may
   * pass. Without `shares`, a new answer is for this caller alone.
   */
  read<T>(client: CallClient, key: string, ask: () => Promise<T>, { shares = true } = {}): Promise<T> {
    if (!this.isOpen) this.end();

    const known = this.#answers?.get(client)?.get(key) as Promise<T> | undefined;
    if (known !== undefined) return known.catch((error: unknown) => (isLasting(error) ? Promise.reject(error) : ask()));

    const answer = READS_DATA_RECORD.test(key) ? ask().finally(() => this.#keepOnlyRecords()) : ask();
    if (!shares) return answer;

    const answers = this.#answers?.get(client) ?? new Map<string, Promise<unknown>>();
    this.#answers?.set(client, answers.set(key, answer));
    answer.catch((error: unknown) => isLasting(error) || answers.delete(key));
    return answer;
  }

  #keepOnlyRecords(): void {
    for (const answers of this.#answers?.values() ?? [])
      for (const key of answers.keys()) if (!IS_RECORD.test(key)) answers.delete(key);
  }
}

const isLasting = (error: unknown): boolean => isBeltError(error, 'forbidden');
