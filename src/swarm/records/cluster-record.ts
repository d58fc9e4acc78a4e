/** Typed records in the cluster's replicated state, shared by all operators and written by compare-and-swap. */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import * as v from 'valibot';

import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { NOTE_MAX } from '../../swarm-agent/protocol/journal-calls.ts';
import type { AgentCallOptions } from '../client/agent-client.ts';
import type { Observer } from '../client/read-together.ts';
import type { Swarm } from '../client/swarm.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';
import { whileFailing } from '../../concurrency/poll.ts';

/** Prefix of compressed text. JSON never starts with it. */
const COMPRESSED = '~';
const INFLATED_MAX_BYTES = 32 * 1024 * 1024;

export type RecordClient = Pick<Swarm, 'cluster'> & Observer;

/** The version of a record that a write replaces. Revision 0 means that the record does not exist yet. */
export interface RecordVersion {
  readonly revision: number;
  readonly text?: string | null;
}

interface RecordOptions<T> {
  /** The newest format that this release reads. Default: 1, as for a stored value without `version`. */
  readonly version?: number;
  /** The value of a record that was never written. */
  readonly empty: T;
  /** The value of a record that does not match the schema. Without this option, the read fails. */
  readonly invalid?: T;
  /** The error for a value that is too large even when compressed. */
  readonly tooLarge?: () => BeltError;
}

/** How long a writer without the lease retries after a conflict. */
export const CONFLICTS = { forMs: 5_000, everyMs: 100 } as const;

function encode(value: unknown): string {
  const json = JSON.stringify(value);
  return json.length <= NOTE_MAX ? json : COMPRESSED + deflateRawSync(json).toString('base64');
}

export const fitsInRecord = (value: unknown): boolean => encode(value).length <= NOTE_MAX;

/** A record of any type, for code that copies its text. */
export interface NamedRecord {
  readonly name: string;
  /** The names under which the managers store it. Pages come before their index. */
  storedNames(swarm: RecordClient): Promise<string[]>;
}

export class ClusterRecord<T> implements NamedRecord {
  readonly name: string;
  readonly #schema: v.GenericSchema<unknown, T>;
  readonly #options: RecordOptions<T>;

  constructor(name: string, schema: v.GenericSchema<unknown, T>, options: RecordOptions<NoInfer<T>>) {
    [this.name, this.#schema, this.#options] = [name, schema, options];
  }

  storedNames(): Promise<string[]> {
    return Promise.resolve([this.name]);
  }

  /**
   * Returns the value, its version and the leader's time (ms since 1970). Rejects if the call fails, and with
   * `state_newer` if the stored value is invalid.
   */
  async read(swarm: RecordClient) {
    const stored = await swarm.cluster('notes.read', { name: this.name });
    return { ...stored, value: stored.text === null ? this.#options.empty : this.#parse(stored.text) };
  }

  async value(swarm: RecordClient): Promise<T> {
    return (await this.read(swarm)).value;
  }

  /** Like {@link update}, for a writer without the lease. `change` runs again after a conflict. */
  merge(swarm: RecordClient, change: (value: T, now: number) => T, signal: AbortSignal): Promise<T> {
    return whileFailing('refused', () => this.update(swarm, change), CONFLICTS, signal);
  }

  /** Replaces version `base`, unless `base.text` already matches. Rejects with `refused` if the record has changed. */
  async write(swarm: RecordClient, value: T, base: RecordVersion, options?: AgentCallOptions): Promise<RecordVersion> {
    const text = encode(value);
    if (text === base.text) return base;
    if (text.length > NOTE_MAX && this.#options.tooLarge) throw this.#options.tooLarge();
    const params = { name: this.name, text, revision: base.revision };
    return { text, revision: (await swarm.cluster('notes.write', params, options)).revision };
  }

  /** Reads, changes and writes the record. Returns the new value. */
  async update(swarm: RecordClient, change: (value: T, now: number) => T): Promise<T> {
    const stored = await this.read(swarm);
    const value = change(stored.value, stored.now ?? 0);
    if (JSON.stringify(value) !== JSON.stringify(stored.value)) await this.write(swarm, value, stored);
    return value;
  }

  #parse(text: string): T {
    try {
      const json = text.startsWith(COMPRESSED)
        ? inflateRawSync(Buffer.from(text.slice(1), 'base64'), { maxOutputLength: INFLATED_MAX_BYTES }).toString()
        : text;
      const value: unknown = JSON.parse(json);
      refuseNewerFormat(value, this.#options.version ?? 1, `Cluster record '${this.name}'`);
      return v.parse(this.#schema, value);
    } catch (cause) {
      if (isBeltError(cause, 'state_newer')) throw cause;
      if (this.#options.invalid !== undefined) return this.#options.invalid;
      const message = `Cluster record '${this.name}' is invalid or was written by a newer version of belt`;
      throw new BeltError('state_newer', message, { cause, hint: cmd`belt version` });
    }
  }
}
