/**
 * Simulates controllers and operators of a declared cluster in virtual time. The real planner decides each round, and
 * the lease holder applies its steps to a model.
 */
import {
  recordRoundStart,
  recordRoundEnd,
  recordObservation,
  engineDownMs,
  pendingOrders,
  type Results,
} from '../../../src/planning/groups/history.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import type { Round } from '../../../src/planning/groups/round-planner.ts';
import type {
  History,
  RoundPolicy,
  ObservedMember,
  DesiredState,
  ObservedState,
} from '../../../src/planning/groups/observed-state.ts';
import type { Actor, Model } from './model.ts';

/** A controller bug that is injected to check that the simulation catches it. */
export interface Bug {
  /** Distorts the state that a controller observes. */
  readonly sight?: (observed: ObservedState) => ObservedState;
  readonly history?: (history: History) => History;
  readonly wish?: (desired: DesiredState) => DesiredState;
  readonly round?: (round: Round, observed: ObservedState) => Round;
  /** Controllers run without the lease. */
  readonly lawless?: boolean;
}

/** Returns a random integer in [0, below). */
export type Pick = (below: number) => number;
const MINUTE = 60_000;
const RETRY: RoundResult = { isDone: false, restMs: 0 };
/** Lease lifetime after the holder's last renewal, and the maximum lag of a machine list, in ms. */
const [LEASE_MS, LAG_MS] = [90_000, 45_000];

/** State shared by the controllers. A real cluster stores the history and the lease in belt's state. */
export interface Shared {
  readonly model: Model;
  readonly pick: Pick;
  readonly bug: Bug;
  history: History;
  revision: number;
  lease: { holder: number; seenAt: number } | null;
  /** Creation times by folder and machine name. A recent machine counts as existing even if it is not listed. */
  readonly ordered: Map<string, number>[];
}

const isListed = (model: Model, { id, madeAt }: { readonly id: number; readonly madeAt: number }): boolean =>
  model.now - madeAt > (id * 7919) % LAG_MS;

function listed({ model }: Shared): Set<string> {
  return new Set(model.machines.filter((one) => one.goneAt === null && isListed(model, one)).map(({ name }) => name));
}

/** Returns the state as observed from a folder, or null if the managers have no leader. */
function observe({ model, ordered, history }: Shared, folder: number): ObservedState | null {
  model.elect();
  if (model.nodes.size > 0 && model.leader === null) return null;
  const members = new Map<string, ObservedMember>();
  // Nodes have not reconnected to a new leader yet.
  const isNewLeader = model.now - model.leadsSince < 5_000;
  const isUnreachable = (region: string): boolean => (model.silent.get(region) ?? 0) > model.now;
  for (const name of model.wish.groups.flatMap(({ names }) => names)) {
    const called = model.called(name);
    const machine = called.findLast(({ goneAt }) => goneAt === null || model.now - goneAt < LAG_MS / 3);
    const node = model.nodes.get(name);
    const onList = machine !== undefined && isListed(model, machine);
    const isYoung = model.now - (ordered[folder]?.get(name) ?? Number.NEGATIVE_INFINITY) < 10 * MINUTE;
    const last = machine ?? called.at(-1);
    if (node === undefined && !onList && !(isYoung && machine !== undefined)) continue;
    const state = isUnreachable(last?.region ?? '')
      ? 'unknown'
      : !onList
        ? machine === undefined
          ? 'gone'
          : 'coming'
        : null;
    const up = model.isUp(name);
    const isWhole = model.isWhole(name);
    const lastContact = Math.max(last?.goneAt ?? last?.changedAt ?? 0, model.leadsSince);
    const silentMs = up ? 0 : model.now - lastContact;
    members.set(name, {
      name,
      place: last?.region ?? '',
      machine: state ?? (machine?.power === false ? 'off' : (machine?.upAt ?? 0) > model.now ? 'coming' : 'there'),
      ageMs: last === undefined ? null : model.now - last.madeAt,
      mark: last?.mark ?? null,
      node:
        node === undefined
          ? null
          : {
              status: up && !isNewLeader ? 'ready' : silentMs < 10_000 ? 'unknown' : 'down',
              silentMs,
              memberMs: model.now - node.joinedAt,
              engine: isWhole ? 'ready' : 'down',
              engineDownMs: isWhole ? 0 : engineDownMs(history, name, last?.changedAt ?? null, model.now),
              labels: node.labels,
              drained: node.drained,
              keepsData: node.dataAt !== null,
            },
    });
  }
  for (const seen of pendingOrders(history, model.now, String(folder)))
    if (!members.has(seen.name)) members.set(seen.name, seen);
  const { voters, leader } = model;
  return { voters, reachable: voters.filter((name) => model.isWhole(name)), leader, members };
}

