/** Checks that nodes are healthy after a change, in both belt's state and Docker's Swarm state, and stay healthy. */
import { interruption, type Pace, realPace } from '../../concurrency/clock.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { PROXY_SERVICE } from '../../planning/domains/label.ts';
import { AWAITS_ROUTES, PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import type { Service, Workload } from '../../planning/tasks/workload.ts';
import { activeTasks } from '../../planning/tasks/workload.ts';
import { unschedulableReason } from '../../planning/tasks/place.ts';
import { quoteMachine } from '../client/agent-errors.ts';
import { readWorkload } from '../tasks/read-workload.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';
import { isAgentReady, isAgentUnknown } from '../../planning/nodes/liveness.ts';
import { pausePoll } from '../../concurrency/poll.ts';

/** The nodes on which each global service is not waited for, by the service's name. */
type Ignored = ReadonlyMap<string, ReadonlySet<string>>;

const AVAILABILITY_LABELS = { active: 'active', pause: 'paused', drain: 'drained' } as const;

/** Describes a node's problem briefly, or returns null if it is healthy. `workload` is null without an engine. Pure. */
export function healthProblem(
  name: string,
  rows: readonly NodeRow[],
  workload: Workload | null,
  ignored?: Ignored,
): string | null {
  const row = rows.find((one) => one.name === name);
  if (row === undefined) return 'is not a node of the swarm';
  if (!isAgentReady(row)) return 'has an unreachable agent';
  if (row.becoming !== null) return `is not a ${row.becoming} yet`;
  if (row.role === 'manager' && row.managerStatus !== 'leader' && row.managerStatus !== 'reachable')
    return 'is unreachable from the other managers';
  if (row.dockerId === null || workload === null) return null;
  const node = workload.nodes.find(({ id }) => id === row.dockerId);
  if (node === undefined) return 'has not joined Docker Swarm';
  if (row.role === 'manager' && node.manages === false) return 'is not a manager in Docker yet';
  if (!node.ready) return 'is down in Docker';
  if (node.availability !== row.availability) return `is not ${AVAILABILITY_LABELS[row.availability]} in Docker yet`;
  if (row.availability !== 'active') return null;

  // Docker does not place the proxy before then, so its task would not count as missing.
  const hasProxy = workload.services.some((service) => service.name === PROXY_SERVICE);
  if (hasProxy && row.labels[PROXY_LABEL] === AWAITS_ROUTES)
    return "is waiting for the controller to send the proxy's routes";

  const missing = workload.services.find(
    (service) => ignored?.get(service.name)?.has(name) !== true && lacksTask(service, row.dockerId ?? '', workload),
  );
  if (missing === undefined) return null;
  const [last] = workload.tasks
    .filter((task) => task.service === missing.id && task.node === row.dockerId && task.reason !== '')
    .toSorted((a, b) => b.at - a.at);
  const cause = last === undefined ? '' : ` (${quoteMachine('Docker', last.reason)})`;
  return `has no running task of global service ${missing.name}${cause}`;
}

/** Whether a global service has no running task on a node that is eligible for one. */
export function lacksTask(service: Service, id: string, { nodes, tasks }: Workload): boolean {
  const node = nodes.find((one) => one.id === id);
  if (service.mode !== 'global' || node === undefined || unschedulableReason(service, node, []) !== null) return false;
  return !(activeTasks(tasks).get(service.id) ?? []).some((task) => task.node === id && task.state === 'running');
}

export interface HealthOptions {
  /** How long the nodes must stay healthy, and the overall timeout, in ms. */
  readonly healthyForMs: number;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly pace?: Pace | undefined;
  readonly ignored?: Ignored;
  /** Runs once if the nodes are unhealthy after {@link REPAIR_AFTER_MS}. */
  readonly repair?: () => Promise<void>;
}

const POLL_MS = 500;
/** An engine registers with a manager well within this time. */
const REPAIR_AFTER_MS = 45_000;

/** Waits until all the nodes have been healthy for `healthyForMs`. Rejects with `timeout` and the current problem. */
export async function awaitHealthy(
  swarm: Pick<Swarm, 'cluster' | 'engine' | 'forgetSurvey'>,
  names: readonly string[],
  { healthyForMs, timeoutMs, signal, pace = realPace, ignored, repair }: HealthOptions,
  report: (note: string) => void,
): Promise<void> {
  const deadline = pace.now() + timeoutMs;
  let repairAt = pace.now() + REPAIR_AFTER_MS;
  let since: number | null = null;
  for (;;) {
    if (signal.aborted) throw interruption(signal);
    const problem = await readHealth(swarm, names, ignored);
    if (problem !== null) since = null;
    else since ??= pace.now();
    if (since !== null && pace.now() - since >= healthyForMs) return;
    if (problem !== null && pace.now() > deadline)
      throw new BeltError('timeout', `Health check timed out after ${Math.round(timeoutMs / 1000)}s: ${problem}`, {
        hint: cmd`belt swarm status`,
      });
    if (problem !== null && pace.now() >= repairAt) {
      repairAt = Infinity;
      await repair?.();
    }
    const limit = `timeout in ${Math.max(0, Math.round((deadline - pace.now()) / 10_000) * 10)}s`;
    report(
      problem === null ? `${compressNames(names)}: healthy, verifying stability` : `waiting: ${problem} (${limit})`,
    );
    await pausePoll(POLL_MS, signal, pace);
  }
}

/** Returns a problem such as `mg1 is not a manager yet`, or null. During an election, returns the call's error. */
async function readHealth(
  swarm: Pick<Swarm, 'cluster' | 'engine' | 'forgetSurvey'>,
  names: readonly string[],
  ignored: Ignored | undefined,
): Promise<string | null> {
  try {
    swarm.forgetSurvey();
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const hasEngine = nodes.some(({ name, dockerId }) => dockerId !== null && names.includes(name));
    const workload = hasEngine ? await readWorkload(swarm) : null;
    for (const name of names) {
      const problem = healthProblem(name, nodes, workload, ignored);
      if (problem !== null) return `${name} ${problem}`;
    }
    // A worker that has not found the new leader would not learn the addresses of the managers that are replaced next.
    const searching = nodes.filter(isAgentUnknown).map(({ name }) => name);
    return searching.length === 0 ? null : `the new leader has no session with ${compressNames(searching)} yet`;
  } catch (error) {
    if (!isBeltError(error) || !error.retryable) throw error;
    return error.message;
  }
}
