/**
 * The rules that every plan follows. Only `--allow-data-loss` overrides them. Pure.
 *
 * 1. No service starts on an empty or superseded copy while its data exists elsewhere: {@link whyNoHome}, {@link whyNotOn},
 *    {@link whyNotMoved}.
 * 2. No only copy is deleted: {@link whyNotDestroy}, {@link protectedBackups}.
 * 3. An outdated copy is set aside, and never used or backed up: {@link isOutdated}, {@link repairsFor}.
 */
import { BeltError, cmd } from '../../errors.ts';
import { type Command, formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { spanOf } from '../../range/counted.ts';
import { satisfiesConstraint } from '../tasks/place.ts';
import type { Workload } from '../tasks/workload.ts';
import { type DataHost, protectedItems } from './at-risk.ts';
import {
  type DataCopy,
  type BackupRef,
  type CopyState,
  copiesIn,
  type DataEntry,
  describeData,
  homeOf,
  isBindPath,
  isSetAside,
} from './copies.ts';
import {
  currentHome,
  dockerNodeOf,
  eligibleHosts,
  hasData,
  hasOneHome,
  hostOf,
  hostsRunning,
  isPinned,
  preferredHosts,
  servicesUsing,
  unmanagedNodes,
  type VolumeHost,
  type VolumeView,
  startCommand,
} from './locate.ts';
import { describeItem, listSome, spotProblem } from './messages.ts';
import { isPin, namesNode, pinLabel, requiresPin } from './pin-label.ts';
import { placementProblems } from './placement.ts';
import { stoppedIn } from './stopped.ts';
import { currentDisk } from '../disks/record.ts';
import { whyDiskUnavailable, holderOf } from './locate-disks.ts';

/** Why a service cannot use its data, and the command that fixes it. */
export interface DataProblem {
  readonly kind: 'lost' | 'unreachable' | 'undecided' | 'misplaced';
  /** A volume's name, or the host path of a bind mount. */
  readonly volume: string;
  readonly message: string;
  readonly next: Command;
}

/** Why belt cannot see all of the data: a node without an agent, such as one that adoption skipped, uses it. */
export function whyUnmanaged(volume: string, view: VolumeView): DataProblem | null {
  const { workload, record } = view;
  const unmanagedNames = unmanagedNodes(view);
  if (unmanagedNames.length === 0) return null;
  const copies = record.get(volume)?.copies ?? [];
  const users = new Set(servicesUsing(volume, workload).map(({ id }) => id));
  const holders = unmanagedNames.filter((node) => {
    // Docker still lists a node for a while after belt has removed it.
    if (copies.some((copy) => copy.node === node.hostname)) return false;
    const tasks = workload.tasks.filter((task) => task.node === node.id && users.has(task.service));
    if (node.ready && tasks.some(({ wanted, state }) => wanted && state !== 'ended')) return true;
    return copies.length === 0 && !('belt.driver' in node.labels) && (tasks.length > 0 || isPinned(node, volume));
  });
  if (holders.length === 0) return null;
  const where = listSome(holders.map(({ hostname }) => hostname));
  const message = `The ${describeData(volume)} may have data on ${where}, which belt does not manage.`;
  return { kind: 'unreachable', volume, message, next: cmd`belt swarm adopt --help` };
}

/**
 * Why data has no single copy that a service could start on. Null if it has one, or if the data is new. The suggested
 * command prefers a node that meets `planned`, the constraints of the file that is being deployed.
 */
export function whyNoHome(volume: string, view: VolumeView, planned: readonly string[] = []): DataProblem | null {
  const disk = currentDisk(volume, view);
  if (disk !== undefined) {
    const problem = whyDiskUnavailable(disk, view, planned);
    return problem && { kind: 'unreachable', volume, ...problem };
  }

  const unmanaged = whyUnmanaged(volume, view);
  if (unmanaged !== null) return unmanaged;
  const entry = view.record.get(volume);
  const home = homeOf(entry);
  const what = describeData(volume);
  const rivals = [...copiesIn(entry, 'undecided'), ...(home === undefined ? copiesIn(entry, 'current') : [])];
  const host = home?.state === 'current' ? hostOf(home, view) : undefined;
  const node = host && dockerNodeOf(host, view);
  const isUp = node?.ready === true || node?.registering === true;
  if (rivals[0] !== undefined && (home === undefined || isUp)) {
    const nodes = [...(home === undefined ? [] : [home]), ...rivals].map((copy) => copy.node);
    const uncertainty =
      nodes.length > 1 ? `Several nodes have data in ${what}` : `The only remaining copy of ${what} may be outdated`;
    const message = `${uncertainty}: ${listSome(nodes)}. Label the node whose copy you want to keep.`;
    return { kind: 'undecided', volume, message, next: labelCommand((home ?? rivals[0]).node, volume) };
  }
  if (isUp) return null;
  const isRequired = servicesUsing(volume, view.workload).some((service) => requiresPin(service, volume));
  const isRecoverable =
    home !== undefined && (home.backup !== null || (!hostOf(home, view) && view.machineExists(home)));
  const others = [...rivals, ...copiesIn(entry, 'superseded').filter((copy) => mayRemain(volume, copy, view))].map(
    (copy) => copy.node,
  );
  if (host === undefined && !isRequired && !isRecoverable && others.length === 0) return null;
  const cause =
    host !== undefined
      ? `The current copy of ${what} is on ${host.name}, ${host.isRunning ? 'where Docker' : 'which'} is down.`
      : home !== undefined && hostOf(home, view) !== undefined
        ? `The data of ${what} is missing on ${home.node}.`
        : `The machine that held ${what}${home === undefined ? '' : ` (${home.node})`} is no longer in the swarm.`;
  const backup = home?.backup
    ? `Last backup: ${spanOf(Math.max(0, view.now - home.backup.at))} ago.`
    : `No backup is recorded.${otherBackupAdvice(volume, view)}`;
  const elsewhere = others.length === 0 ? '' : ` ${compressNames(others)} has another copy, which may be outdated.`;
  const choose =
    others[0] && !home?.backup ? ` To use the other copy, run ${formatCommand(labelCommand(others[0], volume))}.` : '';
  const outage = host?.isRunning ? 'Docker can be repaired' : 'the machine is only off';
  const restart =
    host && home?.backup ? ` If ${outage}, ${formatCommand(startCommand([host]))} keeps the newer writes.` : '';
  const restore = home?.backup ? restoreCommand(volume, view, planned) : undefined;
  const blocked = home?.backup && !restore ? blockedRestoreAdvice(volume, view, planned) : '';
  const inspect = blocked === '' ? cmd`belt volume ls --all` : cmd`belt swarm nodes`;
  const fallback = host === undefined ? inspect : startCommand([host]);
  const kind = host === undefined ? 'lost' : 'unreachable';
  const target = host === undefined || restore ? moveTarget(volume, view) : undefined;
  if (target !== undefined)
    return {
      kind,
      volume,
      message: `${cause} ${backup}${restart} An interrupted move left a copy on ${target.name}, which may be newer than any backup.`,
      next: labelCommand(target.name, volume),
    };
  return {
    kind,
    volume,
    message: `${cause} ${backup}${elsewhere}${restart}${rejoinAdvice(home, view)}${choose}${blocked}`,
    next: restore ?? fallback,
  };
}

/** The target of an interrupted move, if it has the data. A move only activates a verified copy. */
function moveTarget(volume: string, view: VolumeView): VolumeHost | undefined {
  const targets = servicesUsing(volume, view.workload).map(({ labels }) => stoppedIn(labels)?.move?.to);
  return view.hosts.find(
    (host) => targets.includes(host.name) && hasData(host, volume) && dockerNodeOf(host, view)?.ready,
  );
}

/** The record keeps a superseded copy until its node is scanned, although its report may show that it was set aside. */
function mayRemain(volume: string, copy: DataCopy, view: VolumeView): boolean {
  const host = hostOf(copy, view);
  return host !== undefined && (host.data.source === 'unknown' || isBindPath(volume) || hasData(host, volume));
}

/** A copy that an operator has chosen has no backup at first, but the copy that it replaced may have one. */
function otherBackupAdvice(volume: string, view: VolumeView): string {
  const command = restoreCommand(volume, view);
  if (command === undefined || protectedBackups(view.record.get(volume)).length === 0) return '';
  return ` To restore the backup of an earlier copy, run ${formatCommand(command)}.`;
}

/** Why no node can take a restore. A service may require a node label that only its lost machine had. */
function blockedRestoreAdvice(volume: string, view: VolumeView, planned: readonly string[]): string {
  const services = servicesUsing(volume, view.workload);
  const roles = services.flatMap(({ constraints }) => constraints).filter((one) => one.startsWith('node.role'));
  const [closest] = preferredHosts(eligibleHosts(roles, view), planned, view);
  if (closest === undefined) return ' A restore requires a node that can run the service, so add or activate one.';

  const problems = placementProblems(services, closest, view);
  return problems.length === 0 ? '' : ` No node can take a restore. ${problems.join(' ')}`;
}

/** A machine that has left the swarm still has its data. */
function rejoinAdvice(home: DataCopy | undefined, view: VolumeView): string {
  if (home === undefined || hostOf(home, view) !== undefined || !view.machineExists(home)) return '';
  const manager = view.hosts.find((host) => {
    const node = dockerNodeOf(host, view);
    return node?.role === 'manager' && node.ready;
  });
  return manager ? ` If the machine still exists, belt swarm join ${manager.name} ${home.node} keeps its data.` : '';
}

export const labelCommand = (node: string, volume: string): Command =>
  cmd`belt swarm label ${node} ${`${pinLabel(volume)}=true`}`;

/** The nodes that meet `constraints`, and to which another volume of `volume`'s services is pinned. */
function besideSiblings(volume: string, constraints: readonly string[], view: VolumeView): VolumeHost[] {
  const pins = servicesUsing(volume, view.workload).flatMap((service) => service.constraints.filter(isPin));
  return pins.flatMap((pin) => eligibleHosts([...constraints, pin], view));
}

/** A node that can run the volume's services, next to those of their volumes that are already back. */
function hostForRestore(
  volume: string,
  view: VolumeView,
  planned: readonly string[],
  former?: string,
): VolumeHost | undefined {
  const constraints = servicesUsing(volume, view.workload).flatMap((service) => service.constraints);
  const own = constraints.filter((one) => !isPin(one));
  const eligible = [own, own.filter((one) => !namesNode(one))].flatMap((some) => eligibleHosts(some, view));
  const hosts = preferredHosts(eligible, planned, view);

  // A removed service's constraints are unknown, and most exclude the managers.
  const isDurableWorker = (host: VolumeHost): boolean => !host.isSpot && dockerNodeOf(host, view)?.role === 'worker';
  const worker = constraints.length === 0 ? hosts.find(isDurableWorker) : undefined;
  return besideSiblings(volume, own, view)[0] ?? hosts.find(({ name }) => name === former) ?? worker ?? hosts[0];
}

/** The node for a restore that nobody has to choose. Undefined if an interrupted move has left a copy, which may be newer. */
export const restoreTarget = (volume: string, view: VolumeView, former: string): VolumeHost | undefined =>
  moveTarget(volume, view) === undefined ? hostForRestore(volume, view, [], former) : undefined;

function restoreCommand(volume: string, view: VolumeView, planned: readonly string[] = []): Command | undefined {
  const target = hostForRestore(volume, view, planned);
  return (
    target &&
    cmd`belt backup restore --volume ${volume} --node ${target.name} ${hasData(target, volume) ? ['--overwrite'] : []}`
  );
}

/** Why a service with `constraints` would start away from the copies on `holders`. Null if it can run on one of them. */
export function whyNotOn(
  volume: string,
  holders: readonly VolumeHost[],
  constraints: readonly string[],
  view: VolumeView,
): DataProblem | null {
  const unmet = holders.map((host) => {
    const node = dockerNodeOf(host, view);
    return node && constraints.find((constraint) => !satisfiesConstraint(node, constraint));
  });
  if (holders.length === 0 || unmet.includes(undefined)) return null;
  const [sibling] = besideSiblings(volume, constraints, view);
  const target = sibling ?? eligibleHosts(constraints, view)[0];
  const where = compressNames(holders.map(({ name }) => name));
  const isMovable =
    target !== undefined && holders.length === 1 && !isBindPath(volume) && hasOneHome(volume, view.workload);
  const copy =
    target && isBindPath(volume) ? ` Copy the files to ${target.name}, then label it ${pinLabel(volume)}=true.` : '';
  const message = `The data of ${describeData(volume)} is on ${where}, which does not meet the constraint ${unmet[0]}.${copy}`;
  if (!isMovable) return { kind: 'misplaced', volume, message, next: cmd`belt swarm nodes` };

  // `belt volume move` would refuse this target.
  const isFirstOnSpot = target.isSpot && sibling === undefined && !holders.some(({ isSpot }) => isSpot);
  if (isFirstOnSpot && currentDisk(volume, view) === undefined) {
    const advice = `${spotProblem(target)} Add another node that meets the constraint, or change the constraint.`;
    return { kind: 'misplaced', volume, message: `${message} ${advice}`, next: cmd`belt swarm nodes` };
  }

  const isDown = holders.some((host) => dockerNodeOf(host, view)?.ready !== true);
  return {
    kind: 'misplaced',
    volume,
    message: isDown ? `${message} ${where} is down. If its machine is lost, run belt apply.` : message,
    next: isDown ? startCommand(holders) : cmd`belt volume move ${volume} ${target.name}`,
  };
}

/** Why a move between `ends` would pin a volume to a node that lacks its data. Null if the move has the data, or none exists. */
export function whyNotMoved(volume: string, ends: readonly VolumeHost[], view: VolumeView): string | null {
  const holders = view.hosts.filter((host) => hasData(host, volume) && !isOutdated(host, volume, view));
  if (holders.some((host) => ends.includes(host))) return null;
  const problem = whyNoHome(volume, view);
  if (problem !== null) return problem.message;
  const where = compressNames(holders.map(({ name }) => name));
  return holders.length === 0 ? null : `The data of volume ${volume} is on ${where}.`;
}

/** Why pinning data to `node` by hand would start its services empty. Null if the node has a copy, or none exists. */
export function whyNotPin(volume: string, node: string, view: VolumeView): DataProblem | null {
  const disk = currentDisk(volume, view);
  if (disk !== undefined && holderOf(disk, view)?.name !== node) {
    const message = `The disk of volume ${volume} is not attached to ${node}.`;
    return { kind: 'misplaced', volume, message, next: cmd`belt volume move ${volume} ${node}` };
  }

  const host = view.hosts.find(({ name }) => name === node);
  const home = homeOf(view.record.get(volume));
  if (host === undefined || hasData(host, volume) || (home?.state === 'current' && hostOf(home, view) === host))
    return null;
  const holders = view.hosts.filter((one) => hasData(one, volume)).map(({ name }) => name);
  if (holders.length === 0 && !home?.backup) return whyUnmanaged(volume, view);
  const move = isBindPath(volume) ? cmd`belt volume ls` : cmd`belt volume move ${volume} ${node}`;
  return {
    kind: 'misplaced',
    volume,
    message: `${node} has no data in ${describeData(volume)}. The data is ${holders.length > 0 ? `on ${compressNames(holders)}` : 'in a backup'}.`,
    next: whyNoHome(volume, view)?.next ?? move,
  };
}

/** What pinning data to `node` does to the copy that is current. Null if that copy is there, empty or gone. */
export function describeSwitch(volume: string, node: string, view: VolumeView): string | null {
  const entry = view.record.get(volume);
  const home = entry?.perNode === false ? currentHome(volume, view) : undefined;
  if (home === undefined || home.name === node || !hasData(home, volume)) return null;

  const describe = (name: string): string => {
    const { state = 'empty', backup } = entry?.copies.find((copy) => copy.node === name) ?? {};
    const saved = backup ? `last backup ${spanOf(Math.max(0, view.now - backup.at))} ago` : 'no backup recorded';
    return `${name} (${state}, ${saved})`;
  };
  const services = servicesUsing(volume, view.workload).map(({ name }) => name);
  const restart =
    services.length === 0 ? '' : ` ${listSome(services)} restarts without the writes that only ${home.name} has.`;
  return `The copy of ${describeData(volume)} on ${describe(node)} replaces the one on ${describe(home.name)}, which is set aside.${restart}`;
}

/** The error for a plan that would start services without their data. */
export function startRefusal(
  problems: readonly DataProblem[],
  advice = 'To continue anyway, pass --allow-data-loss.',
): BeltError {
  return new BeltError('refused', listSome([...new Set(problems.map(({ message }) => message))], 0, '\n'), {
    hint: {
      commands: problems.slice(0, 1).map(({ next }) => next),
      text: advice,
      verbatim: true,
    },
  });
}

/** Throws `refused` for the problems of data on disks. `--allow-data-loss` cannot give such a volume a second copy. */
export function refuseDiskProblems(problems: readonly DataProblem[], view: VolumeView): void {
  const [first] = problems.filter(({ volume }) => currentDisk(volume, view) !== undefined);
  if (first !== undefined)
    throw new BeltError('refused', first.message, { hint: { commands: [first.next], verbatim: true } });
}

/** Why destroying a host may lose data; null if it is known to hold none except the `expendable` items. */
export function whyNotDestroy(
  host: DataHost,
  workload: Workload | null,
  expendable: readonly string[] = [],
): string | null {
  const { name, data, superseded = [] } = host;
  if (data.source === 'none') return null;
  if (data.source === 'unknown')
    return `${name} may hold data: it has never reported its volumes and cannot be checked now (${data.cause})`;
  // A cloud disk outlives its machine.
  const local = protectedItems(host, workload).filter(
    (item) => item.disk === undefined && !expendable.includes(item.name),
  );
  const items = Map.groupBy(local, (item) =>
    superseded.includes(item.name) || isSetAside(item.name) ? 'outdated' : 'current',
  );
  const [current = [], outdated = []] = [items.get('current'), items.get('outdated')];
  const parts = [
    ...(current.length + data.omitted > 0
      ? [`the only copy of ${listSome(current.map(describeItem), data.omitted)}`]
      : []),
    ...(outdated.length > 0
      ? [`a superseded copy of ${listSome(outdated.map(describeItem))}, which may have writes that no backup has`]
      : []),
  ];
  const age = data.source === 'report' ? `, according to its last report (${new Date(data.at).toISOString()})` : '';
  return parts.length === 0 ? null : `${name} holds ${parts.join(', and ')}${age}`;
}

/** The backups that retention must keep: the last one of every copy, whether or not the copy still exists. */
export const protectedBackups = (entry: DataEntry | undefined): BackupRef[] => [
  ...(entry?.copies.flatMap(({ backup }) => backup ?? []) ?? []),
  ...(entry?.replaced?.flatMap(({ backup }) => backup ?? []) ?? []),
  ...(entry?.retained ?? []),
];

/** The state of the data on a host. Data that the record does not track has no rival, so it is current. */
function stateOn(
  { nodeId }: Pick<VolumeHost, 'nodeId'>,
  volume: string,
  { record }: Pick<VolumeView, 'record'>,
): CopyState {
  const copy = record.get(volume)?.copies.find((one) => one.nodeId === nodeId);
  return copy?.state ?? (isSetAside(volume) ? 'superseded' : 'current');
}

export const isOutdated = (host: VolumeHost, volume: string, view: VolumeView): boolean =>
  stateOn(host, volume, view) === 'superseded';

/** A node whose superseded copy a task still uses, because a change of the pin label was interrupted. */
export function outdatedInUse(volume: string, view: VolumeView): VolumeHost | undefined {
  return copiesIn(view.record.get(volume), 'superseded')
    .flatMap((copy) => hostOf(copy, view) ?? [])
    .find(
      (host) => host.data.source === 'live' && hostsRunning(servicesUsing(volume, view.workload), view).includes(host),
    );
}

export interface Repair {
  readonly action: 'unpin' | 'pin' | 'set aside';
  readonly volume: string;
  readonly node: string;
}

/** What makes the pin labels and the nodes' volumes agree with the record. Labels are removed before any is set. */
export function repairsFor(view: VolumeView): Repair[] {
  return [...view.record.values()].flatMap((entry) => {
    const { name: volume } = entry;
    const services = servicesUsing(volume, view.workload);
    // A move or restore that has stopped the services sets the labels itself.
    if (services.some(({ labels }) => stoppedIn(labels) !== null)) return [];
    const on = (action: Repair['action'], hosts: readonly VolumeHost[]): Repair[] =>
      hosts.map(({ name: node }) => ({ action, volume, node }));
    const [current = [], superseded = [], lost = []] = (['current', 'superseded', 'lost'] as const).map((state) =>
      copiesIn(entry, state).flatMap((copy) => hostOf(copy, view) ?? []),
    );
    const needsPin = !entry.perNode && services.some((service) => requiresPin(service, volume));
    const isUp = (host: VolumeHost): boolean => dockerNodeOf(host, view)?.ready === true;
    const isHolder = (host: VolumeHost): boolean => isUp(host) && hasData(host, volume);
    // While the current copy is unavailable or empty, an operator may still want to choose the outdated one.
    const outdated = !isBindPath(volume) && current.some(isHolder) ? superseded.filter(isHolder) : [];
    return [
      ...on(
        'unpin',
        [...superseded, ...lost].filter((host) => isPinned(host, volume)),
      ),
      ...on('pin', needsPin ? current.filter((host) => !isPinned(host, volume)) : []),
      ...on('set aside', outdated),
    ];
  });
}
