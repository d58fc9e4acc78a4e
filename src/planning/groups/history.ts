/** Updates the history that each round leaves for later rounds. Pure. */
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { Round } from './round-planner.ts';
import type { Failure, History, Order, ObservedMember, ObservedState } from './observed-state.ts';
import { setupsOf } from './setup-state.ts';
import { evictionKey } from './evictions.ts';
import { isEngineDown } from '../nodes/liveness.ts';

/** How long history is kept. Longer than any budget window. */
const RETENTION_MS = 7 * 86_400_000;

/** How long a requested machine may be missing from its cloud's list. */
const LISTED_MS = 600_000;

/** Records a round before its steps run, so it counts even if they fail. `by` is the directory that runs it. */
export function recordRoundStart(
  history: History,
  { steps, pauses, heals, places, engineUpgrades = [], retained }: Round,
  now: number,
  by: string,
): History {
  const paused = { ...history.paused };
  for (const [group, why] of Object.entries(pauses)) paused[group] = { why: shortened(why), at: now };
  const spent: Record<string, readonly number[]> = {};
  for (const group of new Set([...Object.keys(history.heals), ...Object.keys(heals)])) {
    const before = (history.heals[group] ?? []).filter((at) => now - at < RETENTION_MS);
    const all = [...before, ...(heals[group] ?? []).map(() => now)];
    if (all.length > 0) spent[group] = all;
  }
  const regions = Map.groupBy(Object.keys(places), (name) => places[name] ?? '');
  const orders = [...regions].map(([region, names]): Order => ({ by, at: now, region, names: compressNames(names) }));
  const destroyed = steps.filter((step) => step.do === 'destroy').flatMap(({ on }) => on);
  const removals = destroyed.length === 0 ? [] : [{ at: now, names: compressNames(destroyed) }];
  return {
    ...history,
    paused,
    heals: spent,
    orders: [...history.orders, ...orders],
    removals: [...history.removals, ...removals],
    renewing: toRanges([...expandRanges(history.renewing), ...engineUpgrades]),
    retained: retained === undefined ? history.retained : toRanges(retained),
  };
}

