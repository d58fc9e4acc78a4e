/**
 * Plans the move of a volume to another node. The plan follows from where the data is, so it also resumes a move that
 * was interrupted at any point. Pure.
 */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { type Step, StepList } from '../steps/step.ts';
import { satisfiesConstraint, unschedulableReason } from '../tasks/place.ts';
import { activeTasks, type Service } from '../tasks/workload.ts';
import { protectedItems } from './at-risk.ts';
import {
  currentHome,
  hasData,
  movedName,
  hostsRunning,
  isPinned,
  itemOn,
  type VolumeHost,
  volumeNotFound,
  type VolumeSet,
  volumeSet,
  type VolumeView,
} from './locate.ts';
import { isPin, namesNode, pinLabel } from './pin-label.ts';
import { stoppedIn } from './stopped.ts';
import { copiesIn } from './copies.ts';
import { isOutdated, whyNoHome, whyNotMoved } from './rules.ts';
import { formatCommand } from '../../hint.ts';

export interface MoveRequest {
  readonly volume: string;
  readonly to: string;
  /** Required if several nodes have the volume and nothing shows which copy is current. */
  readonly from?: string | undefined;
}

export interface MovePlan extends VolumeSet {
  /** Equal to `to` if the data is already there. */
  readonly from: string;
  readonly to: string;
  /** Without `before`, because the managers do not change. */
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
}

const STACK_LABEL = 'com.docker.stack.namespace';

/** Throws `failed` if the volume does not exist, `usage` if its node is ambiguous, and `refused` with every reason. */
export function planMove(request: MoveRequest, view: VolumeView): MovePlan {
  const set = volumeSet(request.volume, view.workload);
  const target = hostNamed(request.to, view);
  const source = request.from === undefined ? sourceOf(request, set, view) : namedSource(request, set, view);
  // After a restore of only some of its volumes, a service has data on both nodes.
  const hasArrived = (volume: string): boolean =>
    source !== target && currentHome(volume, view) === target && !hasData(source, volume);
  const pending = { ...set, volumes: set.volumes.filter((volume) => !hasArrived(volume)) };
  const problems = [
    ...sourceProblems(pending, source, view),
    ...set.volumes.flatMap((volume) => whyNotMoved(volume, [source, target], view) ?? []),
    ...(source === target ? [] : targetProblems(pending, source, target, view)),
  ];
  if (problems.length > 0)
    throw new BeltError('refused', `Cannot move volume ${request.volume} to ${target.name}. ${problems.join(' ')}`, {
      hint: cmd`belt volume ls --all ${compressNames([...new Set([source.name, target.name])])}`,
    });
  const steps = stepsOf(pending, source, target);
  const placed = set.services.filter(({ labels, constraints }) => STACK_LABEL in labels && constraints.some(namesNode));
  const warnings = (source === target ? [] : placed).map(
    ({ name }) => `Service ${name} has a constraint that names its node. Update the Compose file before you deploy it.`,
  );
  return { ...pending, from: source.name, to: target.name, steps, warnings };
}

function hostNamed(name: string, { hosts }: VolumeView): VolumeHost {
  const host = hosts.find((one) => one.name === name);
  if (host !== undefined) return host;
  throw new BeltError('unknown_machine', `Node ${name} not found in the swarm`, { hint: cmd`belt swarm nodes` });
}

const holds = (host: VolumeHost, { volumes }: VolumeSet): boolean => volumes.some((one) => hasData(host, one));

function namedSource(request: MoveRequest, set: VolumeSet, view: VolumeView): VolumeHost {
  const source = hostNamed(request.from ?? '', view);
  const target = hostNamed(request.to, view);
  if (source.data.source !== 'live' || holds(source, set)) return source;
  // An earlier run has already set the source aside.
  if (itemOn(source, movedName(request.volume)) !== undefined && holds(target, set)) return target;
  if (itemOn(source, request.volume) !== undefined) return source;
  throw volumeNotFound(request.volume, source.name);
}

