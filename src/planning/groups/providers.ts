/** The drivers of a group, and the regions, sizes and image that the group has on each of them. Pure. */

/** The keys of a group that select its machines. */
interface MachineKeys {
  readonly driver?: string | undefined;
  readonly regions?: string | readonly string[] | undefined;
  readonly size?: string | readonly string[] | undefined;
  readonly image?: string | number | Readonly<Record<string, string | number>> | undefined;
}

/** The driver of existing hosts, and the size that all of them have. */
export const HOSTS_DRIVER = 'generic';
export const ANY_SIZE = 'any';

/** The driver of `DRIVER:REGION` or `DRIVER:SIZE`. Undefined without a prefix. */
export const driverIn = (text: string): string | undefined => /^([a-z][a-z0-9-]*):/.exec(text)?.[1];

export const withoutDriver = (text: string): string => text.slice(text.indexOf(':') + 1);

/** Whether the group selects a driver itself. Its regions are then written `DRIVER:REGION` in plans. */
export const namesDriver = ({ driver, regions = [] }: MachineKeys): boolean =>
  driver !== undefined || [regions].flat().some((region) => driverIn(region) !== undefined);

/** The group's drivers in file order. `configured` is the cluster's driver. */
export function groupDrivers({ driver, regions = '' }: MachineKeys, configured: string): string[] {
  return [...new Set([regions].flat().map((region) => driverIn(region) ?? driver ?? configured))];
}

export function declaredDrivers(groups: Readonly<Record<string, MachineKeys>>, configured: string): string[] {
  return [...new Set(Object.values(groups).flatMap((entry) => groupDrivers(entry, configured)))];
}

/** The group's regions on one of its drivers, without the prefix. */
export function regionsOn({ driver: own, regions = '' }: MachineKeys, driver: string): string[] {
  return [regions]
    .flat()
    .flatMap((region) => ((driverIn(region) ?? own ?? driver) === driver ? withoutDriver(region) : []));
}

/** The sizes to try on a driver, in order. In a list, `DRIVER:SIZE` applies to that driver only. */
export function sizesOn({ size = [] }: MachineKeys, driver: string): string[] {
  if (typeof size === 'string') return [size];
  const own = size.flatMap((one) => {
    const prefix = driverIn(one);
    return prefix === undefined ? [one] : prefix === driver ? [withoutDriver(one)] : [];
  });
  return own.length === 0 && driver === HOSTS_DRIVER ? [ANY_SIZE] : [...new Set(own)];
}

/** The image that the group specifies for a driver. */
export function imageOn({ image }: MachineKeys, driver: string): string | undefined {
  const own = typeof image === 'object' ? image[driver] : image;
  return own === undefined ? undefined : String(own);
}
