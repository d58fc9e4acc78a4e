/** Stops, pins and starts the services of volumes. Every function is idempotent. */
import { BeltError, cmd } from '../../errors.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { activeTasks, type Service, type Workload } from '../../planning/tasks/workload.ts';
import { namesNode, pinConstraint, pinLabel } from '../../planning/volumes/pin-label.ts';
import { STOPPED_LABEL, type Stopped, stoppedIn } from '../../planning/volumes/stopped.ts';
import type { Swarm } from '../client/swarm.ts';
import { type ServiceSpec, updateService } from '../services/service-update.ts';
import { awaitWorkload, type WaitOptions } from '../tasks/await-tasks.ts';
import { startFailure } from '../tasks/start-failures.ts';
import type { NodeRow } from '../client/nodes.ts';
import { endHoldEntry, withoutHold } from './holds.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { defectOf, isUnschedulable } from '../../planning/recovery/defects.ts';

type Cluster = Pick<Swarm, 'cluster' | 'engine'>;

/** A global service cannot be scaled, so it is stopped by a constraint that no node meets. */
const NOWHERE = `node.labels.${STOPPED_LABEL}==true`;

function withConstraints(spec: ServiceSpec, edit: (constraints: readonly string[]) => string[]): ServiceSpec {
  const { Placement } = spec.TaskTemplate;
  const Constraints = [...new Set(edit(Placement?.Constraints ?? []))];
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: { ...Placement, Constraints } } };
}

const withReplicas = (spec: ServiceSpec, Replicas: number): ServiceSpec => ({
  ...spec,
  Mode: { Replicated: { ...spec.Mode.Replicated, Replicas } },
});

const withRecord = (spec: ServiceSpec, record: Stopped): ServiceSpec => ({
  ...spec,
  Labels: { ...spec.Labels, [STOPPED_LABEL]: JSON.stringify(record) },
});

export interface StopReason extends Partial<Pick<Stopped, 'from' | 'move' | 'disk' | 'awaits'>> {
  /** The volumes whose pin labels decide from now on where the service runs. */
  readonly pins?: readonly string[];
}

/** Stops a service, and records how to start it. Does not wait for its containers. Jobs are left alone. */
export async function stopService(swarm: Cluster, service: Service, reason: StopReason): Promise<void> {
  await suspendService(swarm, service, reason);
  if (service.mode !== 'job' && reason.pins?.length) await endHoldEntry(swarm, service.labels);
}

/** The part of {@link stopService} that requires only Docker. */
export async function suspendService(
  swarm: Pick<Swarm, 'engine'>,
  { id, mode }: Service,
  reason: StopReason,
): Promise<void> {
  if (mode === 'job') return;
  const { from = null, move, disk, awaits = [], pins = [] } = reason;
  await updateService(swarm, id, (spec) => {
    refuseNewerJson(spec.Labels?.[STOPPED_LABEL] ?? null, 1, `The service label ${STOPPED_LABEL}`);
    const before = stoppedIn(spec.Labels);
    const replicas = spec.Mode.Replicated?.Replicas || (before?.replicas ?? 0);
    const all = new Map([...(before?.awaits ?? []), ...awaits].map((one) => [`${one.volume} ${one.node}`, one]));
    const recorded = withRecord(spec, { version: 1, replicas, from, move, disk, awaits: [...all.values()] });
    if (mode === 'global') return withConstraints(recorded, (own) => [...own, NOWHERE]);
    return withPins(withReplicas(recorded, 0), pins);
  });
}

/** Starts a stopped service, unless it still awaits a copy that `isBack` does not accept. Returns whether it did. */
export async function startService(
  swarm: Pick<Swarm, 'engine'>,
  { id }: Service,
  isBack: (copy: Stopped['awaits'][number]) => boolean = () => false,
): Promise<boolean> {
  let isStarted = false;
  await updateService(swarm, id, (spec) => {
    const stopped = stoppedIn(spec.Labels);
    if (stopped === null) return null;
    const awaits = stopped.awaits.filter((copy) => !isBack(copy));
    isStarted = awaits.length === 0;
    if (!isStarted) return withRecord(spec, { ...stopped, from: null, awaits });
    const { [STOPPED_LABEL]: _record, ...Labels } = spec.Labels ?? {};
    const free = withConstraints({ ...spec, Labels }, (own) => own.filter((one) => one !== NOWHERE));
    return spec.Mode.Replicated ? withReplicas(free, spec.Mode.Replicated.Replicas || stopped.replicas) : free;
  });
  return isStarted;
}

/** Makes a running service require the pin labels of `volumes`. */
export async function pinService(swarm: Cluster, { id, mode }: Service, volumes: readonly string[]): Promise<void> {
  if (mode === 'replicated') await updateService(swarm, id, (spec) => withPins(spec, volumes));
}

