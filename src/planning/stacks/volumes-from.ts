/** Expands `volumes_from` into mounts, because Swarm's tasks cannot refer to another container. Pure. */
import { BeltError } from '../../errors.ts';
import { cleanPath } from '../volumes/storage-kinds.ts';
import {
  type ComposeProject,
  type ComposeService,
  extensionOf,
  type Findings,
  type Mount,
  mapValues,
  type StackFile,
  unescaped,
} from './compose.ts';

type Services = ComposeProject['services'];

interface Donor {
  /** A service's name, or `container:NAME`. */
  readonly name: string;
  readonly isReadOnly: boolean;
}

export function donorsOf(service: ComposeService | undefined): Donor[] {
  const entries = [service?.['volumes_from'] ?? []].flat().map(String);
  return entries.map((entry) => ({
    name: entry.replace(/^service:|:r[ow]$/g, ''),
    isReadOnly: entry.endsWith(':ro'),
  }));
}

const refusalOf = (service: string, donor: string, why: string): string =>
  `Service ${service} has volumes_from ${donor}, ${why}. Mount a named volume in both.`;

/** As in Docker, a service's own mount wins over an inherited one, and a later donor over an earlier one. */
function mountsOf(services: Services, name: string, refusals: string[], visited: readonly string[]): Mount[] {
  const own = services[name]?.volumes ?? [];
  const inherited = new Map<string, Mount>();

  for (const donor of donorsOf(services[name])) {
    const refuse = (why: string): void => void refusals.push(refusalOf(name, donor.name, why));
    if (!Object.hasOwn(services, donor.name) || visited.includes(donor.name)) {
      refuse('which is not another service of the stack');
      continue;
    }

    const mounts = mountsOf(services, donor.name, refusals, [...visited, donor.name]).filter(
      ({ type }) => type !== 'tmpfs',
    );
    if (mounts.length === 0) refuse('which mounts nothing in the file');
    for (const mount of mounts)
      inherited.set(cleanPath(mount.target), donor.isReadOnly ? { ...mount, read_only: true } : mount);
    for (const { source, target } of mounts)
      if (!source && !own.some((one) => cleanPath(one.target) === cleanPath(target)))
        refuse(`whose volume at ${target} is anonymous`);
  }

  for (const { target } of own) inherited.delete(cleanPath(target));
  return [...own, ...inherited.values()];
}

export const expandVolumesFrom = (services: Services, { refusals }: Findings): Services =>
  mapValues(services, (service, name) => ({ ...service, volumes: mountsOf(services, name, refusals, [name]) }));

/** Throws `config` if a donor has a volume that only its image declares. `anonymous` has those paths by service. */
export function refuseImageVolumesFrom(
  { services }: StackFile,
  anonymous: ReadonlyMap<string, readonly string[]>,
): void {
  for (const [name, service] of Object.entries(services)) {
    const mounted = service.volumes.map(({ target }) => cleanPath(unescaped(target)));
    for (const donor of extensionOf(service).volumesFrom ?? []) {
      const missing = anonymous.get(donor)?.find((target) => !mounted.includes(target));
      if (missing !== undefined)
        throw new BeltError('config', refusalOf(name, donor, `whose image has a volume at ${missing}`));
    }
  }
}
