/** Docker promotes a node some time after belt does. Until then, the swarm lacks the fault tolerance of its topology. */
import * as v from 'valibot';

import { realPace, within } from '../../concurrency/clock.ts';
import { lookFor, type Looks } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiManagers, dockerManagers } from './backup-source.ts';
import type { DockerMembers } from '../../planning/topology/docker-quorum.ts';

export interface ManagerWait {
  readonly swarm: Pick<Swarm, 'cluster' | 'engine' | 'forgetSurvey'>;
  readonly signal: AbortSignal;
  readonly report?: (progress: { readonly note: string }) => void;
  readonly looks?: Looks;
}

const LOOKS: Looks = { forMs: 120_000, everyMs: 100 };
/** Listing the nodes of a large swarm is expensive, so the interval grows by this much for each node, ms. */
const PER_NODE_MS = 1;

/** Waits until Docker lists the managers among `names` (null: all) as reachable. Returns those that it does not. */
async function awaitManagers(wait: ManagerWait, names: readonly string[] | null): Promise<readonly string[]> {
  const { swarm, signal, report, looks = LOOKS } = wait;
  if (names?.length === 0) return [];
  const isAwaited = ({ name, role, becoming, engine }: NodeRow): boolean =>
    (becoming ?? role) === 'manager' && engine === 'docker' && (names?.includes(name) ?? true);
  let nodeCount = 0;
  let missing = null as readonly string[] | null;
  let failure: unknown;
  const check = async (): Promise<true | null> => {
    if (nodeCount > 0) await realPace.sleep(nodeCount * PER_NODE_MS, signal);
    try {
      const { nodes } = await swarm.cluster('cluster.nodes', {});
      nodeCount = nodes.length;
      const awaited = nodes.filter(isAwaited);
      missing = awaited.map(({ name }) => name);
      if (missing.length === 0) return true;
      const byId = new Map(awaited.map(({ dockerId, name }) => [dockerId ?? '', name]));
      const listed = dockerManagers(await swarm.engine({ method: 'GET', path: '/nodes' }), byId);
      missing = missing.filter((name) => !listed.some(({ machine, reachable }) => machine === name && reachable));
      if (missing.length === 0) return true;
    } catch (error) {
      // Either list is unavailable during an election.
      failure = failureIn(error);
      swarm.forgetSurvey();
    }
    report?.({ note: `waiting for Docker to promote ${missing === null ? 'the managers' : compressNames(missing)}` });
    return null;
  };
  await lookFor(check, looks, signal);
  if (missing === null) throw failure;
  return missing;
}

/** An engine without quorum takes 20 s to report that, ms. */
const MEMBERS_MS = 5_000;

/** Docker's nodes, or none if no manager has an engine. Null if Docker does not list them. */
export async function readDockerMembers(
  swarm: Pick<Swarm, 'cluster' | 'engine'>,
  signal: AbortSignal,
): Promise<DockerMembers | null> {
  try {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const names = new Map(
      nodes.flatMap(({ dockerId, name }) => (dockerId === null ? [] : [[dockerId, name] as const])),
    );
    if (names.size === 0) return { nodes: [], names };

    // A filter by role would miss a demoted node that is still a Raft member.
    const deadline = within(MEMBERS_MS + nodes.length * PER_NODE_MS, signal);
    const listed = v.safeParse(ApiManagers, await swarm.engine({ method: 'GET', path: '/nodes' }, deadline));
    return listed.success ? { nodes: listed.output, names } : null;
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    return null;
  }
}

const notPromoted = (names: readonly string[]): BeltError =>
  new BeltError(
    'timeout',
    `Timed out waiting for Docker to list ${compressNames(names)} among its reachable managers`,
    {
      hint: { commands: [cmd`belt swarm status`], text: 'The agents keep trying automatically.' },
    },
  );

/** Waits for the managers among `names`, or for all. Rejects with `timeout`. */
export async function requireDockerManagers(wait: ManagerWait, names: readonly string[] | null): Promise<void> {
  const missing = await awaitManagers(wait, names);
  if (missing.length > 0) throw notPromoted(missing);
}

/** Waits for the managers that succeeded, and turns those that Docker has not promoted into failures. */
export async function confirmManagers<T>(wait: ManagerWait, outcomes: readonly Outcome<T>[]): Promise<Outcome<T>[]> {
  const missing = await awaitManagers(
    wait,
    outcomes.flatMap(({ ok, name }) => (ok ? name : [])),
  );
  return outcomes.map((one) =>
    missing.includes(one.name) ? { name: one.name, ok: false, error: notPromoted([one.name]) } : one,
  );
}
