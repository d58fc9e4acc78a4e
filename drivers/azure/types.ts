/** The types Azure offers in a location. */
import type { MachineType } from '../../src/machines/machine.ts';
import { bySize } from '../../src/provision/sizes.ts';
import type { AzureApi } from './api.ts';

/** What an amount of memory means: prices are not in this API, and the burstable B family is the cheapest. */
const PLAIN = /^Standard_(B\d|D\d+s_v5$)/;

/** Smallest first. */
export async function listTypes(api: AzureApi, location: string, signal: AbortSignal): Promise<MachineType[]> {
  const skus = await api.all(
    'listVm',
    () => api.compute.resourceSkus.list({ filter: `location eq '${location}'`, abortSignal: signal }),
    signal,
  );
  const table: MachineType[] = [];
  for (const sku of skus) {
    const capability = (name: string): string | undefined => sku.capabilities?.find((c) => c.name === name)?.value;
    const barred = (sku.restrictions ?? []).some((restriction) => restriction.type === 'Location');
    if (
      sku.resourceType !== 'virtualMachines' ||
      sku.name === undefined ||
      barred ||
      // What the filter does with a location that there is not is published nowhere.
      sku.locations?.some((one) => one.toLowerCase() === location) === false ||
      (capability('CpuArchitectureType') ?? 'x64') !== 'x64'
    )
      continue;
    table.push({
      name: sku.name,
      memoryMb: Math.round(Number(capability('MemoryGB')) * 1024),
      vcpus: Number(capability('vCPUs')),
      pricePerHour: null,
      regions: null,
      isSpecial: !PLAIN.test(sku.name),
    });
  }
  return bySize(table, 'Standard_B');
}