/** The node with the current copy. During an interrupted move, that is the source until its copy has been renamed. */
function sourceOf({ volume, to }: MoveRequest, set: VolumeSet, view: VolumeView): VolumeHost {
  const { hosts } = view;
  const holders = hosts.filter((host) => set.volumes.some((one) => hasData(host, one) && !isOutdated(host, one, view)));
  const origins = set.services.map(({ labels }) => stoppedIn(labels)?.from);
  const home = currentHome(volume, view);
  const isInterrupted = origins.some((origin) => origin != null);
  const isDecided = home !== undefined && copiesIn(view.record.get(volume), 'undecided').length === 0;
  const interrupted = [
    hosts.filter((host) => isPinned(host, volume) && holds(host, set)),
    hosts.filter((host) => origins.includes(host.name) && holds(host, set)),
    hosts.filter((host) => host.name === to && holders.includes(host)),
  ];
  const problem =
    isInterrupted || home !== undefined || holders.some(({ name }) => name === to) ? null : whyNoHome(volume, view);
  if (problem?.kind === 'lost')
    throw new BeltError('refused', problem.message, { hint: { commands: [problem.next], verbatim: true } });
  const candidates = [
    ...(isInterrupted ? interrupted : isDecided ? [[home]] : []),
    holders,
    hostsRunning(set.services, view),
    hosts.filter((host) => itemOn(host, volume) !== undefined),
  ];
  const found = candidates.find((some) => some.length > 0) ?? [];
  if (found[0] === undefined) throw volumeNotFound(volume);
  if (found.length === 1) return found[0];
  const names = compressNames(found.map(({ name }) => name));
  throw new BeltError('usage', `Volume ${volume} exists on ${names}. Specify the copy to move with --from.`, {
    hint: cmd`belt volume ls ${names}`,
  });
}

/** Why a set cannot leave `source`, wherever it goes. */
export function sourceProblems(set: VolumeSet, source: VolumeHost, view: VolumeView): string[] {
  if (source.data.source !== 'live') return [`${source.name} is unreachable.`];
  const items = protectedItems(source, view.workload);
  const ofService = (service: Service): string[] => {
    const { name, mode, labels } = service;
    const running = hostsRunning([service], view);
    const elsewhere = running.filter((host) => host !== source).map((host) => host.name);
    const stopped = stoppedIn(labels);
    const missing = stopped?.awaits.find(({ volume }) => !hasData(source, volume));
    const left = items.find(
      (item) => !set.volumes.includes(item.name) && item.users.some((user) => user.name === name),
    );
    if (mode === 'global') return [`Service ${name} is global, so each node has its own copy.`];
    if (mode === 'job') return running.length > 0 ? [`Job ${name} is running.`] : [];
    if (elsewhere.length > 0) return [`Service ${name} uses a separate copy on ${compressNames(elsewhere)}.`];
    if (service.held && service.replicas > 1) return [`Service ${name} is waiting for a node to restart.`];
    if (service.updating && !service.updatePaused && stopped === null) return [`Service ${name} is being updated.`];
    if (missing !== undefined) return [`Service ${name} is waiting for volume ${missing.volume} to be restored.`];
    return left === undefined ? [] : [`Service ${name} also has data in ${left.name}, which cannot be moved.`];
  };
  const ofVolume = (volume: string): string[] => {
    const item = itemOn(source, volume);
    if (volume.includes('{{')) return [`The name of volume ${volume} is a template.`];
    if (item?.ignored === 'network') return [`Volume ${volume} is not stored on the node.`];
    const home = view.hosts.find((host) => host !== source && isPinned(host, volume) && hasData(host, volume));
    if (home !== undefined) return [`Volume ${volume} is pinned to ${home.name}, which has the current copy.`];
    if (hasData(source, volume) && view.record.has(volume) && isOutdated(source, volume, view))
      return [
        `The copy of volume ${volume} on ${source.name} is superseded. To use it, label the node ${pinLabel(volume)}=true.`,
      ];
    const container = item?.users.find(({ kind }) => kind === 'container');
    return container === undefined ? [] : [`Standalone container ${container.name} uses volume ${volume}.`];
  };
  return [...set.services.flatMap(ofService), ...set.volumes.flatMap(ofVolume)];
}

