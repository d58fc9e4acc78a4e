/** The data guard: decides whether a plan destroys the only copy of data, or separates a task from its data. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import type { Act, Step } from '../steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { evictedByRole } from '../tasks/eviction.ts';
import type { Service, Workload } from '../tasks/workload.ts';
import { type DataHost, statefulTasks } from './at-risk.ts';
import { planHold } from './hold.ts';
import { describeMove, listSome } from './messages.ts';
import { whyNotDestroy } from './rules.ts';

/**
 * What a plan does to a machine and its tasks:
 * - `destroyed`: the machine is destroyed.
 * - `emptied`: its tasks move to other nodes for good.
 * - `restarted`: its tasks stop, and the node takes tasks again later in the plan.
 * - `rejoined`: as `restarted`, but the node comes back with a new Docker id.
 * - `promoted`, `demoted`: only its role changes.
 */
export type Impact = 'destroyed' | 'emptied' | 'restarted' | 'rejoined' | 'promoted' | 'demoted';

/** The impact of a plan on each machine that it affects. */
export function impactsOf(steps: readonly Step[]): Map<string, Impact> {
  const acts = new Map<string, Set<Act>>();
  for (const step of steps) for (const name of step.on) acts.set(name, (acts.get(name) ?? new Set<Act>()).add(step.do));
  const impacts = new Map<string, Impact>();
  for (const [name, own] of acts) {
    const impact = impactOf(own);
    if (impact !== null) impacts.set(name, impact);
  }
  return impacts;
}

function impactOf(acts: ReadonlySet<Act>): Impact | null {
  if (acts.has('destroy')) return 'destroyed';
  if (acts.has('move') || ((acts.has('leave') || acts.has('forget')) && acts.has('join'))) return 'rejoined';
  if (acts.has('leave') || acts.has('forget')) return 'emptied';
  if (acts.has('drain')) return acts.has('activate') ? 'restarted' : 'emptied';
  if (acts.has('reboot') || acts.has('resize')) return 'restarted';
  if (acts.has('promote')) return 'promoted';
  return acts.has('demote') ? 'demoted' : null;
}

/** A service that is held on a node while the node restarts. */
export interface PlannedHold {
  readonly node: string;
  readonly service: Service;
  readonly tasks: number;
}

export interface DataVerdict {
  /** Why the plan requires `--force`, one sentence each. */
  readonly objections: readonly { readonly node: string; readonly text: string }[];
  readonly holds: readonly PlannedHold[];
  /** Effects that need no `--force`, one sentence each. */
  readonly warnings: readonly string[];
}

/** Judges the impacts on `hosts`. `work` is null if there is no swarm, or Docker's managers do not answer. */
export function judgeImpacts(
  impacts: ReadonlyMap<string, Impact>,
  hosts: readonly DataHost[],
  workload: Workload | null,
): DataVerdict {
  const objections: { node: string; text: string }[] = [];
  const holds: PlannedHold[] = [];
  const warnings: string[] = [];
  const evicted = workload && {
    promoted: evictedByRole(workload, 'manager'),
    demoted: evictedByRole(workload, 'worker'),
  };
  const ready = new Set(workload?.nodes.filter((node) => node.ready).map(({ id }) => id));
  for (const host of hosts) {
    const { name: node, dockerId } = host;
    const impact = impacts.get(node);
    const risk = impact === 'destroyed' ? whyNotDestroy(host, workload) : null;
    if (risk !== null) objections.push({ node, text: `${risk}.` });
    if (impact !== undefined && impact !== 'destroyed' && workload === null && mayRunStatefulTasks(host))
      objections.push({
        node,
        text: `${node} holds data, and Docker's managers are not responding. A service may restart elsewhere with an empty volume.`,
      });
    // Swarm has already rescheduled the tasks of a node that is down, so refusing would only block recovery.
    if (impact === undefined || impact === 'destroyed' || workload === null || !ready.has(dockerId ?? '')) continue;
    const stateful = statefulTasks(host, workload);
    if (impact === 'emptied') objections.push(...stateful.map((one) => ({ node, text: describeMove(node, one) })));
    else if (impact === 'promoted' || impact === 'demoted')
      for (const { id, name } of evicted?.[impact].get(dockerId ?? '') ?? []) {
        const cause = `Service ${name} has a node.role constraint that ${node} will not meet once it is ${impact}.`;
        const moved = stateful.find(({ service }) => service.id === id);
        if (moved === undefined) warnings.push(`${cause} Swarm will reschedule its tasks.`);
        else objections.push({ node, text: `${cause} ${describeMove(node, moved)}` });
      }
    else
      for (const one of stateful) {
        const hold = planHold(one, workload, impact === 'rejoined');
        if (!('impossible' in hold)) holds.push({ node, service: one.service, tasks: one.tasks.length });
        else
          objections.push({
            node,
            text: `Service ${one.service.name} cannot keep its data on ${node}: ${hold.impossible}.`,
          });
      }
  }
  return { objections, holds, warnings };
}