/** Keeps the start and end of a long reason. The middle can hold thousands of names, and the end has the remedy. */
export function shortened(why: string): string {
  if (why.length <= 300) return why;

  // A hint's commands are separated by semicolons. Half of a command would be misleading.
  const head = why.slice(0, 200).replace(/ \(next:.*/s, '');
  return `${head} … ${why.slice(-97).replace(/^.*?; /s, '')}`;
}

const toRanges = (names: readonly string[]): string[] =>
  names.length === 0 ? [] : [compressNames([...new Set(names)])];

/** Removes names from entries, and drops entries that become empty. */
function without<T extends { readonly names: string }>(entries: readonly T[], isGone: (name: string) => boolean): T[] {
  return entries.flatMap((order) => {
    const names = expandRanges([order.names]).filter((name) => !isGone(name));
    return names.length === 0 ? [] : [{ ...order, names: compressNames(names) }];
  });
}

/** Returns the machines that other operators requested and that are not listed yet, so they are not requested twice. */
export function pendingOrders({ orders }: History, now: number, me: string): ObservedMember[] {
  const others = orders.filter(({ by, at }) => by !== me && now - at < LISTED_MS);
  return others.flatMap(({ region, names, at }) =>
    expandRanges([names]).map(
      (name): ObservedMember => ({ name, place: region, machine: 'ordered', ageMs: now - at, mark: null, node: null }),
    ),
  );
}

/**
 * Drops this directory's requests for machines that it neither has nor awaits. An interrupted command leaves those if
 * the machine is then removed, and other operators would wait for it.
 */
export function withoutSettledOrders(history: History, me: string, isKnown: (name: string) => boolean): History {
  const orders = history.orders.flatMap((order) =>
    order.by === me ? without([order], (name) => !isKnown(name)) : order,
  );
  return { ...history, orders };
}

/**
 * Returns a lower bound on how long an engine has been down. If Docker has updated the node since it was first seen
 * down (`changedAt`), the engine may have recovered in between.
 */
export function engineDownMs({ engines }: History, name: string, changedAt: number | null, now: number): number {
  return Math.max(0, now - Math.max(engines[name] ?? now, changedAt ?? 0));
}

/** The results of a round. */
export interface Results {
  /** Groups whose spec the cloud rejects, with the reason. They are paused. */
  readonly rejectedSpecs?: Readonly<Record<string, string>>;
  /** Regions without capacity, by `group region`, with the reason. */
  readonly refused: Readonly<Record<string, string>>;
  /** Regions that had capacity, by `group region`. */
  readonly hadCapacity: readonly string[];
  /** Machines that could not be created. */
  readonly notCreated: readonly string[];
  /** Machines that failed to join, with the reason. */
  readonly joinFailures: Readonly<Record<string, string>>;
}

export function recordRoundEnd(history: History, results: Results, now: number): History {
  const { rejectedSpecs = {}, refused, hadCapacity, notCreated, joinFailures } = results;
  const pauses = Object.entries(rejectedSpecs).map(
    ([group, why]) => [group, { why: why.slice(0, 300), at: now }] as const,
  );
  return {
    ...history,
    paused: { ...history.paused, ...Object.fromEntries(pauses) },
    orders: without(history.orders, (name) => notCreated.includes(name)),
    refusals: updateFailures(history.refusals, refused, hadCapacity, now),
    troubles: updateFailures(history.troubles, withFewReasons(joinFailures), [], now),
  };
}

/** How many machines per round keep their own reason, because the history must fit in one record. */
const REASONS_MAX = 10;

function withFewReasons(troubles: Results['joinFailures']): Results['joinFailures'] {
  const all = Object.entries(troubles);
  const shared = `one of ${all.length} machines that failed together; ${all[0]?.join(': ')}`;
  return Object.fromEntries(all.map(([name, why], at) => [name, at < REASONS_MAX ? why : shared]));
}

function updateFailures(
  before: Readonly<Record<string, Failure>>,
  failed: Readonly<Record<string, string>>,
  recovered: readonly string[],
  now: number,
): Record<string, Failure> {
  const all = Object.entries(before).filter(([key, { at }]) => !recovered.includes(key) && now - at < RETENTION_MS);
  const after = Object.fromEntries(all);
  for (const [key, why] of Object.entries(failed))
    after[key] = { why: shortened(why), at: now, times: (before[key]?.times ?? 0) + 1 };
  return after;
}

/**
 * Updates the history after an observation: engines that went down or recovered, join failures that no longer apply,
 * and requests that are listed now. `listed` holds the names that the clouds list.
 */
export function recordObservation(
  history: History,
  { members }: Pick<ObservedState, 'members'>,
  listed: ReadonlySet<string>,
  now: number,
): History {
  const down = [...members.values()].filter(({ node }) => isEngineDown(node)).map(({ name }) => name);
  const engines = Object.fromEntries(down.map((name) => [name, history.engines[name] ?? now]));
  const open = Object.entries(history.troubles).filter(([name]) => members.get(name)?.node === null);
  const orders = without(
    history.orders.filter(({ at }) => now - at < LISTED_MS),
    (name) => listed.has(name),
  );
  // A node whose removal did not happen is planned again.
  const removals = without(history.removals, (name) => members.get(name)?.node !== null);
  // A node that is active again needs nothing more.
  const idle = expandRanges(history.renewing).filter((name) => members.get(name)?.node?.drained === true);
  return {
    ...history,
    engines,
    troubles: Object.fromEntries(open),
    orders,
    removals,
    renewing: toRanges(idle),
    ...(history.setups && { setups: setupsOf({ members }) }),
  };
}

/** Resumes a group and clears its failures, so that they are retried immediately. */
export function resume(history: History, group: string, names: readonly string[], now: number): History {
  const { [group]: _paused, ...paused } = history.paused;
  const mine = new Set(names);
  const other = <T>(record: Readonly<Record<string, T>>, isMine: (key: string) => boolean): Record<string, T> =>
    Object.fromEntries(Object.entries(record).filter(([key]) => !isMine(key)));
  return {
    ...history,
    paused,
    resumed: { ...history.resumed, [group]: now },
    heals: other(history.heals, (key) => key === group || key === evictionKey(group)),
    refusals: other(history.refusals, (key) => key.startsWith(`${group} `)),
    troubles: other(history.troubles, (key) => mine.has(key)),
  };
}
