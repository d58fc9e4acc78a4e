/**
 * Places and releases holds (planning/volumes/hold.ts). A hold is recorded in a label of its service, so any later
 * command finds it after a crash. It is released only when that cannot start a task away from its data.
 */
import { randomBytes } from 'node:crypto';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { quoteWord } from '../../quote.ts';
import { compressNames } from '../../range/compress.ts';
import { type DataHost, statefulTasks } from '../../planning/volumes/at-risk.ts';
import { HOLD_LABEL, type Hold, planHold, tasksBack } from '../../planning/volumes/hold.ts';
import type { Service, Workload } from '../../planning/tasks/workload.ts';
import { awaitWorkload, type WaitOptions } from '../tasks/await-tasks.ts';
import { readServices, readWorkload } from '../tasks/read-workload.ts';
import { setAvailability } from '../tasks/drain.ts';
import { startFailure } from '../tasks/start-failures.ts';
import type { NodeRow } from '../client/nodes.ts';
import { type ServiceSpec, updateService } from '../services/service-update.ts';
import type { Swarm } from '../client/swarm.ts';

export type HoldSwarm = Pick<Swarm, 'cluster' | 'engine' | 'machine'>;

const Stored = v.object({
  version: v.literal(1),
  /** The id of the hold's journal entry. */
  entry: v.string(),
  /** `running`: whether the tasks ran before. A service that was already failing is not waited for. */
  nodes: v.array(v.object({ name: v.string(), tasks: v.number(), running: v.boolean(), rejoins: v.boolean() })),
  /** The constraints that the hold added. */
  constraints: v.array(v.string()),
  /** The service's own limit of replicas per node. */
  maxReplicas: v.number(),
});
type Stored = v.InferOutput<typeof Stored>;

function storedIn(labels: ServiceSpec['Labels']): Stored | null {
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Stored), labels?.[HOLD_LABEL]);
  return parsed.success ? parsed.output : null;
}

function heldServices({
  services,
}: Pick<Workload, 'services'>): { readonly service: Service; readonly hold: Stored }[] {
  return services.flatMap((service) => {
    const hold = storedIn(service.labels);
    return hold === null ? [] : [{ service, hold }];
  });
}

/** The services that are held now, each with the names of its nodes. */
export async function listHolds(swarm: Pick<Swarm, 'engine'>): Promise<{ service: string; nodes: string[] }[]> {
  const held = heldServices({ services: await readServices(swarm) });
  return held.map(({ service, hold }) => ({ service: service.name, nodes: hold.nodes.map(({ name }) => name) }));
}

/** Holds the stateful tasks on `hosts`, and returns their ids. Tasks that cannot be held are skipped. */
export async function placeHolds(
  swarm: HoldSwarm,
  hosts: readonly DataHost[],
  workload: Workload,
  rejoins: boolean,
): Promise<Set<string>> {
  const held = new Set<string>();
  for (const host of hosts)
    for (const stateful of statefulTasks(host, workload)) {
      const hold = planHold(stateful, workload, rejoins);
      if ('impossible' in hold) continue;
      const { service, tasks } = stateful;
      const running = tasks.every(({ state }) => state === 'running');
      const node = { name: host.name, tasks: tasks.length, running, rejoins };
      const entry = randomBytes(16).toString('hex');
      const why = `keeps its tasks with their data while ${host.name} is unavailable`;
      // This also ends the entry of an earlier hold of the service, which the new one extends.
      await swarm.cluster('journal.begin', { id: entry, action: 'hold', subject: service.name, why });
      await updateService(swarm, service.id, (spec) => withHold(spec, hold, node, entry));
      for (const { id } of tasks) held.add(id);
    }
  return held;
}

function withHold(spec: ServiceSpec, hold: Hold, node: Stored['nodes'][number], entry: string): ServiceSpec {
  const { Placement } = spec.TaskTemplate;
  refuseNewerJson(spec.Labels?.[HOLD_LABEL] ?? null, 1, `The service label ${HOLD_LABEL}`);
  const before = storedIn(spec.Labels);
  const present = Placement?.Constraints ?? [];
  // An earlier hold already admits this node, and also the node whose tasks are stopped now.
  const added = before === null ? hold.constraints.filter((constraint) => !present.includes(constraint)) : [];
  const stored: Stored = {
    version: 1,
    entry,
    nodes: [...(before?.nodes ?? []).filter(({ name }) => name !== node.name), node],
    constraints: before?.constraints ?? added,
    maxReplicas: before?.maxReplicas ?? Placement?.MaxReplicas ?? 0,
  };
  const placement = { ...Placement, Constraints: [...present, ...added], MaxReplicas: hold.maxReplicas };
  return {
    ...spec,
    Labels: { ...spec.Labels, [HOLD_LABEL]: JSON.stringify(stored) },
    TaskTemplate: { ...spec.TaskTemplate, Placement: placement },
  };
}

/** Ends the journal entry of the hold that a service had when its `labels` were read. */
export async function endHoldEntry(swarm: Pick<Swarm, 'cluster'>, labels: Service['labels']): Promise<void> {
  const id = storedIn(labels)?.entry;
  if (id !== undefined) await swarm.cluster('journal.end', { id, state: 'done' }).catch(() => undefined);
}

