/** The types Azure offers in a location. */
import type { ResourceSku } from '@azure/arm-compute';
import { failureIn } from '../../src/errors.ts';
import type { MachineType } from '../../src/machines/machine.ts';
import { bySize } from '../../src/provision/sizes.ts';
import type { AzureApi } from './api.ts';
import { UnregisteredProvider } from './errors.ts';

/** What an amount of memory means: prices are not in this API, and the burstable B family is the cheapest. */
const PLAIN = /^Standard_(B\d|D\d+p?s_v5$)/;

/** A `p` among a size's features marks an Arm processor. */
export const isArmType = (name: string): boolean => /^Standard_[a-z]+[\d-]+[a-z]*p/i.test(name);

/** The first B series. Azure grants it no new quota, so new subscriptions cannot use it. */
export const RETIRING_FAMILY = 'standardbsfamily';

/** The size families, in lowercase, for which the subscription has no quota and no machines in this location. */
async function closedFamilies(api: AzureApi, location: string, signal: AbortSignal): Promise<Set<string>> {
  try {
    const usages = await api.lookIn(
      location,
      (once, abortSignal) =>
        once.all('groupRead', () => once.compute.usage.list(location, { abortSignal }), abortSignal),
      signal,
    );
    // A subscription has no usages until Microsoft.Compute is registered, which means that it is new.
    if (usages.length === 0) return new Set([RETIRING_FAMILY]);
    const closed = usages.filter(({ limit, currentValue }) => limit === 0 && currentValue === 0);
    return new Set(closed.map(({ name }) => name.value?.toLowerCase() ?? ''));
  } catch (thrown) {
    const error = failureIn(thrown);
    if (error.retryable) throw error;
    // A role may create machines without the right to read usages.
    return new Set(error instanceof UnregisteredProvider ? [RETIRING_FAMILY] : []);
  }
}

const ZONES = ['1', '2', '3'];

/** The zones that lack the size, or deny it to this subscription. A machine without a zone is not affected. */
function closedZonesOf({ locationInfo, restrictions = [] }: ResourceSku, location: string): string[] {
  const offered = locationInfo?.find((info) => info.location?.toLowerCase() === location)?.zones ?? ZONES;
  const denied = restrictions.flatMap(({ type, restrictionInfo }) => (type === 'Zone' && restrictionInfo?.zones) || []);
  return ZONES.filter((zone) => !offered.includes(zone) || denied.includes(zone)).map((zone) => `${location}/${zone}`);
}

/** Smallest first. */
export async function listTypes(api: AzureApi, location: string, signal: AbortSignal): Promise<MachineType[]> {
  const skus = await api.all(
    'listVm',
    () => api.compute.resourceSkus.list({ filter: `location eq '${location}'`, abortSignal: signal }),
    signal,
  );
  const closed = skus.length === 0 ? new Set() : await closedFamilies(api, location, signal);
  const table: MachineType[] = [];
  for (const sku of skus) {
    const capability = (name: string): string | undefined => sku.capabilities?.find((c) => c.name === name)?.value;
    const barred = (sku.restrictions ?? []).some((restriction) => restriction.type === 'Location');
    if (
      sku.resourceType !== 'virtualMachines' ||
      sku.name === undefined ||
      barred ||
      // What the filter does with a location that there is not is published nowhere.
      sku.locations?.some((one) => one.toLowerCase() === location) === false
    )
      continue;
    const closedZones = closedZonesOf(sku, location);
    // The default image, like most current ones, only boots on generation 2.
    const isClosed =
      closed.has(sku.family?.toLowerCase() ?? '') || !/V2/i.test(capability('HyperVGenerations') ?? 'V2');
    table.push({
      name: sku.name,
      memoryMb: Math.round(Number(capability('MemoryGB')) * 1024),
      vcpus: Number(capability('vCPUs')),
      pricePerHour: null,
      regions: null,
      isSpecial: !PLAIN.test(sku.name),
      ...(capability('CpuArchitectureType') === 'Arm64' ? { isArm: true } : {}),
      ...(capability('LowPriorityCapable') === 'False' ? { isOnDemandOnly: true } : {}),
      // A managed image cannot declare that it supports NVMe.
      ...(/scsi/i.test(capability('DiskControllerTypes') ?? 'SCSI') ? {} : { rejectsSnapshots: true }),
      ...(closedZones.length > 0 ? { closedZones } : {}),
      ...(isClosed ? { isClosed } : {}),
    });
  }
  return bySize(table, 'Standard_B');
}
