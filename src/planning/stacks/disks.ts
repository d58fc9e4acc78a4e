/** Checks the disks of a release against its services and the existing disks. Pure. */
import type { Findings, StackFile, StackService } from './compose.ts';
import { currentDisk, type WithDisks } from '../disks/record.ts';
import { optsOut, dataUses } from './pins.ts';
import { declaredDisks } from './disk-label.ts';
import type { ApiMount } from '../docker/objects.ts';
import type { LiveSpec } from './live.ts';
import { NO_DEVICE } from '../disks/keys.ts';
import { withContainer } from './specification.ts';

export interface DiskFindings extends Findings {
  /** The size of each mounted volume that is on a disk, or will be. */
  readonly sizes: ReadonlyMap<string, number>;
}

function serviceRefusal(service: StackService): string | null {
  const { mode = 'replicated', replicas = 1 } = service.deploy;
  if (mode.startsWith('global') || replicas > 1) return 'can have only one replica';
  return optsOut(service) ? 'cannot be disposable' : null;
}

/** A rollback keeps a disk that has grown since, because its file cannot be edited. */
export function checkDisks(file: StackFile, record: WithDisks, { isRollback = false }): DiskFindings {
  const declared = declaredDisks(file);
  const sizes = new Map<string, number>();
  const refusals: string[] = [];
  const warnings: string[] = [];

  for (const [name, service] of Object.entries(file.services))
    for (const { type, source = '' } of service.volumes) {
      const volume = file.volumes[source]?.name ?? source;
      const sizeGb = Math.max(declared.get(volume) ?? 0, currentDisk(volume, record)?.sizeGb ?? 0);
      if (type !== 'volume' || sizeGb === 0) continue;

      sizes.set(volume, sizeGb);
      const why = serviceRefusal(service);
      if (why !== null) refusals.push(`Service ${name} mounts the disk of volume ${volume}, so it ${why}.`);
    }

  for (const [key, { name = key, external }] of Object.entries(file.volumes)) {
    const sizeGb = sizes.get(name);
    const wanted = declared.get(name);
    if (sizeGb === undefined || external === true) continue;

    if (wanted === undefined) warnings.push(`Volume ${name} has no label belt.disk, but its data stays on its disk.`);
    else if (wanted < sizeGb && !isRollback)
      refusals.push(`The disk of volume ${name} has ${sizeGb} GB and cannot shrink. Set belt.disk to ${sizeGb}gb.`);
  }
  return { sizes, refusals, warnings };
}

/** A volume stays on its disk without the label, as after a rollback, so its mounts must not start empty then either. */
export function withDiskMounts(spec: LiveSpec, sizes: DiskFindings['sizes']): LiveSpec {
  const mounts = spec.TaskTemplate.ContainerSpec.Mounts ?? [];
  const isDisk = ({ Type, Source = '' }: ApiMount): boolean => Type === 'volume' && sizes.has(Source);
  if (!mounts.some(isDisk)) return spec;

  const DriverConfig = { Name: 'local', Options: NO_DEVICE };
  return withContainer(spec, {
    Mounts: mounts.map((one) =>
      isDisk(one) ? { ...one, VolumeOptions: { ...one.VolumeOptions, DriverConfig } } : one,
    ),
  });
}

/** A service only fails over if all its data is on disks. */
export function failoverWarnings(file: StackFile, sizes: DiskFindings['sizes']): string[] {
  return dataUses(file).flatMap(({ service, names }) => {
    const local = names.filter((name) => !sizes.has(name));
    if (local.length === 0 || local.length === names.length) return [];
    return `Service ${service} cannot fail over, because it also has data on its node: ${local.join(', ')}.`;
  });
}
