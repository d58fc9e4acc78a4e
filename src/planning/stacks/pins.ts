import { isDisposable } from '../volumes/model.ts';
import { pinConstraint, requiresPin } from '../volumes/pin-label.ts';
import { mapValues, type StackFile, type StackService, extensionOf } from './compose.ts';
import { isBindPath } from '../volumes/copies.ts';
import { TEMPLATE } from '../volumes/mount-templates.ts';
import { resolveSource } from '../volumes/copied-mounts.ts';
import { STACK_LABEL } from '../docker/objects.ts';
import { fileData } from './file-data.ts';
import { isNodeLocal, type NamedData } from '../volumes/service-data.ts';

/** A service that uses node-local data. */
export interface DataUse {
  readonly service: string;
  /** Its local named volumes, and the host paths of its writable bind mounts. */
  readonly names: readonly string[];
  /** The names of which the replicas expect one copy: no label or template gives each its own. */
  readonly common?: readonly string[];
  readonly constraints: readonly string[];
  readonly reservedBytes: number;
  /** Whether it runs on one node: it has at most one task, or its tasks share their data. */
  readonly isSingle: boolean;
  readonly isGlobal: boolean;
  readonly isJob: boolean;
}

export const optsOut = ({ labels, deploy }: StackService): boolean =>
  isDisposable(labels) || isDisposable(deploy.labels);

/** A constraint with which the file itself chooses the node. */
const PLACES = /^\s*node\.(id|hostname|labels\.\S+?)\s*==/;

/** The volumes that stand for the service's project directories. All their users must see the same files. */
const directoryVolumes = (service: StackService | undefined): string[] =>
  (extensionOf(service).directories ?? []).flatMap(({ source }) =>
    source === null || isBindPath(source) ? [] : source,
  );

/** The data that the first task of a service mounts as `source`. A template that is only known later stays. */
export function firstTaskSource(stack: string, name: string, { deploy }: StackService, source: string): string {
  const { mode = 'replicated', labels } = deploy;
  // The slots of a job start at 0.
  const slot = { replicated: '1', 'replicated-job': '0' }[mode] ?? '{{.Node.ID}}';
  return resolveSource(source, { name: `${stack}_${name}`, labels: { ...labels, [STACK_LABEL]: stack }, slot });
}

const isCommon = ({ source, isPerNode }: NamedData): boolean => !isPerNode && !/\{\{.*\.(Task|Node)\./.test(source);

/** Whether labels let the replicas share their data. An external volume may be network storage, and needs no pin then. */
function sharesAll({ volumes }: StackFile, data: readonly NamedData[]): boolean {
  const external = Object.values(volumes).flatMap((volume) => (volume['external'] === true ? volume.name : []));
  return (
    data.some(({ isShareable }) => isShareable) &&
    data.every((one) => (one.isShareable || one.isReadOnly) && isCommon(one) && !external.includes(one.source))
  );
}

/** With `stack`, a name with a template stands for the data of the service's first task. */
export function dataUses(file: StackFile, stack?: string): DataUse[] {
  return Object.entries(file.services).flatMap(([name, service]) => {
    const { mode = 'replicated', replicas = 1, placement, resources } = service.deploy;
    const data = fileData(file, service)
      .filter(isNodeLocal)
      .filter(({ hasPlugin }) => !hasPlugin)
      // The order of the pins is part of a service's definition.
      .toSorted((a, b) => Number(a.kind === 'bind') - Number(b.kind === 'bind'));
    const sources = data.map(({ source }) => source);
    const nameOf = (source: string): string =>
      stack === undefined ? source : firstTaskSource(stack, name, service, source);
    const names = [...new Set(sources)].map(nameOf);
    if (names.length === 0) return [];
    const isGlobal = mode.startsWith('global');
    return {
      service: name,
      names,
      common: data.filter(isCommon).map(({ source }) => nameOf(source)),
      constraints: placement?.constraints ?? [],
      reservedBytes: Number(resources?.reservations?.memory) || 0,
      isSingle: !isGlobal && (replicas <= 1 || directoryVolumes(service).length > 0 || sharesAll(file, data)),
      isGlobal,
      isJob: mode.endsWith('-job'),
    };
  });
}

/** The data of which each node has its own copy, because a service with several tasks mounts it without a pin. */
export function perNodeData(uses: readonly DataUse[]): string[] {
  const names = uses.flatMap((use) =>
    use.isSingle ? [] : use.names.filter((name) => use.isGlobal || !requiresPin(use, name)),
  );
  return [...new Set(names)].filter((name) => !name.includes(TEMPLATE));
}

/** Adds placement constraints to single-replica services. They name a label, so no release changes the node. */
export function withPins(
  file: StackFile,
  isPinned: (use: DataUse, name: string) => boolean,
  stack?: string,
): StackFile {
  const uses = dataUses(file, stack);
  const services = mapValues(file.services, (service, name) => {
    const use = uses.find((one) => one.service === name && one.isSingle);
    // A disposable service has no data of its own, but must see the directories that it shares.
    const follows = optsOut(service) && !service.deploy.mode?.startsWith('global');
    const shared = directoryVolumes(service).filter(
      (one) => follows && uses.some(({ names, isSingle }) => isSingle && names.includes(one)),
    );
    const pins = (use?.names.filter((one) => isPinned(use, one)) ?? shared).map(pinConstraint);
    const { placement } = service.deploy;
    const constraints = [...new Set([...(placement?.constraints ?? []), ...pins])];
    return pins.length === 0
      ? service
      : { ...service, deploy: { ...service.deploy, placement: { ...placement, constraints } } };
  });
  return { ...file, services };
}

/** Adds the pins that do not depend on the cluster. They are part of a service's definition. homes.ts adds the others. */
export function pinServices(file: StackFile): StackFile {
  const isFixed = ({ service, constraints }: DataUse, name: string): boolean =>
    directoryVolumes(file.services[service]).includes(name) ||
    (!isBindPath(name) && !name.includes(TEMPLATE) && !constraints.some((one) => PLACES.test(one)));
  return withPins(file, isFixed);
}
