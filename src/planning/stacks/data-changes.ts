/** Compares the mounts of a release with those of the whole cluster: second writers, switches, moves and new volumes. */
import { cmd } from '../../errors.ts';
import { hasData, itemOn, servicesUsing, type VolumeView } from '../volumes/locate.ts';
import { type DataProblem, whyNoHome } from '../volumes/rules.ts';
import type { Service } from '../tasks/workload.ts';
import { type LiveSpec, shortName } from './live.ts';
import { STACK_LABEL } from '../docker/objects.ts';
import { extensionOf, unescaped, type StackFile } from './compose.ts';
import { cleanPath } from '../volumes/storage-kinds.ts';
import { compressNames } from '../../range/compress.ts';
import { dependsOnService } from '../volumes/copied-mounts.ts';
import { describeData, isBindPath } from '../volumes/copies.ts';
import { isDirectoryVolume } from './project-directories.ts';
import { isPin } from '../volumes/pin-label.ts';
import { listSome } from '../volumes/messages.ts';
import { mountsOf } from './anonymous.ts';
import { protectedItems } from '../volumes/at-risk.ts';
import { satisfiesConstraint } from '../tasks/place.ts';
import { currentDisk } from '../disks/record.ts';
import { fileData } from './file-data.ts';
import { formatCommand } from '../../hint.ts';
import { hasName, serviceData, type DataMount } from '../volumes/service-data.ts';

/** A named volume or host path that a service can write to. */
export interface WritableMount {
  readonly service: string;
  readonly name: string;
  readonly target: string;
}

export interface MountChanges {
  /** The mounts of data that no deployed service of the stack writes to. */
  readonly added: readonly WritableMount[];
  /** The mounts that replace other data at the same path. */
  readonly switched: readonly (WritableMount & { readonly former: string })[];
}

function namedMounts(service: string, data: readonly DataMount[]): WritableMount[] {
  return data
    .filter(hasName)
    .flatMap(({ source: name, target, isReadOnly }) => (isReadOnly ? [] : { service, name, target }));
}

function wantedMounts(file: StackFile, { withReadOnly = false } = {}): WritableMount[] {
  return Object.entries(file.services).flatMap(([name, service]) => {
    // A host path is only data while it is writable.
    const volumes = service.volumes.map((mount) => (withReadOnly ? { ...mount, read_only: false } : mount));
    return namedMounts(name, fileData(file, { ...service, volumes }, { withDisposable: true }));
  });
}

const deployedMounts = (specs: readonly LiveSpec[]): WritableMount[] =>
  specs.flatMap((spec) => namedMounts(shortName(spec), serviceData(spec, { withDisposable: true })));

export function mountChanges(file: StackFile, specs: readonly LiveSpec[]): MountChanges {
  const wanted = wantedMounts(file);
  const deployed = deployedMounts(specs);
  const existing = new Set(specs.map(shortName));

  const switched = wanted.flatMap((mount) => {
    // A new service takes the place of a removed one that had a mount at the same path.
    const isPredecessor = ({ service, name }: WritableMount): boolean => {
      if (existing.has(mount.service)) return service === mount.service;
      const staysInUse = wanted.some((one) => one.name === name && one !== mount);
      return !Object.hasOwn(file.services, service) && !staysInUse;
    };
    const before = deployed.filter((one) => one.target === mount.target && isPredecessor(one));
    const isSame = ({ service, name }: WritableMount): boolean =>
      name === mount.name && (service === mount.service || !dependsOnService(name));
    return before.some(isSame) ? [] : before.map(({ name }) => ({ ...mount, former: name }));
  });
  return { added: wanted.filter(({ name }) => !deployed.some((one) => one.name === name)), switched };
}

export interface MovedMount {
  readonly volume: string;
  readonly message: string;
  /** The service keeps protected data, but would see other files at its path, as after a typo in the target. */
  readonly hidesData: boolean;
}