/** The result of a round. */
export interface RoundResult {
  readonly isDone: boolean;
  /** Time in ms until an observation can differ without an external event. Infinity if there is no timed wait. */
  readonly restMs: number;
}

/** Runs one round for one actor. Yields each action's duration in ms, and can be killed at any yield. */
export function* oneRound(shared: Shared, me: number, actor: Actor): Generator<number, RoundResult> {
  const { model, pick, bug } = shared;
  const holds = (): boolean => {
    if (bug.lawless === true) return true;
    if (shared.lease?.holder !== me) return false;
    shared.lease.seenAt = model.now;
    return true;
  };
  while (bug.lawless !== true && !holds()) {
    if (shared.lease === null || model.now - shared.lease.seenAt > LEASE_MS)
      shared.lease = { holder: me, seenAt: model.now };
    else yield 10_000;
  }
  const { revision } = shared;
  const seen = observe(shared, me);
  if (seen === null) {
    shared.lease = null;
    yield 20_000;
    return RETRY;
  }
  const observed = bug.sight?.(seen) ?? seen;
  const desired = bug.wish?.(model.wish) ?? model.wish;
  const rules: RoundPolicy = { now: model.now, attended: actor === 'operator', force: model.isForced };
  const before = recordObservation(
    bug.history?.(shared.history) ?? shared.history,
    observed,
    listed(shared),
    rules.now,
  );
  const decided = nextRound(desired, observed, before, rules);
  const round = bug.round?.(decided, observed) ?? decided;
  if (shared.revision !== revision && bug.lawless !== true) return RETRY;
  shared.history = recordRoundStart(before, round, rules.now, String(me));
  model.retained = new Set(round.retained ?? model.retained);
  shared.revision += 1;
  const results: Results & { taken: string[]; unmade: string[] } = { refused: {}, taken: [], unmade: [], troubles: {} };
  for (const { do: action, on, as } of round.steps)
    for (const name of on) {
      if (!holds()) return RETRY;
      if (action === 'create') {
        const region = round.places[name] ?? '';
        shared.ordered[me]?.set(name, model.now);
        const mark = desired.groups.find(({ names }) => names.includes(name))?.mark ?? '';
        // After a lost response, the machine is found by its order, so the request counts as accepted.
        if (model.create(name, region, mark, 20_000 + pick(40_000)))
          results.taken.push(`${model.groupOf(name)?.name} ${region}`);
        else {
          (results.refused as Record<string, string>)[`${model.groupOf(name)?.name} ${region}`] = 'no capacity';
          results.unmade.push(name);
        }
      } else if (!model.perform(action, name, as, actor)) {
        if (action === 'join') (results.troubles as Record<string, string>)[name] = 'unreachable';
        else {
          yield 1_000;
          shared.lease = null;
          return RETRY;
        }
      }
      yield action === 'drain'
        ? 5_000 + pick(20_000)
        : action === 'join' || action === 'create'
          ? 500 + pick(1_500)
          : 1_000;
    }
  if (holds()) {
    shared.history = recordRoundEnd(shared.history, results, model.now);
    shared.lease = null;
  }
  if (round.steps.length > 0) return RETRY;
  const restMs = round.waits.reduce((soonest, { forMs }) => Math.min(soonest, forMs ?? soonest), Infinity);
  return { isDone: round.waits.length === 0, restMs };
}