/** Gives a service the anonymous volume of a lost task, and keeps the service on that node. */
export async function attachVolume(
  swarm: Cluster,
  { id }: Service,
  { volume, node }: VolumeCopy,
  target: string,
): Promise<void> {
  const dockerId = (await swarm.cluster('cluster.nodes', {})).nodes.find(({ name }) => name === node)?.dockerId;
  if (dockerId == null) throw new BeltError('failed', `${node} has not joined Docker's swarm`, { machine: node });
  await updateService(swarm, id, (spec) => {
    const { ContainerSpec: container } = spec.TaskTemplate;
    if (container == null) return null;
    const Mounts = [
      ...(container.Mounts ?? []).filter((one) => one['Target'] !== target),
      { Type: 'volume', Source: volume, Target: target },
    ];
    const mounted = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...container, Mounts } } };
    return withConstraints(mounted, (own) => [...own.filter((one) => !namesNode(one)), `node.id==${dockerId}`]);
  });
}

/** Pins replace a hold, and any other constraint that names a node. */
function withPins(spec: ServiceSpec, pins: readonly string[]): ServiceSpec {
  if (pins.length === 0) return spec;
  return withConstraints(withoutHold(spec) ?? spec, (own) => [
    ...own.filter((one) => !namesNode(one)),
    ...pins.map(pinConstraint),
  ]);
}

/** Removes the pin labels of `volumes` from all `nodes` but `kept`. */
export async function removePins(
  swarm: Cluster,
  nodes: readonly NodeRow[],
  volumes: readonly string[],
  kept: string | null,
): Promise<void> {
  const keys = volumes.map(pinLabel);
  for (const { name, labels } of nodes)
    if (name !== kept && keys.some((key) => key in labels))
      await swarm.cluster('nodes.label', { node: name, set: {}, unset: keys });
}

export async function addPins(swarm: Cluster, volumes: readonly string[], node: string): Promise<void> {
  const set = Object.fromEntries(volumes.map((volume) => [pinLabel(volume), 'true']));
  await swarm.cluster('nodes.label', { node, set });
}

/** Leaves the pin labels of `volumes` on `node` only, or on no node. Docker follows within a second. */
export async function pinVolumes(swarm: Cluster, volumes: readonly string[], node: string | null): Promise<void> {
  await removePins(swarm, (await swarm.cluster('cluster.nodes', {})).nodes, volumes, node);
  if (node !== null) await addPins(swarm, volumes, node);
}

/** Waits until Docker has the pin labels of `volumes` on `node` only, or on no node. */
export async function awaitPins(
  swarm: Cluster,
  volumes: readonly string[],
  node: string | null,
  options: WaitOptions,
): Promise<void> {
  const rows = node === null ? [] : (await swarm.cluster('cluster.nodes', {})).nodes;
  const kept = rows.find(({ name }) => name === node)?.dockerId;
  const isPending = ({ nodes }: Workload): boolean =>
    nodes.some(({ id, labels }) => volumes.some((volume) => pinLabel(volume) in labels !== (id === kept)));
  return awaitWorkload(swarm, options, (workload) => (isPending(workload) ? 'waiting' : null), {
    report: () => undefined,
    timeoutError: () =>
      new BeltError('timeout', 'Timed out waiting for Docker to update node labels', { hint: { rerun: true } }),
  });
}

interface StartOptions extends WaitOptions {
  readonly report: (note: string) => void;
  /** A recovery does not wait for a service that cannot be scheduled while a node is drained for a defect. */
  readonly isRecovery?: boolean;
}

/** Waits until replicated `services` run all their tasks. Rejects with `timeout`. */
export async function awaitStarted(swarm: Cluster, services: readonly Service[], options: StartOptions): Promise<void> {
  let excused = new Set<string>();
  let late = new BeltError('timeout', 'Timed out waiting for Docker');
  let first: Workload | undefined;
  const check = (workload: Workload): string | null => {
    first ??= workload;
    const tasks = activeTasks(workload.tasks);
    if (options.isRecovery && workload.nodes.some((node) => defectOf(node) !== null))
      excused = new Set(
        [...tasks].flatMap(([id, own]) => (own.some(({ reason }) => isUnschedulable(reason)) ? id : [])),
      );
    const waiting = workload.services.find(
      ({ id, replicas }) =>
        !excused.has(id) &&
        services.some((service) => service.id === id) &&
        (tasks.get(id) ?? []).filter(({ state }) => state === 'running').length < replicas,
    );
    if (waiting === undefined) return null;

    const cause = startFailure(waiting, workload, { before: first, hasTimedOut: true });
    late = new BeltError('timeout', `The data is in place, but service ${waiting.name} has not started${cause}`, {
      hint: cmd`belt service logs ${waiting.name}`,
    });
    return `waiting for service ${waiting.name} to start${startFailure(waiting, workload, { before: first, hasTimedOut: false })}`;
  };
  await awaitWorkload(swarm, options, check, { report: options.report, timeoutError: () => late });
  // One more update stops `docker service rollback` from restoring the stopped service. It must not come earlier,
  // because Swarm's scheduler forgets a pending task once its service has a newer version.
  for (const { id, mode } of services)
    if (mode === 'replicated' && !excused.has(id)) await updateService(swarm, id, (spec) => spec);
}
