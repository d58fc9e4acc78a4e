/**
 * The default region and image of an existing cluster. Another region would make `belt apply` replace machines, and
 * another image would mix two systems.
 */
import type { Machine } from '../../src/machines/machine.ts';

/** The machines and pending orders in a cluster's state. */
interface Recorded {
  readonly machines: Readonly<Record<string, Pick<Machine, 'driver' | 'region' | 'createdAt' | 'tags'>>>;
  readonly orders: Readonly<Record<string, { driver: string; machines: readonly { region: string }[] }>>;
}

/** The tag that records the driver's region at the time a machine was created. */
export const DEFAULT_REGION_TAG = 'belt.default-region';
/** The default of the versions that wrote no such tag. Azure has since closed this region to new customers. */
const FORMER_DEFAULT = 'westeurope';

/** The tag of a machine that does not belong to a cluster with the former default image. */
const DEFAULT_SYSTEM_TAG = 'belt.default-system';
const FORMER_IMAGE = 'Canonical:ubuntu-24_04-lts:server:latest';

/** `images` are the machine's own and the cluster's. */
export const systemTags = (images: readonly (string | null)[]): Record<string, string> =>
  images.includes(FORMER_IMAGE) ? {} : { [DEFAULT_SYSTEM_TAG]: 'debian-13' };

/**
 * The default that the cluster's oldest Azure machine was created with. The tag is stored in the cloud, so every
 * operator and every restored copy of the cluster finds the same region.
 */
export function keptDefaults({ machines, orders }: Recorded): { region?: string; image?: string } {
  // A scale set member may have no tags at all for a while.
  const [oldest] = Object.values(machines)
    .filter(({ driver, tags }) => driver === 'azure' && tags['belt.order'] !== undefined)
    .toSorted((a, b) => (a.createdAt ?? '').localeCompare(b.createdAt ?? ''));
  if (oldest !== undefined) {
    const region = oldest.tags[DEFAULT_REGION_TAG] ?? '';
    return {
      region: /^[a-z]+[0-9]?$/.test(region) ? region : FORMER_DEFAULT,
      ...(oldest.tags[DEFAULT_SYSTEM_TAG] === undefined && { image: FORMER_IMAGE }),
    };
  }
  const placed = Object.values(orders).flatMap((order) => (order.driver === 'azure' ? order.machines : []));
  const recorded = Object.values(machines).filter(({ driver }) => driver === 'azure');
  return [...placed, ...recorded].some(({ region }) => region === FORMER_DEFAULT) ? { region: FORMER_DEFAULT } : {};
}
