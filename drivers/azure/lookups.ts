/**
 * Finds a few machines of a large cluster without listing its resource group. Resource Manager's index can filter by
 * tag, but shows changes late, so the machines that belt knows are also read by name.
 */
import type { VirtualMachine } from '@azure/arm-compute';
import { gather } from '../../src/concurrency/fan-out.ts';
import { failureIn } from '../../src/errors.ts';
import { GENERATION_TAG } from '../../src/machines/generation.ts';
import type { Machine } from '../../src/machines/machine.ts';
import type { ListScope, NamedMachines, Successors } from '../../src/provision/driver.ts';
import { fewRecords, isFew } from '../../src/provision/few-machines.ts';
import type { AzureApi } from './api.ts';
import { type Located, machinesTagged } from './lists.ts';
import { placeOf } from './machine.ts';
import { listScaleSets, namesOf, unlessNoGroup } from './sweep.ts';

const locationOf = ({ id, region }: Machine): Located => ({ name: placeOf(id).name, region });

const inGroup = (group: string, machines: readonly Machine[]): Located[] =>
  machines.filter(({ id, driver }) => driver === 'azure' && placeOf(id).group === group).map(locationOf);

/** Of several entries for one machine, the last counts. */
const distinct = (all: readonly Located[]): Located[] => [...new Map(all.map((one) => [one.name, one])).values()];

/** The machines to read for these IDs of one group, or undefined if the group should be listed. */
export const locateIds = (api: AzureApi, ids: readonly string[]): Located[] | undefined =>
  fewRecords(api.watch.options, ids)?.map(locationOf);

/** The machines to read for this scope, or undefined if the group must be listed. */
export async function locateScope(
  api: AzureApi,
  group: string,
  { named, successors }: ListScope,
  signal: AbortSignal,
): Promise<Located[] | undefined> {
  if (named !== undefined) return unlessNoGroup(() => locateNamed(api, group, named, signal), []);
  if (successors !== undefined) return unlessNoGroup(() => locateSuccessors(api, group, successors, signal), []);
  return undefined;
}

async function locateNamed(
  api: AzureApi,
  group: string,
  { names, records, includesUnnamed }: NamedMachines,
  signal: AbortSignal,
): Promise<Located[] | undefined> {
  const guessed: Located[] = [];
  if (includesUnnamed) {
    const sets = await listScaleSets(api, group, signal);
    const promised = new Set(sets.found.flatMap(namesOf));
    if (sets.down.size > 0 || names.some((name) => promised.has(name))) return undefined;
    guessed.push(...names.map((name) => ({ name: name.toLowerCase(), region: api.watch.options.region })));
  }

  const tagged = await gather(names, 8, (value) => machinesTagged(api, group, { name: 'belt.name', value }, signal));
  return distinct([...guessed, ...inGroup(group, records), ...tagged]);
}

/** The index cannot exclude a value, so the machines of the known generations are subtracted here. */
async function locateSuccessors(
  api: AzureApi,
  group: string,
  { generations, managers }: Successors,
  signal: AbortSignal,
): Promise<Located[] | undefined> {
  const marked = await machinesTagged(api, group, { name: GENERATION_TAG }, signal);
  const known = new Set<string>();
  for (const number of marked.length === 0 ? [] : generations)
    for (const { name } of await machinesTagged(api, group, { name: GENERATION_TAG, value: String(number) }, signal))
      known.add(name);

  const others = marked.filter(({ name }) => !known.has(name));
  if (!isFew(others.length, api.watch.options.recordedMachines?.().length ?? 0)) return undefined;
  return distinct([...inGroup(group, managers), ...others]);
}

/** Whether every member of the scale sets of these machines has its name. False if Azure does not tell. */
export async function areSetsNamed(
  api: AzureApi,
  group: string,
  machines: readonly VirtualMachine[],
  signal: AbortSignal,
): Promise<boolean> {
  const sets = new Map(
    machines.flatMap(({ virtualMachineScaleSet: set, location }) => (set?.id ? [[set.id, location]] : [])),
  );
  for (const [id, region] of sets) {
    const query = (once: AzureApi, abortSignal: AbortSignal): Promise<boolean[]> => {
      const request = { filter: `'virtualMachineScaleSet/id' eq '${id}'`, abortSignal };
      const list = () => once.compute.virtualMachines.list(group, request);
      return once.all('listVm', list, abortSignal, ({ tags }) => tags?.['belt.name'] !== undefined);
    };
    const named = await api.lookIn(region, query, signal).catch(failureIn);
    if (!Array.isArray(named) || named.includes(false)) return false;
  }
  return true;
}
