/**
 * The stored state of a cluster's groups: their declarations, and the history that later rounds depend on. It is kept
 * in the cluster, so it outlives this computer. Before a swarm exists, it is in memory only.
 */
import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';

import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { defaultNames, GroupEntry, Limits } from '../../planning/groups/specification.ts';
import { type History, NO_HISTORY } from '../../planning/groups/observed-state.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { ClusterRecord, type RecordClient, type RecordVersion } from '../../swarm/records/cluster-record.ts';
import { withoutSetup } from '../../planning/groups/setup-specification.ts';
import { RESTORED_PAUSE } from '../../planning/backups/specification.ts';

const times = v.record(v.string(), v.number());
const Failure = v.object({ why: v.string(), at: v.number(), times: v.number() });
const Groups = v.record(v.string(), GroupEntry);
const StoredGroups = v.object({
  /** Empty until groups are declared. */
  groups: Groups,
  limits: Limits,
  /** Whether the groups include every value that the configuration supplied when they were declared. */
  isWhole: v.optional(v.boolean(), false),
  /** Maps a spec hash to a name range, for adopted machines that have no hash tag. */
  adopted: v.record(v.string(), v.string()),
  history: v.object({
    paused: v.record(v.string(), v.object({ why: v.string(), at: v.number() })),
    heals: v.record(v.string(), v.array(v.number())),
    resumed: v.optional(times, {}),
    refusals: v.record(v.string(), Failure),
    troubles: v.pipe(v.record(v.string(), Failure), v.transform(byNames)),
    engines: v.pipe(times, v.transform(byNames)),
    orders: v.array(v.object({ by: v.string(), at: v.number(), region: v.string(), names: v.string() })),
    removals: v.array(v.object({ at: v.number(), names: v.string() })),
    renewing: v.optional(v.array(v.string()), []),
    retained: v.optional(v.array(v.string()), []),
    setups: v.optional(v.record(v.string(), v.object({ names: v.string(), newest: v.number() }))),
  }),
  /** Each group as it was before the last change to its machine spec. */
  earlier: v.optional(Groups, {}),
  /** Groups from earlier files, kept until everything that the latest file dropped is removed. */
  former: v.optional(Groups, {}),
  /** Machines with a duplicate name, and when each was first seen. */
  surplus: v.optional(times, {}),
  /** The machines have aliases in their cloud, so belt 0.7 would take them for gone (provision/cloud-names.ts). */
  hasAliases: v.optional(v.boolean()),
});

export interface StoredGroups {
  readonly groups: Readonly<Record<string, GroupEntry>>;
  readonly limits: Limits;
  readonly isWhole: boolean;
  readonly adopted: Readonly<Record<string, string>>;
  readonly history: History;
  readonly earlier: Readonly<Record<string, GroupEntry>>;
  readonly former: Readonly<Record<string, GroupEntry>>;
  readonly surplus: Readonly<Record<string, number>>;
  readonly hasAliases?: boolean | undefined;
}

const EMPTY: StoredGroups = {
  groups: {},
  limits: {},
  isWhole: true,
  adopted: {},
  history: NO_HISTORY,
  earlier: {},
  former: {},
  surplus: {},
};
const FORMAT = { version: 4 } as const;
const record = new ClusterRecord<StoredGroups>('groups', StoredGroups, {
  ...FORMAT,
  empty: EMPTY,
  tooLarge: () =>
    new BeltError('config', 'The groups are too large to store in the cluster', {
      hint: 'Shorten their files, scripts or labels.',
    }),
});

export class GroupState {
  #stored = EMPTY;
  #version: RecordVersion = { revision: 0 };
  /** The leader's time minus this process's monotonic time, in ms. Null until a leader has reported its time. */
  #clockOffset: number | null = null;

  /** Reads the state. Rejects with `state_newer` if it is invalid. */
  static async read(swarm: RecordClient): Promise<GroupState> {
    const { value, now, ...version } = await record.read(swarm);
    const state = new GroupState();
    [state.#stored, state.#version] = [value, version];
    state.#clockOffset = now === undefined ? null : now - performance.now();
    return state;
  }

  /**
   * Returns the time for all timestamps in this state, in ms since 1970. It is the leader's time, because operators'
   * clocks can differ from each other and from the one that dates node joins. `localClock` is used until there is a leader.
   */
  now(localClock: { readonly now: () => number }): number {
    return this.#clockOffset === null ? localClock.now() : Math.round(this.#clockOffset + performance.now());
  }

  get current(): StoredGroups {
    return this.#stored;
  }

  /** Resumes, in memory, the groups that a restore has paused. */
  resumeRestored(): void {
    const { history } = this.#stored;
    const paused = Object.fromEntries(Object.entries(history.paused).filter(([, { why }]) => why !== RESTORED_PAUSE));
    this.update({ history: { ...history, paused } });
  }

  /** Changes the state in memory. The next {@link write} stores it. */
  update(changes: Partial<StoredGroups>): void {
    this.#stored = { ...this.#stored, ...changes };
  }

  /**
   * Loads what a controller has written since the last read, in place of unsaved changes. Rejects with `locked` if the
   * declared groups have changed.
   */
  async refresh(swarm: RecordClient): Promise<void> {
    const latest = await GroupState.read(swarm);
    this.#clockOffset = latest.#clockOffset;
    if (latest.#version.revision === this.#version.revision) return;
    const declaredIn = ({ groups, limits }: StoredGroups): unknown => [groups, limits];
    if (!isDeepStrictEqual(declaredIn(latest.current), declaredIn(this.#stored))) throw conflict();
    [this.#stored, this.#version] = [latest.#stored, latest.#version];
  }

  /** Stores the state if it has changed. Rejects with `locked` if another operator has written since the last read. */
  async write(swarm: RecordClient): Promise<void> {
    const { history } = this.#stored;
    const ranged = { ...history, troubles: byRanges(history.troubles), engines: byRanges(history.engines) };
    try {
      this.#version = await record.write(swarm, { ...FORMAT, ...this.#stored, history: ranged }, this.#version);
    } catch (error) {
      throw isBeltError(error, 'refused') ? conflict(error) : error;
    }
  }
}

/** Stores equal values once, under the range of their machines, because a record holds only 60,000 characters. */
function byRanges<T>(record: Readonly<Record<string, T>>): Record<string, T> {
  const byValue = Map.groupBy(Object.entries(record), ([, value]) => JSON.stringify(value));
  return Object.fromEntries(
    [...byValue.values()].map((all) => [compressNames(all.map(([name]) => name)), all[0]?.[1] as T]),
  );
}

function byNames<T>(record: Readonly<Record<string, T>>): Record<string, T> {
  const all = Object.entries(record);
  return Object.fromEntries(all.flatMap(([range, value]) => expandRanges([range]).map((name) => [name, value])));
}

/** Returns every group declared since the cluster last converged, with all labels and names it has had since. */
export function everDeclared({ former, groups }: StoredGroups): StoredGroups['groups'] {
  const merged = Object.entries(groups).map(([name, entry]) => {
    const before = former[name] ?? entry;
    const ranges = [before, entry].flatMap((one) => (one.names ?? defaultNames(name, one)).split(' '));
    const names = [...new Set(ranges)].join(' ');
    return [name, { ...withoutSetup(entry), labels: { ...before.labels, ...entry.labels }, names }] as const;
  });
  return { ...former, ...Object.fromEntries(merged) };
}

const conflict = (cause?: BeltError): BeltError =>
  new BeltError('locked', 'Another operator changed the groups while this command was running', {
    cause,
    hint: cmd`belt plan`,
  });