/** Each path at which a service loses data that the stack still mounts. */
export function movedMounts(file: StackFile, specs: readonly LiveSpec[]): MovedMount[] {
  const wanted = wantedMounts(file, { withReadOnly: true });
  // A pre_start step gets the mounts of its service only later.
  const staying = specs.filter((spec) => {
    const service = shortName(spec);
    return Object.hasOwn(file.services, service) && extensionOf(file.services[service]).owner === undefined;
  });

  return staying.flatMap((spec) =>
    mountsOf(spec).flatMap(({ Source, Target, ReadOnly, VolumeOptions }) => {
      const service = shortName(spec);
      const name = cleanPath(Source);
      const target = cleanPath(Target);
      if (ReadOnly || !wanted.some((one) => one.name === name)) return [];

      const own = wanted.filter((one) => one.service === service);
      const isProtected = serviceData(spec).some(({ source }) => source === name);
      const successor = own.find((one) => one.target === target);
      if (successor === undefined) {
        const moved = own.find((one) => one.name === name);
        const elsewhere = moved === undefined ? '' : `, but at ${moved.target}`;
        const message = `Service ${service} no longer mounts ${describeData(name)} at ${target}${elsewhere}. If it still uses ${target}, it starts without its data, and what it writes there is lost.`;
        return { volume: name, message, hidesData: isProtected && moved !== undefined };
      }

      const before = normalSubpath(String(VolumeOptions?.['Subpath'] ?? ''));
      const after = subpathOf(file, successor);
      if (successor.name !== name || before === after) return [];
      const message = `Service ${service} mounts the subpath ${after} of ${describeData(name)} at ${target} instead of ${before}, so it starts with other data.`;
      return { volume: name, message, hidesData: isProtected };
    }),
  );
}

/** The moves that hide existing files from their service. */
export const hiddenDataProblems = (moved: readonly MovedMount[], { hosts }: VolumeView): DataProblem[] =>
  moved
    .filter(({ volume, hidesData }) => hidesData && hosts.some((host) => hasData(host, volume)))
    .map(({ volume, message }) => ({ kind: 'misplaced', volume, message, next: cmd`belt volume ls` }));

/** `./pg/` becomes `/pg`. */
function normalSubpath(subpath: string): string {
  const names = subpath.split('/').filter((name) => name !== '' && name !== '.');
  return `/${names.join('/')}`;
}

function subpathOf({ services }: StackFile, { service, target }: WritableMount): string {
  const subpaths = Object.entries(extensionOf(services[service]).extras?.['volumes.volume.subpath'] ?? {});
  const [, subpath = ''] = subpaths.find(([path]) => cleanPath(path) === target) ?? [];
  return normalSubpath(unescaped(subpath));
}

const nodesWith = (name: string, { hosts, workload }: VolumeView): string[] =>
  hosts.flatMap((host) =>
    itemOn(host, name) !== undefined && protectedItems(host, workload).some((item) => item.name === name)
      ? host.name
      : [],
  );

function secondWriter(
  stack: string,
  file: StackFile,
  { service, name }: WritableMount,
  view: VolumeView,
): DataProblem[] {
  if (name.includes('{{') || view.hosts.some((host) => itemOn(host, name)?.ignored === 'network')) return [];

  const own = (file.services[service]?.deploy.placement?.constraints ?? []).filter((one) => !isPin(one));
  const canMeet = ({ constraints }: Service): boolean =>
    view.workload.nodes.some((node) => [...own, ...constraints].every((one) => satisfiesConstraint(node, one)));
  const writers = servicesUsing(name, view.workload).filter(
    (one) =>
      one.labels[STACK_LABEL] !== stack &&
      !one.disposable &&
      one.mounts.some(({ source, isReadOnly }) => source === name && !isReadOnly) &&
      canMeet(one),
  );
  if (writers.length === 0) return [];

  const others = listSome(writers.map((one) => one.name));
  const message = `Service ${service} would write to ${describeData(name)}, which ${others} also writes to. Two databases on the same files damage them. To rename a stack, remove the old one first. Otherwise mount the data read-only.`;
  return [{ kind: 'misplaced', volume: name, message, next: cmd`belt volume ls` }];
}

function howToKeep(stack: string, former: string, name: string): string {
  if (isDirectoryVolume(stack, former))
    return `To keep using the data, mount the project directory by its former path, or mount a volume with "name: ${former}".`;
  if (!isBindPath(former)) return `To keep using the data, mount ${former} under that name.`;

  const copy = cmd`belt backup restore --volume ${former} --as ${name}`;
  return `Keep mounting ${former}. Or stop the writes, take a backup, copy the files with "${formatCommand(copy)}", and pass --allow-data-loss.`;
}

