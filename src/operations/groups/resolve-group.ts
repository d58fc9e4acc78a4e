/** Completes a group with the configuration's defaults, and with what its providers report. */
import { inForce, topInForce } from '../../config/settings.ts';
import type { GroupContext } from '../../planning/groups/group.ts';
import {
  driverIn,
  groupDrivers,
  HOSTS_DRIVER,
  imageOn,
  namesDriver,
  withoutDriver,
} from '../../planning/groups/providers.ts';
import { distinctRegions } from '../../planning/groups/regions.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { capacityOf, orderable, pricesFrom, type Supply, withRegion } from './offers.ts';

type Entries = Readonly<Record<string, GroupEntry>>;

async function defaultRegions(ws: Workspace, entry: GroupEntry, all: Entries, applied?: GroupEntry): Promise<string[]> {
  const settings = await ws.settings();
  const driver = entry.driver ?? settings.driver;
  if (entry.driver === HOSTS_DRIVER && settings.driver !== HOSTS_DRIVER) return [HOSTS_DRIVER];
  const options = await ws.driverOptions(driver, settings);
  const configured = String(topInForce(settings, driver, 'region') ?? options['region'] ?? driver);
  // A region that the file uses on this cloud is a better default than the driver's, unless the group is there already.
  const isOpen =
    entry.driver !== undefined &&
    driver !== HOSTS_DRIVER &&
    inForce(settings, driver, 'region') === undefined &&
    String(applied?.regions) !== configured;
  const used = Object.values(all)
    .flatMap(({ regions = [] }) => regions)
    .find((region) => driverIn(region) === driver);
  const regions = isOpen && used !== undefined ? [withoutDriver(used)] : distinctRegions(configured.split(','));
  return regions.slice(0, entry.topology === undefined ? undefined : parseTopology(entry.topology).layout.length);
}

/** Fills in the regions and the image. If any group of the cluster selects a driver, also fills in the driver. */
export async function withDefaults(
  ws: Workspace,
  entry: GroupEntry,
  all: Entries,
  applied?: GroupEntry,
): Promise<GroupEntry> {
  const settings = await ws.settings();
  const regions = entry.regions === undefined ? await defaultRegions(ws, entry, all, applied) : [entry.regions].flat();
  const drivers = groupDrivers(entry, settings.driver);
  const images = drivers.flatMap((driver) => {
    const inherits = driver !== HOSTS_DRIVER || driver === settings.driver;
    const image = imageOn(entry, driver) ?? (inherits ? topInForce(settings, driver, 'image') : undefined);
    return image === undefined ? [] : [[driver, String(image)] as const];
  });
  const image = drivers.length > 1 && images.length > 0 ? Object.fromEntries(images) : images[0]?.[1];
  const lacksDriver = ws.choice.drivers !== undefined && regions.some((region) => driverIn(region) === undefined);
  return { ...entry, ...(lacksDriver && { driver: entry.driver ?? settings.driver }), regions, image };
}

/** The properties of a group that follow from its providers. `entry` must have its defaults. */
export function suppliedContext(entry: GroupEntry, supplies: readonly Supply[]): Omit<GroupContext, 'unlabels'> {
  const offers = supplies.flatMap((supply) => supply.offers);
  const withdrawnOn = ({ offers: own }: Supply): string | undefined =>
    orderable(own).length > 0
      ? undefined
      : [...new Set(own.flatMap(({ asked }) => asked?.withdrawn ?? []))].join('; ') || undefined;
  const isWithdrawn = supplies.every((supply) => withdrawnOn(supply) !== undefined);
  const unavailable: Record<string, string> = {};
  const regions = [entry.regions ?? []].flat().map((written) => {
    const driver = driverIn(written) ?? entry.driver ?? supplies[0]?.driver ?? '';
    const region = (namesDriver(entry) ? `${driver}:` : '') + withRegion(driver, withoutDriver(written).trim());
    const supply = supplies.find((one) => one.driver === driver);
    const why = supply === undefined || isWithdrawn ? undefined : (supply.outage ?? withdrawnOn(supply));
    if (why !== undefined) unavailable[region] = why;
    return region;
  });
  return {
    regions,
    mark: offers[0]?.mark ?? '',
    ...pricesFrom(supplies),
    capacity: capacityOf(offers),
    unavailable,
    withdrawn: isWithdrawn ? supplies.map(withdrawnOn).join('; ') : undefined,
  };
}
