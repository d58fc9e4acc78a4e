/**
 * Keeps a stack's data through a release. The volumes and pins that are added here depend on the cluster, so they are
 * not part of a service's definition: they never restart an unchanged service, and a rollback gets them too.
 */
import { BeltError, isBeltError } from '../../errors.ts';
import {
  anonymousTargets,
  keptTargets,
  mountsOf,
  withKeptMounts,
  withKeptVolumes,
} from '../../planning/stacks/anonymous.ts';
import { extensionOf, type StackFile, unescaped } from '../../planning/stacks/compose.ts';
import type { ServiceChange } from '../../planning/stacks/diff.ts';
import { planHomes, unusedWarnings } from '../../planning/stacks/homes.ts';
import { type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { refuseImageVolumesFrom } from '../../planning/stacks/volumes-from.ts';
import { type DataUse, dataUses, optsOut, perNodeData, withPins } from '../../planning/stacks/pins.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import { itemOn, type VolumeView } from '../../planning/volumes/locate.ts';
import { isDisposable } from '../../planning/volumes/model.ts';
import { pinConstraint, pinLabel, requiresPin } from '../../planning/volumes/pin-label.ts';
import { cleanPath } from '../../planning/volumes/storage-kinds.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { syncData } from '../volumes/sync-data.ts';
import { type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import {
  type Carry,
  carryData,
  findAnonymous,
  refuseCarriesOfToken,
  imageVolumesOn,
} from '../volumes/anonymous-data.ts';
import { observeStack } from '../../swarm/stacks/read-stack.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { awaitPins } from '../../swarm/volumes/volume-services.ts';
import { validPolicy } from '../../planning/autoscaling/labels.ts';
import { dataRefusal } from '../../planning/stacks/autoscaled.ts';
import {
  mountChanges,
  mountProblems,
  hiddenDataProblems,
  movedMounts,
  type NewVolume,
  newVolumes,
} from '../../planning/stacks/data-changes.ts';
import { compressNames } from '../../range/compress.ts';
import { copiesIn, describeData } from '../../planning/volumes/copies.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { protectedItems } from '../../planning/volumes/at-risk.ts';
import { withDiskMounts, failoverWarnings, checkDisks } from '../../planning/stacks/disks.ts';
import { currentDisks } from '../../planning/disks/record.ts';
import { diskRefusal } from '../../planning/disks/messages.ts';
import { findDriver } from '../../../drivers/registry.ts';
import { holderOf } from '../../planning/volumes/locate-disks.ts';
import type { TakeoverPlan } from '../../planning/servers/takeover.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { switchData } from '../volumes/switch-data.ts';
import { editDataRecord } from '../../swarm/volumes/data-record.ts';
import { isAgentUnknown, mayAnswer } from '../../planning/nodes/liveness.ts';
import { formatCommand } from '../../hint.ts';
import { isNodeLocal, serviceData } from '../../planning/volumes/service-data.ts';
import { newHostPaths, type NewDirectory } from '../../planning/stacks/node-paths.ts';
import { planDirectories, requireHostPaths } from './node-paths.ts';
import { replacementProblems } from '../../planning/volumes/replacements.ts';

export interface DataRequest {
  readonly stack: string;
  readonly file: StackFile;
  readonly changes: readonly ServiceChange[];
  readonly before: StackObservation;
  /** The `VOLUME` paths of the images on this computer, by service. */
  readonly imageVolumes: ReadonlyMap<string, readonly string[]>;
  readonly dryRun: boolean;
  readonly isRollback?: boolean | undefined;
  /** The Compose project whose data the stack continues to use. */
  readonly takeover?: TakeoverPlan | null;
}

export interface ReleaseData {
  /** The file with the added volumes and pins, which is what Docker gets. */
  readonly file: StackFile;
  /** The volumes and paths that get a node. */
  readonly pins: readonly { readonly volume: string; readonly node: string }[];
  readonly carries: readonly Carry[];
  /** The services with anonymous volumes that belt cannot keep. The plan has warned of them. */
  readonly unkept: readonly string[];
  /** The volumes and paths whose services are pinned. */
  readonly pinned: ReadonlySet<string>;
  /** The unchanged services that get a pin. Swarm restarts no task for that. */
  readonly repinned: readonly string[];
  /** The size of each volume that belongs on a cloud disk, and those whose disk is on no node. */
  readonly disks: ReadonlyMap<string, number>;
  readonly unattached: readonly string[];
  /** What the plan is based on. Null if the release changes nothing about data. */
  readonly view: VolumeView | null;
  /** The volumes and paths that the file gives each node a copy of, and that are not recorded like that yet. */
  readonly perNode: readonly string[];
  /** The project directories that must exist on a node before their services start. */
  readonly directories: readonly NewDirectory[];
}

const constraintsOf = (spec: LiveSpec | undefined): string[] => spec?.TaskTemplate.Placement?.Constraints ?? [];

/** Throws as {@link planHomes} does. Unless it is a dry run, the data record is updated first. */
export async function planReleaseData(ws: Workspace, swarm: Swarm, request: DataRequest): Promise<ReleaseData> {
  const { stack, changes, before, dryRun } = request;
  const specs = new Map(before.services.map(({ Spec }) => [shortName(Spec), Spec]));
  const changing = new Set(changes.filter(({ restarts }) => restarts).map(({ service }) => service));
  const needsNodes = changing.size > 0 || [...specs.values()].some((spec) => mountsOf(spec).length > 0);
  const nodes = needsNodes ? (await swarm.cluster('cluster.nodes', {})).nodes : [];
  const { file, carries, unkept } = await keepAnonymous(ws, swarm, request, changing, nodes);
  const disks = await readDiskSizes(ws, swarm, { ...request, file });
  const uses = dataUses(file, stack);
  const names = [...new Set(uses.flatMap((use) => use.names))];
  const hasPin = ({ service }: DataUse, name: string): boolean =>
    requiresPin({ constraints: constraintsOf(specs.get(service)) }, name);
  const labelled = (name: string): NodeRow[] => nodes.filter(({ labels }) => pinLabel(name) in labels);
  const isInPlace = (use: DataUse, name: string): boolean =>
    hasPin(use, name) &&
    use.names.every((other) => labelled(other)[0] === labelled(name)[0]) &&
    labelled(name)
      .map(({ status }) => status)
      .join() === 'ready';
  const isSettled = (use: DataUse): boolean =>
    !changing.has(use.service) && (!use.isSingle || use.names.every((name) => isInPlace(use, name)));
  const dropped = [...specs]
    .flatMap(([service, spec]) =>
      changing.has(service) ? serviceData(spec).flatMap(({ source }) => source ?? []) : [],
    )
    .filter((name) => !names.includes(name) && !isMounted(file, name));
  const moved = movedMounts(file, [...specs.values()]);

  const mounts = mountChanges(file, [...specs.values()]);
  const added = mounts.added.map(({ name }) => name);
  const remounted = [...added, ...mounts.switched.map(({ former }) => former)];
  const paths = newHostPaths(file, [...specs.values()]);
  const isSame = dropped.length + remounted.length + disks.size + paths.length + moved.length === 0;
  if (uses.every(isSettled) && isSame) {
    const unchanged = { pins: [], pinned: new Set<string>(), repinned: [], unattached: [], view: null, perNode: [] };
    return { ...unchanged, file: withPins(file, hasPin, stack), carries, unkept, disks, directories: [] };
  }

  const relevant = [...names, ...dropped, ...remounted, ...paths.map(({ path }) => path)];
  const homes = relevant.every((name) => labelled(name).length > 0)
    ? new Set(relevant.flatMap(labelled).map(({ name }) => name))
    : null;
  const options = {
    names: [...new Set([...names, ...paths.map(({ path }) => path)])],
    knowsMachines: ws.choice.grant === undefined,
    scan: (row: NodeRow): boolean => mayAnswer(row) && (homes?.has(row.name) ?? true),
  };
  const view = await withVolumeAccess(
    ws,
    (access) => (dryRun ? readVolumeView(access, options) : syncData(ws, access, options)),
    swarm,
  );
  if (ws.choice.grant !== undefined)
    (await import('./token-volumes.ts')).refuseForeignVolumes(ws.choice.grant, view, { added, disks });

  const starting = new Set([...changing].filter((service) => file.services[service]?.deploy.replicas !== 0));
  const carried = new Map(carries.map(({ volume, node }) => [volume, node]));
  for (const name of request.takeover?.data ?? []) carried.set(name, request.takeover?.takeover.node ?? '');
  const allowDataLoss = ws.choice.allowDataLoss === true;
  // A rollback returns to the paths at which the data has worked.
  const hidden = request.isRollback ? [] : hiddenDataProblems(moved, view);
  for (const { message } of moved)
    if (!hidden.some((one) => one.message === message)) ws.tell('stack_warning', message);
  const problems = [...mountProblems(stack, file, mounts, view), ...hidden];
  const offersDisks = (node: string): boolean =>
    findDriver(swarm.driverOf(node) ?? '', ws.ports.env)?.disks !== undefined;
  const isToken = ws.choice.grant !== undefined;
  const wanted = { stack, uses, starting, carried, allowDataLoss, isToken, problems, disks, offersDisks };
  const { pinned, labels, warnings } = planHomes(wanted, view);
  const placed = withPins(file, (use, name) => pinned.has(name) || hasPin(use, name), stack);
  await requireHostPaths(ws, swarm, paths, { file: placed, pins: labels, view });
  const directories = planDirectories(ws, { file: placed, pins: labels, view }, [...specs.values()]);

  const fresh = names.filter((name) => added.includes(name) && !carried.has(name));
  for (const volume of newVolumes(stack, file, fresh, view)) reportNewVolume(ws, volume);
  for (const warning of [...warnings, ...unusedWarnings(stack, dropped, view), ...externalWarnings(file, names, view)])
    ws.tell('stack_warning', warning);
  for (const { volume, message, next } of replacementProblems(view))
    if (names.includes(volume) && !allowDataLoss) ws.tell('stack_warning', `${message} Next: ${formatCommand(next)}`);
  // An update would run a job again.
  const lacksPin = (use: DataUse): boolean =>
    use.isSingle && !use.isJob && use.names.some((name) => pinned.has(name) && !hasPin(use, name));
  return {
    file: placed,
    directories,
    pins: [...labels].map(([volume, node]) => ({ volume, node })),
    carries,
    unkept,
    pinned,
    repinned: uses.filter(lacksPin).map(({ service }) => service),
    disks,
    unattached: currentDisks(view).flatMap((disk) => (holderOf(disk, view) === undefined ? disk.volume : [])),
    view,
    perNode: perNodeData(uses).filter((name) => view.record.get(name)?.perNode !== true),
  };
}

/** Throws `refused` if the file's services cannot use their disks. */
async function readDiskSizes(
  ws: Workspace,
  swarm: Swarm,
  { file, isRollback = false }: DataRequest,
): Promise<ReleaseData['disks']> {
  const disks = Object.keys(file.volumes).length === 0 ? [] : await readDisks(swarm);
  const { sizes, refusals, warnings } = checkDisks(file, { disks }, { isRollback });
  if (refusals.length > 0) throw diskRefusal(refusals);

  for (const warning of [...warnings, ...failoverWarnings(file, sizes)]) ws.tell('stack_warning', warning);
  return sizes;
}

function reportNewVolume(ws: Workspace, { name, key, unused }: NewVolume): void {
  const message = `Volume ${name} is new, and starts empty`;
  const remedy = key === name ? 'mount a volume with the name' : `set volumes.${key}.name to`;
  if (unused.length === 0) ws.tell('new_volume', message);
  else
    ws.tell(
      'stack_warning',
      `${message}. ${listSome([...unused])} has unused data. To use that, ${remedy} ${unused[0]}.`,
    );
}

/** Names the data of a stack's services, which stays when the stack is removed. */
export async function reportKeptData(ws: Workspace, swarm: Swarm, specs: readonly LiveSpec[]): Promise<void> {
  if (!specs.some((spec) => serviceData(spec).some(isNodeLocal))) return;

  const { hosts, workload, record } = await readVolumeView({ swarm, signal: ws.signal }, { scan: mayAnswer });
  const services = new Set(specs.map(({ Name }) => Name));
  const kept = hosts.flatMap((host) =>
    protectedItems(host, workload).flatMap(({ kind, name, users }) =>
      kind !== 'anonymous' && users.some((user) => services.has(user.name)) ? { name, node: host.name } : [],
    ),
  );
  for (const [name, copies] of Map.groupBy(kept, (copy) => copy.name)) {
    // A node that is down may still report a copy that a restore has replaced.
    const current = copiesIn(record.get(name), 'current');
    const nodes = (current.length > 0 ? current : copies).map(({ node }) => node);
    ws.tell(
      'data_kept',
      `The ${describeData(name)} stays on ${compressNames(nodes)}. Another stack only gets that data if it mounts this name.`,
    );
  }
}

/** How long Docker may take to show a new node label, ms. */
const LABEL_MS = 60_000;

/** Records each volume's node, and waits for its label. Swarm would stop a running task whose node lacks the label. */
export async function pinVolumes(
  ws: Workspace,
  swarm: Swarm,
  { pins, view, perNode }: Pick<ReleaseData, 'pins' | 'view' | 'perNode'>,
): Promise<void> {
  // The data record learns of a token's pins from the labels, and of its per-node data from the services.
  const isToken = ws.choice.grant !== undefined;
  if (!isToken && perNode.length > 0)
    await editDataRecord(swarm, (record) => {
      for (const name of perNode)
        record.set(name, { name, copies: [], retained: [], ...record.get(name), perNode: true });
    });

  for (const [node, own] of Map.groupBy(pins, (pin) => pin.node)) {
    const volumes = own.map(({ volume }) => volume);
    const choose = async (access: VolumeAccess): Promise<void> =>
      (await switchData(ws, access, { volumes, node, origin: 'chosen', before: view })).published;
    await (isToken ? swarm.cluster('volumes.pin', { node, volumes }) : withVolumeAccess(ws, choose, swarm));
    await awaitPins(swarm, volumes, node, { timeoutMs: LABEL_MS, signal: ws.signal });
  }
}

const isMounted = ({ services, volumes }: StackFile, name: string): boolean =>
  Object.values(services).some((service) =>
    service.volumes.some(({ source = '' }) => (volumes[source]?.name ?? cleanPath(unescaped(source))) === name),
  );

function externalWarnings({ volumes }: StackFile, used: readonly string[], { hosts }: VolumeView): string[] {
  return Object.entries(volumes)
    .flatMap(([key, { name = key, external }]) => (external === true && used.includes(name) ? name : []))
    .filter((name) => !hosts.some((host) => itemOn(host, name) !== undefined))
    .map((name) => `External volume ${name} does not exist on any node, so Swarm creates it empty. Check its name.`);
}

/** Replaces the anonymous volumes of the `changing` services with named ones, and finds the data to carry over. */
async function keepAnonymous(
  ws: Workspace,
  swarm: Swarm,
  { stack, file, before, imageVolumes, dryRun, takeover }: DataRequest,
  changing: ReadonlySet<string>,
  nodes: readonly NodeRow[],
): Promise<Pick<ReleaseData, 'file' | 'carries' | 'unkept'>> {
  const targets = new Map<string, readonly string[]>();
  const carries: Carry[] = [];
  const warned: string[] = [];
  const warn = (message: string): void => ws.tell('stack_warning', message);
  const pullers = nodes
    .filter((row) => mayAnswer(row) && row.availability === 'active' && row.dockerId !== null)
    .toSorted((a, b) => Number(a.role === 'manager') - Number(b.role === 'manager'))
    .toSorted((a, b) => Number(isAgentUnknown(a)) - Number(isAgentUnknown(b)))
    .map(({ name }) => name);
  const services = [...new Set([...Object.keys(file.services), ...changing])].map((name) => {
    const [service, live] = [file.services[name], before.services.find(({ Spec }) => shortName(Spec) === name)];
    const isSkipped = service
      ? optsOut(service) || service.deploy.mode?.endsWith('-job')
      : live && !keepsData(live.Spec);
    const isChecked = changing.has(name) && !isSkipped;
    const sample = (live?.Spec.Mode.Replicated?.Replicas ?? 1) > 1;
    // All containers are inspected at once. The loop reports the failures in order.
    const inspection = live && isChecked ? findAnonymous(swarm, live, { tasks: before.tasks, nodes, sample }) : null;
    inspection?.catch(() => undefined);
    return { name, service, live, isChecked, sample, inspection };
  });

  for (const { name, service, live, isChecked, sample, inspection } of services) {
    const kept = keptTargets(live?.Spec);
    if (!changing.has(name)) targets.set(name, kept);
    if (!isChecked) continue;
    const found = await (
      inspection ?? Promise.resolve(takeover?.takeover.carries.filter((carry) => carry.service === name) ?? [])
    ).catch((error: unknown) => {
      if (ws.choice.allowDataLoss && isBeltError(error, 'refused')) return [];
      throw error;
    });
    const isAutoscaled = validPolicy(service?.deploy.labels ?? {}) !== null;
    const isScaled = (service?.deploy.replicas ?? 1) > 1;
    const image = extensionOf(service).resolved?.reference ?? service?.image;
    const isNewImage = image !== undefined && image !== live?.Spec.TaskTemplate.ContainerSpec.Image;
    const declared =
      imageVolumes.get(name) ?? (isNewImage ? await imageVolumesOn(ws, swarm, pullers, image, !dryRun) : []);
    const wanted = service
      ? anonymousTargets(file, service, [...kept, ...declared, ...found.map(({ target }) => target)])
      : [];
    if (isAutoscaled && wanted.length > 0) throw new BeltError('config', dataRefusal(name, wanted));
    const unkept = sample ? found.map(({ target }) => target) : [];
    if (!sample) carries.push(...found);
    if (isScaled) unkept.push(...wanted);
    else targets.set(name, wanted);
    if (unkept.length > 0) {
      const message = `Service ${name} has several replicas, so Swarm deletes the anonymous volume at ${[...new Set(unkept)].join(', ')} with each task. Mount a named volume, or label the service belt.data=disposable.`;
      if (ws.choice.allowDataLoss !== true)
        throw new BeltError('refused', message, { hint: 'To continue anyway, pass --allow-data-loss.' });
      warned.push(name);
      warn(message);
    }
    for (const { target, volume, node } of sample ? [] : found)
      if (!targets.get(name)?.includes(target))
        warn(`The data of service ${name} at ${target} is no longer used. It is kept in volume ${volume} on ${node}.`);
  }
  refuseCarriesOfToken(ws, carries);
  refuseImageVolumesFrom(file, targets);
  return { file: withKeptVolumes(file, stack, targets), carries, unkept: warned };
}

/** Gives names to the anonymous volumes of a stack that is about to be removed, so that their data outlives its tasks. */
export async function rescueAnonymous(ws: Workspace, swarm: Swarm, stack: string): Promise<void> {
  const before = await observeStack(swarm, stack, new Set());
  const file = { version: '', services: {}, networks: {}, volumes: {}, configs: {}, secrets: {} };
  const request = { stack, file, before, changes: [], imageVolumes: new Map(), dryRun: false };
  const names = new Set(before.services.map(({ Spec }) => shortName(Spec)));
  const { carries } = await keepAnonymous(ws, swarm, request, names, (await swarm.cluster('cluster.nodes', {})).nodes);
  await withVolumeAccess(ws, (access) => carryData(ws, access, carries), swarm);
}

/** Whether the anonymous volumes of a deployed service are worth keeping. */
export function keepsData(spec: LiveSpec): boolean {
  const labels = spec.TaskTemplate.ContainerSpec['Labels'] as Record<string, string> | undefined;
  return !isJob(spec) && !isDisposable(spec.Labels) && !isDisposable(labels);
}

/** A service's earlier specification, with the volumes and pins that keep it with its data if the release is undone. */
export function withData(
  earlier: LiveSpec,
  { carries, pinned, disks }: Pick<ReleaseData, 'carries' | 'pinned' | 'disks'>,
): LiveSpec {
  const own = carries.filter(({ service }) => service === shortName(earlier));
  const spec = withKeptMounts(
    withDiskMounts(earlier, disks),
    own.map(({ target }) => target),
  );
  const pins = serviceData(spec, { withDisposable: true })
    .flatMap(({ source }) => source ?? [])
    .filter((name) => pinned.has(name));
  if (pins.length === 0 || (spec.Mode.Replicated?.Replicas ?? 2) > 1) return spec;
  const Constraints = [...new Set([...constraintsOf(spec), ...pins.map(pinConstraint)])];
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, Placement: { ...spec.TaskTemplate.Placement, Constraints } },
  };
}
