/**
 * Lists that survive the outage of a region.
 *
 * Resource Manager sends the list of a resource group or subscription to every region that has such a resource, and
 * fails if one of them does. While such a list stalls, belt asks each region by itself. That takes a request per
 * resource, so the whole list remains the first choice.
 */
import type { VirtualMachine } from '@azure/arm-compute';
import { monotonicMs } from '../../src/concurrency/clock.ts';
import { type Answers, gather } from '../../src/concurrency/fan-out.ts';
import { isBeltError } from '../../src/errors.ts';
import { failureMatters, listRegions, REMEMBER_MS } from '../../src/provision/outages.ts';
import { type AzureApi, CONCURRENCY, type Lane, type PagedList } from './api.ts';
import { isFew } from '../../src/provision/few-machines.ts';

/** How long a page may take before the regions are asked too, ms. */
const STALL_MS = 2_000;

const MACHINES = 'Microsoft.Compute/virtualMachines';

type Request = { readonly abortSignal: AbortSignal };

export interface Located {
  readonly name: string;
  readonly region: string;
}

/** Two ways to get the same items. */
interface Listing<T> {
  /** The resource group or subscription that the whole list spans. */
  readonly scope: string;
  /** Whether the regions' items come from the index, which silently omits what the role may not read. */
  readonly isIndexed?: boolean;
  readonly whole: (signal: AbortSignal, onItem: () => void) => Promise<T[]>;
  readonly byRegion: (signal: AbortSignal) => Promise<Answers<T>>;
}

/** Until when the whole lists of a scope are skipped, by the command's record of outages. */
const SKIPPED = new WeakMap<object, Map<string, number>>();

function skippedScopes({ outages }: AzureApi): Map<string, number> {
  const skipped = SKIPPED.get(outages) ?? new Map<string, number>();
  SKIPPED.set(outages, skipped);
  return skipped;
}

const hasAnyAnswer = (regions: readonly string[], { down }: Answers<unknown>): boolean =>
  regions.some((region) => !down.has(region));

/** Returns the result of the way that ends first. A missing resource group is an error of either way. */
async function listEitherWay<T>(api: AzureApi, listing: Listing<T>, signal: AbortSignal): Promise<Answers<T>> {
  const skipped = skippedScopes(api);
  if (monotonicMs() < (skipped.get(listing.scope) ?? 0)) return listing.byRegion(signal);

  const ended = new AbortController();
  const limit = AbortSignal.any([signal, ended.signal]);
  const { promise: stalled, resolve: stall } = Promise.withResolvers<void>();
  const timer = setTimeout(stall, STALL_MS);
  const regional = stalled.then(() => listing.byRegion(limit));
  const whole = listing.whole(limit, () => timer.refresh()).then((found): Answers<T> => ({ found, down: new Map() }));

  const useRegional = (answers: Answers<T>): Answers<T> => {
    skipped.set(listing.scope, monotonicMs() + REMEMBER_MS);
    return answers;
  };
  const afterWholeFailed = (error: unknown): Promise<Answers<T>> => {
    if (!isBeltError(error) || isMissing(error) || signal.aborted) throw error;
    stall();
    const isExplained = ({ down }: Answers<T>): boolean => down.size > 0 || error.retryable || !listing.isIndexed;
    return regional.then(
      (answers) => (isExplained(answers) ? useRegional(answers) : Promise.reject(error)),
      () => Promise.reject(error),
    );
  };
  // If no region answers, the cause may be the account's, and the caller's policy decides how long to wait.
  const ifUsable = (answers: Answers<T>): Promise<Answers<T>> | Answers<T> =>
    hasAnyAnswer(api.regions, answers) || (api.isLook && isOutage(answers)) ? useRegional(answers) : settled;
  const settled = whole.catch(afterWholeFailed);
  try {
    return await Promise.race([settled, regional.then(ifUsable, () => settled)]);
  } finally {
    clearTimeout(timer);
    ended.abort();
  }
}

const isOutage = ({ down }: Answers<unknown>): boolean =>
  [...down.values()].every(({ code }) => code === 'driver_unavailable');

const isForbidden = (error: unknown): boolean => isBeltError(error) && error.reason === 'AuthorizationFailed';

const isMissing = (error: unknown): boolean =>
  isBeltError(error) && /^(Resource|ResourceGroup)?NotFound$/.test(error.reason ?? '');

/** One type of resource in a group. `keep` reduces each one, because whole models of thousands exhaust the memory. */
export interface GroupList<T, K> {
  /** For example `Microsoft.Compute/disks`. */
  readonly type: string;
  readonly lane: Lane;
  readonly list: (request: Request) => PagedList<T>;
  readonly read: (name: string, request: Request) => Promise<T>;
  readonly keep: (resource: T) => K;
  /** The resources to read by name. By default those in Resource Manager's index, which shows new ones late. */
  readonly wanted?: readonly Located[] | undefined;
}

const areFew = (api: AzureApi, { length }: readonly Located[]): boolean =>
  isFew(length, api.watch.options.recordedMachines?.().length ?? 0);

/** The resources of a group, and the regions that did not answer. Throws if the group does not exist. */
export function listInGroup<T, K>(
  api: AzureApi,
  group: string,
  kind: GroupList<T, K>,
  signal: AbortSignal,
): Promise<Answers<K>> {
  if (kind.wanted !== undefined && areFew(api, kind.wanted)) return readEach(api, kind, kind.wanted, signal);
  return listEitherWay(
    api,
    {
      scope: group,
      isIndexed: kind.wanted === undefined,
      whole: (abortSignal, onItem) => listWhole(api, kind, abortSignal, onItem),
      byRegion: async (limit) =>
        readEach(api, kind, kind.wanted ?? (await indexOf(api, group, kind.type, limit)), limit),
    },
    signal,
  );
}