export function withoutHold(spec: ServiceSpec): ServiceSpec | null {
  const stored = storedIn(spec.Labels);
  if (stored === null) return null;
  const { [HOLD_LABEL]: _hold, ...Labels } = spec.Labels ?? {};
  const { Placement } = spec.TaskTemplate;
  const Constraints = (Placement?.Constraints ?? []).filter((constraint) => !stored.constraints.includes(constraint));
  const placement = { ...Placement, Constraints, MaxReplicas: stored.maxReplicas };
  return { ...spec, Labels, TaskTemplate: { ...spec.TaskTemplate, Placement: placement } };
}

/** The nodes of a hold whose tasks are not back yet. A node that has left for good is not waited for. */
function missingOn(
  swarm: Pick<HoldSwarm, 'machine'>,
  { service, hold }: ReturnType<typeof heldServices>[number],
  { rows, workload }: { readonly rows: readonly NodeRow[]; readonly workload: Workload },
  stale?: ReadonlySet<string>,
): string[] {
  const isMissing = (held: Stored['nodes'][number]): boolean => {
    const row = rows.find(({ name }) => name === held.name);
    if (row === undefined) return held.rejoins && swarm.machine(held.name) !== undefined;
    const state = tasksBack(service, held, row.dockerId, workload, stale);
    const isLeaving = row.availability === 'drain' && service.replicas > 0;
    return isLeaving || state === 'missing' || (state === 'assigned' && held.running);
  };
  return hold.nodes.filter(isMissing).map(({ name }) => name);
}

/** The holds that {@link settleHolds} would leave in place, each with the nodes that it waits for. */
export function waitingHolds(
  swarm: Pick<HoldSwarm, 'machine'>,
  view: { readonly rows: readonly NodeRow[]; readonly workload: Workload },
): { service: string; nodes: string[] }[] {
  return heldServices(view.workload)
    .map((held) => ({ service: held.service.name, nodes: missingOn(swarm, held, view) }))
    .filter(({ nodes }) => nodes.length > 0);
}

/** Releases every hold whose tasks are back, without waiting. Returns a warning for each hold that remains. */
export async function settleHolds(
  swarm: HoldSwarm,
  view: { readonly rows: readonly NodeRow[]; readonly workload: Workload | null },
): Promise<string[]> {
  const { rows, workload } = view;
  const remaining: string[] = [];
  for (const held of workload === null ? [] : heldServices(workload)) {
    const missing = workload === null ? [] : missingOn(swarm, held, { rows, workload });
    if (missing.length > 0) {
      const range = compressNames(missing);
      remaining.push(
        `Service ${held.service.name} is waiting for ${range}, which has its data. Run belt swarm activate ${quoteWord(range)} to start it there.`,
      );
      continue;
    }
    await updateService(swarm, held.service.id, withoutHold);
    // Swarm keeps the previous specification. A second update stops `docker service rollback` from restoring the hold.
    await updateService(swarm, held.service.id, (spec) => spec);
    await endHoldEntry(swarm, held.service.labels);
  }
  return remaining;
}

export interface ReleaseOptions extends WaitOptions {
  /** Ids of tasks that ended with their node's restart, although Swarm may still list them as running. */
  readonly stale?: ReadonlySet<string>;
  readonly report: (note: string) => void;
}

/** Releases holds once their tasks run on `names` again, except drained nodes. On `timeout` the holds remain. */
export async function releaseHolds(swarm: HoldSwarm, names: readonly string[], options: ReleaseOptions): Promise<void> {
  const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
  if (rows.every(({ dockerId }) => dockerId === null)) return;
  const first = await readWorkload(swarm);
  let workload = first;
  const heldOn = new Set(heldServices(workload).flatMap(({ hold }) => hold.nodes.map(({ name }) => name)));
  if (heldOn.size === 0) return;
  const awaited = rows.filter(
    (row) => names.includes(row.name) && heldOn.has(row.name) && row.availability !== 'drain',
  );
  let waiting: { readonly service: Service; readonly node: string } | undefined;
  const evaluate = (now: Workload): string | null => {
    workload = now;
    [waiting] = heldServices(workload).flatMap((held) =>
      missingOn(swarm, held, { rows, workload }, options.stale)
        .filter((node) => awaited.some(({ name }) => name === node))
        .map((node) => ({ service: held.service, node })),
    );
    return waiting === undefined ? null : `waiting for service ${waiting.service.name} to start on ${waiting.node}`;
  };
  // A paused node keeps its tasks but accepts no new ones, so it is active until they are back.
  const paused = awaited.filter(({ availability }) => availability === 'pause').map(({ name }) => name);
  await setAvailability(swarm, paused, 'active', options.signal);
  try {
    await awaitWorkload(swarm, options, evaluate, {
      report: options.report,
      timeoutError: () => stillHeld(waiting, workload, first),
    });
  } finally {
    await setAvailability(swarm, paused, 'pause', options.signal);
  }
  await settleHolds(swarm, { rows, workload });
}

function stillHeld(
  waiting: { readonly service: Service; readonly node: string } | undefined,
  workload: Workload,
  first: Workload,
): BeltError {
  if (waiting === undefined) return new BeltError('timeout', 'Timed out waiting for Docker');
  const { service, node } = waiting;
  const cause = startFailure(service, workload, { before: first, hasTimedOut: true });
  return new BeltError(
    'timeout',
    `Timed out waiting for service ${service.name} to start on ${node}${cause}. The service stays constrained to the node that has its data.`,
    { machine: node, hint: cmd`belt swarm activate ${node}` },
  );
}