/** Why `target` cannot take a set from `source`. */
export function targetProblems(set: VolumeSet, source: VolumeHost, target: VolumeHost, view: VolumeView): string[] {
  if (target.data.source !== 'live') return [`${target.name} is unreachable.`];
  // A move removes the pin from the source before the target gets any data.
  const isCurrent = set.volumes.some((one) => isPinned(source, one)) || hostsRunning(set.services, view).length > 0;
  const taken = isCurrent ? set.volumes.filter((volume) => hasData(target, volume)) : [];
  return [
    ...taken.map((volume) => `${target.name} already has data in volume ${volume}. Remove it with belt volume rm.`),
    ...(target.isSpot && !source.isSpot && !holds(target, set) ? [spotProblem(target)] : []),
    ...placementProblems(set.services, target, view),
  ];
}

export const spotProblem = ({ name }: VolumeHost): string =>
  `${name} is a spot machine, whose disk the cloud can delete at any time.`;

/** Why `services` could not run on `target` once they are pinned to it. */
export function placementProblems(
  services: readonly Service[],
  target: VolumeHost,
  { workload }: VolumeView,
): string[] {
  const node = workload.nodes.find(({ id }) => id === target.dockerId);
  if (node === undefined) return [`${target.name} has no Docker Engine in the swarm.`];
  const tasks = activeTasks(workload.tasks);
  const others = workload.services.flatMap((other) =>
    services.includes(other)
      ? []
      : (tasks.get(other.id) ?? []).filter((task) => task.node === node.id).map(() => other),
  );
  return services.flatMap((service) => {
    if (service.mode !== 'replicated') return [];
    // The pin replaces a constraint that names the node. A deployment that restores the constraint is refused.
    const constraints = service.constraints.filter((one) => !isPin(one) && !namesNode(one));
    const why = unschedulableReason({ ...service, constraints }, node, others);
    others.push(service);
    if (why === null) return [];

    // A deployment cannot change the constraint either, because the data has to move first.
    const unmet = constraints.find((one) => !satisfiesConstraint(node, one));
    const remove =
      unmet && formatCommand(cmd`belt docker service update --detach --constraint-rm ${unmet} ${service.name}`);
    const advice = remove ? ` If that constraint is obsolete, run ${remove} first.` : '';
    return [`Service ${service.name} cannot run on ${target.name}: ${why}.${advice}`];
  });
}

function stepsOf({ volumes, services }: VolumeSet, source: VolumeHost, target: VolumeHost): Step[] {
  const list = new StepList([], []);
  const what = volumes.join(', ');
  const users = services.filter(({ mode }) => mode === 'replicated');
  const names = users.map(({ name }) => name).join(', ');
  const [from, to] = [[source.name], [target.name]];
  const isStopped = users.some(({ labels }) => stoppedIn(labels) !== null);
  if (source === target && !isStopped && volumes.every((volume) => isPinned(target, volume))) return [];
  if (source !== target)
    list
      .add('copy', to, `copy ${what} from ${source.name}`)
      .add('suspend', users.length > 0 ? from : [], `stop ${names}`)
      .add('verify', to, 'copy the remaining changes and compare checksums');
  return list
    .add('label', to, `pin ${what} to ${target.name}`)
    .add('resume', users.length > 0 && (source !== target || isStopped) ? to : [], `start ${names}`).steps;
}

/**
 * Whether the services of a failed move can start on the source again. Another operator may have continued the move
 * after this one lost its lease. `before` is the view that the move was planned with.
 */
export function canReturn({ volumes, from, to }: MovePlan, before: VolumeView, { hosts }: VolumeView): boolean {
  const [was, source] = [before.hosts, hosts].map((all) => all.find(({ name }) => name === from));
  if (was === undefined || source?.data.source !== 'live') return false;
  return volumes.every(
    (volume) =>
      (hasData(source, volume) || !hasData(was, volume)) &&
      !hosts.some((host) => host !== source && (isPinned(host, volume) || (host.name === to && hasData(host, volume)))),
  );
}
