/** Remembers the generations in the clouds' lists, so that a change rarely requires a list of its own. */
import { monotonicMs } from '../../concurrency/clock.ts';
import { FIRST_GENERATION, generationOf } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import { type Driver, ListedInPart, type ListScope } from '../../provision/driver.ts';
import type { GenerationContext } from './context.ts';

export interface Listing {
  /** When the list was last requested, monotonic ms. */
  readonly askedAt: number;
  /** When the cloud, or some of its regions, last answered. */
  readonly answeredAt: number;
  /** The machines that are not of the first generation. */
  readonly machines: readonly Machine[];
}

export const NEVER_LISTED: Listing = { askedAt: -Infinity, answeredAt: -Infinity, machines: [] };

/** By environment, which all workspaces of a process share, and then by cluster ID. */
const known = new WeakMap<object, Map<string, Map<string, Listing>>>();

/** The last listing of each driver. */
export function listingsOf({ ports }: GenerationContext, clusterId: string): Map<string, Listing> {
  const clusters = known.get(ports.env) ?? new Map<string, Map<string, Listing>>();
  known.set(ports.env, clusters);
  const listings = clusters.get(clusterId) ?? new Map<string, Listing>();
  clusters.set(clusterId, listings);
  return listings;
}

const isRecovered = (machine: Machine): boolean => generationOf(machine).number > FIRST_GENERATION.number;

/** Wraps a driver's `list`. A successor that is outside the scope, or in a region that does not answer, stays known. */
export function recordingList(ws: GenerationContext, driver: Driver): Driver['list'] {
  return async (cluster, signal, scope) => {
    // A poll may leave out regions, so it proves nothing.
    if (cluster.clusterId === null || scope?.regions !== undefined) return driver.list(cluster, signal, scope);

    const listings = listingsOf(ws, cluster.clusterId);
    const before = (): Listing => listings.get(driver.name) ?? NEVER_LISTED;
    const record = (listed: readonly Machine[], down: ReadonlyMap<string, unknown> = new Map()): void => {
      const kept = before().machines.filter((one) => down.has(one.region) || !isInScope(one, scope));
      const machines = new Map([...kept, ...listed].filter(isRecovered).map((one) => [one.id, one]));
      // A lookup by name may show a successor, but cannot rule one out.
      const times = scope?.named === undefined ? { askedAt: monotonicMs(), answeredAt: monotonicMs() } : before();
      listings.set(driver.name, { ...times, machines: [...machines.values()] });
    };
    try {
      const machines = await driver.list(cluster, signal, scope);
      record(machines);
      return machines;
    } catch (error) {
      if (error instanceof ListedInPart) record(error.machines, error.regions);
      else if (scope?.named === undefined) listings.set(driver.name, { ...before(), askedAt: monotonicMs() });
      throw error;
    }
  };
}

function isInScope(machine: Machine, { named, successors }: ListScope = {}): boolean {
  if (named !== undefined) return named.names.includes(machine.name);
  return successors?.generations.every((known) => generationOf(machine).number > known) ?? true;
}

/** The machines of recoveries that this process has seen in the clouds' lists. */
export function listedRecoveredMachines(ws: GenerationContext): Machine[] {
  return [...listingsOf(ws, ws.cluster().tag.clusterId).values()].flatMap(({ machines }) => machines);
}

/** Whether any cluster's list has had such a machine. Reads no file. */
export function hasListedRecovery({ ports }: GenerationContext): boolean {
  const clusters = [...(known.get(ports.env)?.values() ?? [])];
  return clusters.some((listings) => [...listings.values()].some(({ machines }) => machines.length > 0));
}