function switchAway(
  stack: string,
  { service, name, target, former }: MountChanges['switched'][number],
  view: VolumeView,
): DataProblem[] {
  if (former === name) {
    const message = `Service ${service} would start ${target} empty, because the name of ${describeData(name)} depends on the service that it replaces. To keep the data, spell that name out.`;
    return [{ kind: 'misplaced', volume: former, message, next: cmd`belt volume ls` }];
  }

  const nodes = nodesWith(former, view);
  if (nodes.length === 0 && currentDisk(former, view) === undefined) {
    // The data may be in a backup, on a machine that has left the swarm, or newer than an unreachable node's report.
    const problem = whyNoHome(former, view);
    return problem === null ? [] : [problem];
  }

  const content = view.hosts.some((host) => hasData(host, name)) ? 'has other data, which may be older' : 'is empty';
  const keep = howToKeep(stack, former, name);
  const message = `Service ${service} would switch ${target} from ${describeData(former)}, which has data on ${compressNames(nodes) || 'a disk'}, to ${describeData(name)}, which ${content}. ${keep}`;
  return [{ kind: 'misplaced', volume: former, message, next: cmd`belt volume ls` }];
}

/** A stack that came from Compose had the directory on its server, and may have no record of that any more. */
function strandedDirectory(
  stack: string,
  file: StackFile,
  { service, name }: WritableMount,
  view: VolumeView,
): DataProblem[] {
  const directory = extensionOf(file.services[service]).directories?.find(({ source }) => source === name);
  if (directory === undefined || isBindPath(name) || view.hosts.some((host) => hasData(host, name))) return [];

  const isUnused = (path: string): boolean =>
    !wantedMounts(file).some((one) => one.name === path) &&
    servicesUsing(path, view.workload).every(({ labels }) => labels[STACK_LABEL] === stack);
  const suffix = directory.path.replace(/^(\.\.?\/)+/, '/');
  return [...view.record.keys()]
    .filter((path) => isBindPath(path) && path.endsWith(suffix) && isUnused(path))
    .map((path) => ({
      kind: 'misplaced',
      volume: path,
      message: `Directory ${directory.path} would start empty, although the cluster has unused data in ${path}. To use that data, mount ${path}.`,
      next: cmd`belt volume ls`,
    }));
}

/** The changes that require `--allow-data-loss`. */
export function mountProblems(
  stack: string,
  file: StackFile,
  { added, switched }: MountChanges,
  view: VolumeView,
): DataProblem[] {
  return [
    ...added.flatMap((one) => secondWriter(stack, file, one, view)),
    ...added.flatMap((one) => strandedDirectory(stack, file, one, view)),
    ...switched.flatMap((one) => switchAway(stack, one, view)),
  ];
}

export interface NewVolume {
  readonly name: string;
  /** Its key in the Compose file. */
  readonly key: string;
  /** Unused data that another stack had under the same key, as after a rename. */
  readonly unused: readonly string[];
}

/** The volumes among `names` that the release starts to use, and that have no data anywhere. */
export function newVolumes(
  stack: string,
  { volumes }: StackFile,
  names: readonly string[],
  view: VolumeView,
): NewVolume[] {
  return Object.entries(volumes).flatMap(([key, { name = key }]) => {
    if (currentDisk(name, view) !== undefined) return [];
    if (!names.includes(name) || name.includes('{{') || view.hosts.some((host) => hasData(host, name))) return [];

    // belt's name for an anonymous volume is also its key, and starts with the stack's name.
    const suffix = key === name && key.startsWith(`${stack}_`) ? key.slice(stack.length) : `_${key}`;
    const unused = view.hosts
      .flatMap((host) => protectedItems(host, view.workload))
      .filter((item) => (item.stack === undefined ? item.name.endsWith(suffix) : item.name === item.stack + suffix))
      .filter(({ users }) => users.every(({ kind }) => kind !== 'container'))
      .flatMap((item) => (servicesUsing(item.name, view.workload).length === 0 ? item.name : []));
    return { name, key, unused: [...new Set(unused)] };
  });
}
