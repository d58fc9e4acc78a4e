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
  readonly observed?: (observed: ObservedState) => ObservedState;
  readonly history?: (history: History) => History;
  readonly desired?: (desired: DesiredState) => DesiredState;
  readonly round?: (round: Round, observed: ObservedState) => Round;
  /** Controllers run without the lease. */
  readonly ignoresLease?: boolean;
}

/** Returns a random integer in [0, below). */
export type Pick = (below: number) => number;
const MINUTE = 60_000;
const RETRY: RoundResult = { isDone: false, idleMs: 0 };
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

const isListed = (model: Model, { id, createdAt }: { readonly id: number; readonly createdAt: number }): boolean =>
  model.now - createdAt > (id * 7919) % LAG_MS;

function listed({ model }: Shared): Set<string> {
  return new Set(
    model.machines.filter((one) => one.destroyedAt === null && isListed(model, one)).map(({ name }) => name),
  );
}

/** Returns the state as observed from a folder, or null if the managers have no leader. */
function observe({ model, ordered, history }: Shared, folder: number): ObservedState | null {
  model.elect();
  if (model.nodes.size > 0 && model.leader === null) return null;
  const members = new Map<string, ObservedMember>();
  // Nodes have not reconnected to a new leader yet.
  const isNewLeader = model.now - model.leaderSince < 5_000;
  const isUnreachable = (region: string): boolean => (model.unreachableUntil.get(region) ?? 0) > model.now;
  for (const name of model.desired.groups.flatMap(({ names }) => names)) {
    const sameName = model.machinesNamed(name);
    const machine = sameName.findLast(
      ({ destroyedAt }) => destroyedAt === null || model.now - destroyedAt < LAG_MS / 3,
    );
    const node = model.nodes.get(name);
    const onList = machine !== undefined && isListed(model, machine);
    const isRecent = model.now - (ordered[folder]?.get(name) ?? Number.NEGATIVE_INFINITY) < 10 * MINUTE;
    const last = machine ?? sameName.at(-1);
    if (node === undefined && !onList && !(isRecent && machine !== undefined)) continue;
    const state = isUnreachable(last?.region ?? '')
      ? 'unknown'
      : !onList
        ? machine === undefined
          ? 'gone'
          : 'coming'
        : null;
    const up = model.isUp(name);
    const isHealthy = model.isHealthy(name);
    const lastContact = Math.max(last?.destroyedAt ?? last?.changedAt ?? 0, model.leaderSince);
    const silentMs = up ? 0 : model.now - lastContact;
    const keepsData = last?.dataAt != null;
    members.set(name, {
      name,
      place: last?.region ?? '',
      machine: state ?? (machine?.power === false ? 'off' : (machine?.upAt ?? 0) > model.now ? 'coming' : 'there'),
      ageMs: last === undefined ? null : model.now - last.createdAt,
      mark: last?.mark ?? null,
      ...(keepsData && node === undefined ? { dataRisk: `${name} holds data.` } : {}),
      node:
        node === undefined
          ? null
          : {
              status: up && !isNewLeader ? 'ready' : silentMs < 10_000 ? 'unknown' : 'down',
              silentMs,
              memberMs: model.now - node.joinedAt,
              engine: isHealthy ? 'ready' : 'down',
              engineDownMs: isHealthy ? 0 : engineDownMs(history, name, last?.changedAt ?? null, model.now),
              labels: node.labels,
              drained: node.drained,
              keepsData,
            },
    });
  }
  for (const seen of pendingOrders(history, model.now, String(folder)))
    if (!members.has(seen.name)) members.set(seen.name, seen);
  const { voters, leader } = model;
  return { voters, reachable: voters.filter((name) => model.isHealthy(name)), leader, members };
}

/** The result of a round. */
export interface RoundResult {
  readonly isDone: boolean;
  /** Time in ms until an observation can differ without an external event. Infinity if there is no timed wait. */
  readonly idleMs: number;
}

/** Runs one round for one actor. Yields each action's duration in ms, and can be killed at any yield. */
export function* runRound(shared: Shared, controllerId: number, actor: Actor): Generator<number, RoundResult> {
  const { model, pick, bug } = shared;
  const holdsLease = (): boolean => {
    if (bug.ignoresLease === true) return true;
    if (shared.lease?.holder !== controllerId) return false;
    shared.lease.seenAt = model.now;
    return true;
  };
  while (bug.ignoresLease !== true && !holdsLease()) {
    if (shared.lease === null || model.now - shared.lease.seenAt > LEASE_MS)
      shared.lease = { holder: controllerId, seenAt: model.now };
    else yield 10_000;
  }
  const { revision } = shared;
  const seen = observe(shared, controllerId);
  if (seen === null) {
    shared.lease = null;
    yield 20_000;
    return RETRY;
  }
  const observed = bug.observed?.(seen) ?? seen;
  const desired = bug.desired?.(model.desired) ?? model.desired;
  const rules: RoundPolicy = { now: model.now, attended: actor === 'operator', force: model.isForced };
  const before = recordObservation(
    bug.history?.(shared.history) ?? shared.history,
    observed,
    listed(shared),
    rules.now,
  );
  const decided = nextRound(desired, observed, before, rules);
  const round = bug.round?.(decided, observed) ?? decided;
  if (shared.revision !== revision && bug.ignoresLease !== true) return RETRY;
  shared.history = recordRoundStart(before, round, rules.now, String(controllerId));
  model.retained = new Set(round.retained ?? model.retained);
  shared.revision += 1;
  const results: Results & { hadCapacity: string[]; notCreated: string[] } = {
    refused: {},
    hadCapacity: [],
    notCreated: [],
    joinFailures: {},
  };
  for (const { do: action, on, as } of round.steps)
    for (const name of on) {
      if (!holdsLease()) return RETRY;
      if (action === 'create') {
        const region = round.places[name] ?? '';
        shared.ordered[controllerId]?.set(name, model.now);
        const mark = desired.groups.find(({ names }) => names.includes(name))?.mark ?? '';
        // After a lost response, the machine is found by its order, so the request counts as accepted.
        if (model.create(name, region, mark, 20_000 + pick(40_000)))
          results.hadCapacity.push(`${model.groupOf(name)?.name} ${region}`);
        else {
          (results.refused as Record<string, string>)[`${model.groupOf(name)?.name} ${region}`] = 'no capacity';
          results.notCreated.push(name);
        }
      } else if (!model.perform(action, name, as, actor)) {
        if (action === 'join') (results.joinFailures as Record<string, string>)[name] = 'unreachable';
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
  if (holdsLease()) {
    shared.history = recordRoundEnd(shared.history, results, model.now);
    shared.lease = null;
  }
  if (round.steps.length > 0) return RETRY;
  const idleMs = round.waits.reduce((soonest, { forMs }) => Math.min(soonest, forMs ?? soonest), Infinity);
  return { isDone: round.waits.length === 0, idleMs };
}
