/** Asks which machines of a lost swarm still answer. This takes seconds, so it overlaps with the other checks. */
import { isDeepStrictEqual } from 'node:util';

import { monotonicMs } from '../../concurrency/clock.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Answer, Survey } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** How long a machine may take to answer, and how long a probe stays valid, ms. */
export const ANSWER_MS = 2_000;
export const VALID_MS = 5_000;
/** A cloud whose regions all answer has usually listed its machines by then, ms. */
const SLOW_LIST_MS = 2_000;

type Machines = Readonly<Record<string, Machine>>;

export interface Probe {
  readonly machines: Machines;
  readonly answers: readonly Answer[];
  readonly survey: Survey;
  /** Monotonic ms. */
  readonly endedAt: number;
}

export async function probeMachines(swarm: Swarm, machines: Machines): Promise<Probe> {
  const [answers, survey] = await Promise.all([swarm.healths(Object.keys(machines), ANSWER_MS), swarm.census()]);
  return { machines, answers, survey, endedAt: monotonicMs() };
}

/** A probe without the lease. Null if it fails, because it is then repeated. */
export function probeEarly(ws: Workspace): Promise<Probe | null> {
  const cluster = ws.cluster();
  return withSwarm(ws, cluster, (swarm) => probeMachines(swarm, cluster.state.machines)).catch(() => null);
}

/**
 * Waits for `listing`, which asks the clouds. If that is slow, the machines are probed meanwhile. The command remembers
 * the regions and machines that were silent, so its later steps do not wait for them one after another.
 */
export async function withOneWait<T>(ws: Workspace, listing: Promise<T>): Promise<T> {
  let probing: Promise<Probe | null> | undefined;
  const timer = setTimeout(() => {
    probing = probeEarly(ws);
  }, SLOW_LIST_MS);
  try {
    return await listing;
  } finally {
    clearTimeout(timer);
    await probing;
  }
}

/** Whether a probe is recent, covers these machines, and found no manager that another operator could be using. */
export function isStillValid(probe: Probe, machines: Machines, now: number): boolean {
  const places = (all: Machines): unknown[] =>
    Object.values(all).map((one) => [one.name, one.id, one.status, operatorAddress(one)]);
  return (
    now - probe.endedAt <= VALID_MS &&
    probe.survey.reachable.length === 0 &&
    probe.answers.every(({ health }) => health?.raft == null) &&
    isDeepStrictEqual(places(probe.machines), places(machines))
  );
}
