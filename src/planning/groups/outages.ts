/** Decides which providers and regions of a cluster are down, and what that means for their machines. Pure. */
import { compressNames } from '../../range/compress.ts';
import { quorumOf } from '../topology/quorum.ts';
import type { Group } from './group.ts';
import type { ObservedMember } from './observed-state.ts';
import { BeltError } from '../../errors.ts';
import type { Outage } from '../../machines/outage.ts';
import { driverIn, HOSTS_DRIVER } from './providers.ts';
import { canTakeWork, showsLife } from '../nodes/liveness.ts';

/** When each outage ended, in ms since 1970, by scope. Null while it lasts. */
export type OutageEnds = Readonly<Record<string, number | null>>;

/** How long the end of an outage is remembered, ms. */
const RETENTION_MS = 86_400_000;

/** `DRIVER` or `DRIVER:REGION`. */
export const scopeOf = ({ driver, region }: Pick<Outage, 'driver' | 'region'>): string =>
  region === null ? driver : `${driver}:${region}`;

/** Whether `[DRIVER:]REGION[/ZONE]` is within the scope. Places have no driver in a cluster with one provider. */
export function isWithin(place: string, scope: string): boolean {
  const full = driverIn(place) === undefined ? `${driverIn(scope) ?? scope}:${place}` : place;
  return full === scope || full.startsWith(`${scope}:`) || full.startsWith(`${scope}/`);
}

/** Why a round leaves the machines of a provider or region alone, and how to give up a region. */
export function describeOutage(outage: Outage): string {
  const text = `${scopeOf(outage)} is unavailable, so its machines are left as they are: ${outage.error.message}`;
  if (outage.region === null) return text;
  return `${text.replace(/\.$/, '')}. If the region is lost, belt swarm replace --relocate ${outage.region}=REGION moves them`;
}

/** Why the provider of one of the group's regions cannot create machines now. Undefined if it can. */
export function whyUnavailable(group: Group, region: string, outages: readonly Outage[] = []): string | undefined {
  const outage = outages.find((one) => isWithin(region, scopeOf(one)));
  return outage === undefined ? group.unavailable?.[region] : `${scopeOf(outage)} is unavailable`;
}

const isRunning = ({ node }: ObservedMember): boolean => showsLife(node);

/**
 * Finds outages that produce no error: a cloud that lists none of its machines, and existing hosts that are all
 * unreachable. `recorded` are the machines that belt has created, and `listing` the drivers that list any machine.
 */
export function unreportedOutages(
  recorded: readonly ObservedMember[],
  listing: ReadonlySet<string>,
  owners: ReadonlyMap<string, Group>,
): Outage[] {
  // A cloud can reclaim all spot machines at once, and a machine that never went into service is no loss.
  const isExpected = (seen: ObservedMember): boolean =>
    isRunning(seen) || (owners.get(seen.name)?.spot !== true && (seen.node !== null || seen.setup !== undefined));
  return [...Map.groupBy(recorded, ({ place }) => driverIn(place) ?? '')].flatMap(([scope, members]) => {
    const isHosts = scope === HOSTS_DRIVER;
    const isDown = isHosts
      ? members.every((seen) => seen.machine === 'off' && !isRunning(seen))
      : !listing.has(scope) && members.some(({ machine }) => machine === 'gone');
    if (!isDown || !members.some(isExpected)) return [];
    const names = compressNames(members.map(({ name }) => name));
    const advice = members.some(isRunning)
      ? 'Their nodes are running, so check the account of the credentials'
      : `If they are lost for good, run belt rm --allow-data-loss '${names}'`;
    const why = `${isHosts ? 'none of its hosts responds' : 'it lists none of its machines'} (${names}). ${advice}`;
    return [{ driver: scope, region: null, error: new BeltError('driver_unavailable', why) }];
  });
}

/** Records the current outages, and the end of those that are over. */
export function trackOutages(before: OutageEnds, outages: readonly Outage[], now: number): OutageEnds {
  const ended = Object.entries(before).map(([scope, at]) => [scope, at ?? now] as const);
  return {
    ...Object.fromEntries(ended.filter(([, at]) => now - at < RETENTION_MS)),
    ...Object.fromEntries(outages.map((outage) => [scopeOf(outage), null])),
  };
}

/**
 * Marks a member whose provider is down. An API can return before the machines do, so a member that is not healthy
 * stays marked for its group's `heal.after`.
 */
export function withOutage(
  seen: ObservedMember,
  group: Group | undefined,
  ends: OutageEnds,
  now: number,
): ObservedMember {
  const own = Object.entries(ends).flatMap(([scope, at]) => (isWithin(seen.place, scope) ? [at] : []));
  if (own.includes(null)) return { ...seen, machine: 'unknown', outage: 'ongoing' };
  const { node, machine } = seen;
  const isMissed = node === null ? machine === 'gone' && seen.setup !== undefined : !canTakeWork(node);
  const isEvicted = machine === 'gone' && group?.spot === true;
  const isRecent = own.some((at) => now - (at ?? now) < (group?.heal.afterMs ?? 0));
  return isRecent && isMissed && !isEvicted ? { ...seen, machine: 'unknown', outage: 'ended' } : seen;
}

/** What the loss of a provider does to the quorum. */
export interface ProviderLoss {
  readonly driver: string;
  readonly managers: number;
  readonly keepsQuorum: boolean;
}

/** One entry for each provider of the groups. Empty unless there are several. */
export function providerLosses(groups: readonly Group[]): ProviderLoss[] {
  const managers = new Map<string, number>();
  for (const { regions, layout } of groups)
    for (const [at, driver] of regions.map(driverIn).entries())
      if (driver !== undefined) managers.set(driver, (managers.get(driver) ?? 0) + (layout?.[at] ?? 0));
  const total = [...managers.values()].reduce((sum, count) => sum + count, 0);
  if (managers.size < 2) return [];
  return [...managers].map(([driver, count]) => ({
    driver,
    managers: count,
    keepsQuorum: total - count >= quorumOf(total),
  }));
}
