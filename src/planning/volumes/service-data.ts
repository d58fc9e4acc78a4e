/** Lists the data of a service. A feature filters this list by its fields, instead of judging mounts itself. Pure. */
import { NO_DEVICE } from '../disks/keys.ts';
import type { ApiMount, ApiSpec } from '../docker/objects.ts';
import { isDisposable, isPerNode, isShareable, skipsBackup } from './model.ts';
import { boundPath, cleanPath, isSystemPath, volumeAt, volumeKind } from './storage-kinds.ts';

export interface DataMount {
  /** `image` is an image's `VOLUME` on which the service mounts nothing. `disk` is a volume on a cloud disk. */
  readonly kind: 'volume' | 'anonymous' | 'image' | 'bind' | 'disk';
  /** The volume's name or the host path, which may have templates. Null if each task gets a new volume. */
  readonly source: string | null;
  /** The path in the container. */
  readonly target: string;
  readonly isReadOnly: boolean;
  /** Network storage ties the service to no node, but two writers can still damage it. */
  readonly isOnNetwork: boolean;
  /** A plugin may store the volume off the node. Only a node that has the volume knows. */
  readonly hasPlugin?: true;
  /** Only listed with `withDisposable`. */
  readonly isDisposable?: true;
  /** Whether a label states that several tasks may write to the data at the same time. */
  readonly isShareable: boolean;
  /** A label states that each node has its own copy on purpose. */
  readonly isPerNode?: true;
  readonly skipsBackup: boolean;
}

export interface DataOptions {
  /** The `VOLUME` paths of the service's image, which its specification does not show. */
  readonly imageVolumes?: readonly string[];
  /** Also list what has the label `belt.data=disposable`. */
  readonly withDisposable?: boolean;
}

type Storage = Pick<DataMount, 'kind' | 'source' | 'isOnNetwork' | 'hasPlugin'>;

/** Docker's own directory is a system path, but the volumes in it are data. */
const isDataPath = (path: string): boolean =>
  !isSystemPath(path) || (volumeAt(path) !== undefined && !path.endsWith('.sock'));

/** Null if the mount holds no data. A read-only host path is configuration, or the data of another program. */
function storageOf({ Type = 'bind', Source = '', ReadOnly, VolumeOptions }: ApiMount): Storage | null {
  if (Type === 'bind')
    return ReadOnly || !isDataPath(Source) ? null : { kind: 'bind', source: cleanPath(Source), isOnNetwork: false };
  if (Type === 'cluster') return { kind: 'volume', source: Source, isOnNetwork: true };
  if (Type !== 'volume') return null;

  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  if (Options?.['device'] === NO_DEVICE.device) return { kind: 'disk', source: Source, isOnNetwork: false };

  const place = volumeKind(Name, Options);
  if (place === 'disposable') return null;

  const isOnNetwork = place === 'network';
  const hasPlugin = !isOnNetwork && (Name || 'local') !== 'local';
  if (Source !== '') return { kind: 'volume', source: Source, isOnNetwork, ...(hasPlugin && { hasPlugin }) };

  const path = boundPath(Options);
  return path === undefined ? { kind: 'anonymous', source: null, isOnNetwork } : storageOf({ Source: path, ReadOnly });
}

/** A service's volumes, bind mounts and disks, without sockets, system paths, memory and disposable data. */
export function serviceData(
  { Labels, TaskTemplate: { ContainerSpec } }: Pick<ApiSpec, 'Labels' | 'TaskTemplate'>,
  { imageVolumes = [], withDisposable = false }: DataOptions = {},
): DataMount[] {
  const describe = (
    storage: Storage | null,
    { Target = '', ReadOnly = false, VolumeOptions }: ApiMount,
  ): DataMount[] => {
    const labels = [Labels, ContainerSpec?.Labels, VolumeOptions?.Labels];
    if (storage === null || (!withDisposable && labels.some(isDisposable))) return [];

    const isLeftOut = [{ ...ContainerSpec?.Labels, ...Labels }, VolumeOptions?.Labels].some(skipsBackup);
    const use = {
      target: cleanPath(Target),
      isReadOnly: ReadOnly,
      ...(labels.some(isDisposable) && { isDisposable: true as const }),
      ...(labels.some(isPerNode) && { isPerNode: true as const }),
    };
    return [{ ...storage, ...use, isShareable: labels.some(isShareable), skipsBackup: isLeftOut }];
  };

  const mounts = ContainerSpec?.Mounts ?? [];
  const covered = new Set(mounts.map(({ Target = '' }) => cleanPath(Target)));
  const implicit = [...new Set(imageVolumes.map(cleanPath))].filter((target) => !covered.has(target));
  return [
    ...mounts.flatMap((mount) => describe(storageOf(mount), mount)),
    ...implicit.flatMap((Target) => describe({ kind: 'image', source: null, isOnNetwork: false }, { Target })),
  ];
}

export type NamedData = DataMount & { readonly source: string };

/** Whether the data outlives its task. */
export const hasName = (data: DataMount): data is NamedData => data.source !== null;

/** Whether one node stores the data under this name. A path into a volume is that volume's data. */
export const isNodeLocal = (data: DataMount): data is NamedData =>
  hasName(data) && !data.isOnNetwork && !(data.kind === 'bind' && isSystemPath(data.source));
