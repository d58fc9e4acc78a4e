/** Asks which machines of a lost swarm still answer. This takes seconds, so it overlaps with the other checks. */
import { isDeepStrictEqual } from 'node:util';

import { monotonicMs } from '../../concurrency/clock.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Answer, Survey } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { ANSWER_MS, VALID_MS } from '../../workspace/silence-watch.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';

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
