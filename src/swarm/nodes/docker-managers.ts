/** Docker promotes a node some time after belt does. Until then, the swarm lacks the fault tolerance of its topology. */
import * as v from 'valibot';

import { realPace, within } from '../../concurrency/clock.ts';
import { type Looks, pollUntil } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';
import { ApiManagers, dockerManagers } from './backup-source.ts';
import type { DockerMembers } from '../../planning/engines/guard.ts';
import { proveWriteReaches } from './docker-write.ts';
import { copyImagesTo } from '../images/catalog.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { toMember } from '../../planning/engines/members.ts';

export interface ManagerWait {
  readonly swarm: Pick<Swarm, 'cluster' | 'connect' | 'engine' | 'forgetSurvey'>;
  readonly signal: AbortSignal;
  readonly report?: (progress: { readonly note: string }) => void;
  readonly looks?: Looks;
}

const LOOKS: Looks = { forMs: 120_000, everyMs: 100 };
/** Listing the nodes of a large swarm is expensive, so the interval grows by this much for each node, ms. */
const PER_NODE_MS = 1;

/** The managers that do not count yet, each with the reason. */
type Missing = ReadonlyMap<string, string>;

const NOT_LISTED = 'Docker does not list the node as a reachable manager';

/** Adds the managers that a write has reached to `proven`, and returns the others. */
async function proveManagers(
  { swarm, signal }: ManagerWait,
  awaited: readonly NodeRow[],
  proven: Set<string>,
): Promise<Missing> {
  const byId = new Map(awaited.map(({ dockerId, name }) => [dockerId ?? '', name]));
  const listed = dockerManagers(await swarm.engine({ method: 'GET', path: '/nodes' }), byId);

  const missing = new Map<string, string>();
  const prove = async ({ name }: NodeRow): Promise<void> => {
    const manager = listed.find(({ machine, reachable }) => machine === name && reachable);
    if (manager === undefined) return void missing.set(name, NOT_LISTED);
    await proveWriteReaches(swarm, manager, signal).then(
      () => proven.add(name),
      (error: unknown) => missing.set(name, failureIn(error).message),
    );
  };
  await eachOf(awaited, prove);
  return missing;
}

/** Waits until a Docker write has reached the managers among `names` (null: all). Then they copy the uploaded images. */
async function awaitManagers(wait: ManagerWait, names: readonly string[] | null): Promise<Missing> {
  const { swarm, signal, report, looks = LOOKS } = wait;
  if (names?.length === 0) return new Map();
  const proven = new Set<string>();
  const isAwaited = ({ name, role, becoming, engine }: NodeRow): boolean =>
    (becoming ?? role) === 'manager' && engine === 'docker' && (names?.includes(name) ?? true) && !proven.has(name);

  let nodes: readonly NodeRow[] = [];
  const check = async (): Promise<Missing | BeltError> => {
    if (nodes.length > 0) {
      report?.({
        note: `waiting for Docker to promote ${compressNames(nodes.filter(isAwaited).map(({ name }) => name))}`,
      });
      await realPace.sleep(nodes.length * PER_NODE_MS, signal);
    }
    try {
      ({ nodes } = await swarm.cluster('cluster.nodes', {}));
      return nodes.some(isAwaited) ? await proveManagers(wait, nodes.filter(isAwaited), proven) : new Map();
    } catch (error) {
      // Either list is unavailable during an election.
      swarm.forgetSurvey();
      return failureIn(error);
    }
  };
  const last = await pollUntil(check, (result) => !isBeltError(result) && result.size === 0, looks, signal);

  if (isBeltError(last) && nodes.length === 0) throw last;
  if (isBeltError(last)) return new Map(nodes.filter(isAwaited).map(({ name }) => [name, last.message]));
  if (nodes.filter(({ role }) => role === 'manager').length > 1) await copyImagesTo(wait, [...proven]);
  return last;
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
    return listed.success ? { nodes: listed.output.map(toMember), names } : null;
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    return null;
  }
}

function notPromoted(names: readonly string[], missing: Missing): BeltError {
  const reasons = new Set(names.map((name) => missing.get(name)));
  return new BeltError(
    'timeout',
    `Timed out waiting for Docker to promote ${compressNames(names)}. ${[...reasons].join('. ')}`,
    {
      hint: { commands: [cmd`belt swarm status`], text: 'The agents keep trying automatically.' },
    },
  );
}

/** Waits for the managers among `names`, or for all. Rejects with `timeout`. */
export async function requireDockerManagers(wait: ManagerWait, names: readonly string[] | null): Promise<void> {
  const missing = await awaitManagers(wait, names);
  if (missing.size > 0) throw notPromoted([...missing.keys()], missing);
}

/** Waits for the managers that succeeded, and turns those that Docker has not promoted into failures. */
export async function confirmManagers<T>(wait: ManagerWait, outcomes: readonly Outcome<T>[]): Promise<Outcome<T>[]> {
  const missing = await awaitManagers(
    wait,
    outcomes.flatMap(({ ok, name }) => (ok ? name : [])),
  );
  return outcomes.map((one) =>
    missing.has(one.name) ? { name: one.name, ok: false, error: notPromoted([one.name], missing) } : one,
  );
}