/** As {@link listInGroup}, for a list of the whole subscription. Only `wanted` are read by name. */
export function listInSubscription<T, K>(
  api: AzureApi,
  kind: GroupList<T, K> & { readonly wanted: readonly Located[] },
  signal: AbortSignal,
): Promise<Answers<K>> {
  if (areFew(api, kind.wanted) || api.regions.some((region) => api.outages.of(region) !== undefined))
    return readEach(api, kind, kind.wanted, signal);
  return listEitherWay(
    api,
    {
      scope: api.subscription,
      whole: (abortSignal, onItem) => listWhole(api, kind, abortSignal, onItem),
      byRegion: (limit) => readEach(api, kind, kind.wanted, limit),
    },
    signal,
  );
}

/** The machines of a group, or `only` some. Each region lists its own, so this does not depend on the index. */
export function listMachines<K>(
  api: AzureApi,
  group: string,
  keep: (vm: VirtualMachine) => K,
  signal: AbortSignal,
  only?: readonly Located[],
): Promise<Answers<K>> {
  const { virtualMachines } = api.compute;
  const kind: GroupList<VirtualMachine, K> = {
    type: MACHINES,
    lane: 'listVm',
    list: (request) => virtualMachines.list(group, request),
    read: (name, request) => virtualMachines.get(group, name, request),
    keep,
  };
  if (only !== undefined) return readEach(api, kind, only, signal);

  const keepOwn = (vm: VirtualMachine): K[] =>
    vm.id?.toLowerCase().includes(`/resourcegroups/${group}/`) ? [keep(vm)] : [];

  const byRegion = async (limit: AbortSignal): Promise<Answers<K>> => {
    const indexed = await indexOf(api, group, MACHINES, limit);
    const regions = [...new Set([...api.regions, ...indexed.map(({ region }) => region)])];
    const listIn = (region: string) => (once: AzureApi, abortSignal: AbortSignal) =>
      once
        .all('listVm', () => virtualMachines.listByLocation(region, { abortSignal }), abortSignal, keepOwn)
        .catch((error: unknown) => (isForbidden(error) ? null : Promise.reject(error)));

    return listRegions(api.watch.options, regions, async (region) => {
      const listed = await api.lookIn(region, listIn(region), limit);
      if (listed !== null) return listed.flat();

      // A role that may read the group's machines can still lack the right to the region's list.
      const own = indexed.filter((one) => one.region === region);
      return [...requireAll(await readEach(api, kind, own, limit))];
    });
  };
  return listEitherWay(
    api,
    { scope: group, whole: (abortSignal, onItem) => listWhole(api, kind, abortSignal, onItem), byRegion },
    signal,
  );
}

/** Returns the items of a list that must be complete. */
export function requireAll<T>({ found, down }: Answers<T>): readonly T[] {
  for (const error of down.values()) throw error;
  return found;
}

/** Returns the items, unless a region in which the cluster has machines did not answer. */
export function requireUsed<T>(api: AzureApi, { found, down }: Answers<T>): readonly T[] {
  for (const [region, error] of down) if (failureMatters(api.watch.options, region, error)) throw error;
  return found;
}

function listWhole<T, K>(
  api: AzureApi,
  { lane, list, keep }: Pick<GroupList<T, K>, 'lane' | 'list' | 'keep'>,
  abortSignal: AbortSignal,
  onItem: () => void,
): Promise<K[]> {
  const keepAndReport = (item: T): K => {
    onItem();
    return keep(item);
  };
  return api.all(lane, () => list({ abortSignal }), abortSignal, keepAndReport);
}

/** Resource Manager answers this list from its own index, without asking the regions. */
async function indexOf(api: AzureApi, group: string, type: string, abortSignal: AbortSignal): Promise<Located[]> {
  const request = { filter: `resourceType eq '${type}'`, abortSignal };
  const list = () => api.resources.resources.listByResourceGroup(group, request);
  return api.all('groupRead', list, abortSignal, ({ name = '', location = '' }) => ({ name, region: location }));
}

/** The machines in the index that have a tag, by default with any value. A filter cannot also select the type. */
export async function machinesTagged(
  api: AzureApi,
  group: string,
  tag: { readonly name: string; readonly value?: string },
  abortSignal: AbortSignal,
): Promise<Located[]> {
  const value = tag.value === undefined ? '' : ` and tagValue eq '${tag.value.replaceAll("'", "''")}'`;
  const request = { filter: `tagName eq '${tag.name}'${value}`, abortSignal };
  const list = () => api.resources.resources.listByResourceGroup(group, request);
  const found = await api.all('groupRead', list, abortSignal, ({ type = '', name = '', location = '' }) =>
    type.toLowerCase() === MACHINES.toLowerCase() ? [{ name, region: location }] : [],
  );
  return found.flat();
}

function readEach<T, K>(
  api: AzureApi,
  { lane, read, keep }: GroupList<T, K>,
  resources: readonly Located[],
  signal: AbortSignal,
): Promise<Answers<K>> {
  const readOne = async ({ name, region }: Located): Promise<K[]> => {
    const query = (once: AzureApi, abortSignal: AbortSignal): Promise<T> =>
      once.call(lane, () => read(name, { abortSignal }), abortSignal);
    try {
      return [keep(await api.lookIn(region, query, signal))];
    } catch (error) {
      if (isMissing(error)) return [];
      throw error;
    }
  };
  const byRegion = Map.groupBy(resources, ({ region }) => region);
  return listRegions(api.watch.options, [...byRegion.keys()], (region) =>
    gather(byRegion.get(region) ?? [], CONCURRENCY, readOne),
  );
}