/** Whether a running node has data that a task could be using. */
function mayRunStatefulTasks(host: DataHost): boolean {
  return host.dockerId !== null && host.data.source === 'live' && whyNotDestroy(host, null) !== null;
}

/** What happens to each stateful service when `hosts` are drained or stopped. With `holds`, it waits for its node. */
export function moveWarnings(hosts: readonly DataHost[], workload: Workload | null, holds = false): string[] {
  const evaluate = (impact: Impact): DataVerdict =>
    judgeImpacts(new Map(hosts.map(({ name }) => [name, impact])), hosts, workload);
  const verdict = evaluate(holds ? 'restarted' : 'emptied');
  const waiting = verdict.holds.map(
    ({ node, service }) =>
      `Service ${service.name} will wait for ${node}, because its data stays on ${node}. To run it elsewhere, use belt volume move.`,
  );
  return [...verdict.objections.map(({ text }) => text), ...waiting];
}

/** The error for a verdict with objections; null if there are none. */
export function dataRefusal({ objections }: Pick<DataVerdict, 'objections'>): BeltError | null {
  if (objections.length === 0) return null;
  const nodes = [...new Set(objections.map(({ node }) => node))];
  const reasons = listSome(
    objections.map(({ text }) => text),
    0,
    ' ',
  );
  const remedies =
    'Move the data with belt volume move, or with move_volumes in the cluster file. Pass --allow-data-loss to continue anyway, or label the volume or service belt.data=disposable.';
  return new BeltError('refused', `${reasons} ${remedies}`, {
    machine: nodes.length === 1 ? nodes[0] : undefined,
    hint: cmd`belt volume ls ${compressNames(nodes)}`,
  });
}

/** Typical time from the start of a drain until the node runs tasks again, by the step in between. */
const DOWNTIME: Readonly<Partial<Record<Act, string>>> = {
  reboot: '1 to 2 minutes',
  resize: '2 to 5 minutes',
  upgrade: '1 to 3 minutes',
};

/** States the expected downtime of each held service. */
export function describeHolds(holds: readonly PlannedHold[], steps: readonly Pick<Step, 'do' | 'on'>[]): string[] {
  return [...Map.groupBy(holds, ({ service }) => service).entries()].map(([{ name, replicas }, own]) => {
    const nodes = own.map(({ node }) => node);
    const act = steps.find((step) => step.do in DOWNTIME && step.on.includes(nodes[0] ?? ''))?.do;
    const downtime = (act && DOWNTIME[act]) ?? 'about 1 minute';
    const tasksOn = (names: readonly string[]): number =>
      own.reduce((sum, { node, tasks }) => sum + (names.includes(node) ? tasks : 0), 0);
    const together = steps.filter((step) => step.do in DOWNTIME).map(({ on }) => tasksOn(on));
    const stopped = Math.max(...own.map(({ tasks }) => tasks), ...together);
    const effect = stopped >= replicas ? 'stops' : `runs with ${replicas - stopped} of ${replicas} replicas`;
    return (
      `Service ${name} stays with its data on ${compressNames(nodes)}. It ${effect} until the node is back ` +
      `(expected downtime: ${downtime}${stopped < tasksOn(nodes) ? ' per node' : ''}). ` +
      'Afterwards, docker service rollback cannot undo its last deploy.'
    );
  });
}

/** How a dry run reports that the real command would be refused. */
export function refusedWarning({ message }: BeltError): string {
  return `would be refused: ${message}`;
}
