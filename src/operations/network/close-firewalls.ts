/** Removes the firewall rules that the settings no longer have, and reads the firewalls back. */
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError, cmd } from '../../errors.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { SETTING_WORK } from '../../planning/facts/withdrawals.ts';
import { compressNames } from '../../range/compress.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import {
  compareFirewalls,
  confirmFirewallChanges,
  driversWithoutAllowFrom,
  type FirewallComparison,
  hasFirewalls,
  LISTED_MS,
  syncFirewalls,
} from '../../workspace/sync-firewalls.ts';
import { unfinishedWork } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findSurplusMembers, repairHostRules } from '../hosts/host-rules.ts';

const surplusIn = ({ changes }: FirewallComparison): string[] => changes.flatMap(({ removed }) => removed);

const unfinished = (message: string): BeltError => new BeltError('partly', message, { hint: cmd`belt access finish` });

const isNarrowed = (ws: Workspace, key: string): boolean =>
  Object.keys(unfinishedWork(ws)).some((work) => work.startsWith(SETTING_WORK) && work.endsWith(key));

/** Changes the regions that answer, and returns the comparison afterwards. */
async function closeRegions(ws: Workspace): Promise<FirewallComparison> {
  const before = await compareFirewalls(ws);
  if (surplusIn(before).length === 0) return before;

  await confirmFirewallChanges(ws, before.changes);
  await syncFirewalls(ws, { toleratesOutages: true });
  const isClosed = (after: FirewallComparison): boolean => surplusIn(after).length === 0;
  return pollUntil(() => compareFirewalls(ws), isClosed, { forMs: LISTED_MS }, ws.signal);
}

/** Returns why a cloud may still have a removed rule, or null. */
async function closeClouds(ws: Workspace): Promise<BeltError | null> {
  if (!hasFirewalls(ws)) return null;

  const after = await closeRegions(ws);
  const [unread] = after.unread;
  if (unread !== undefined)
    return unfinished(`The firewall on ${unread.place} may still have its former rules: ${unread.why}`);
  if (surplusIn(after).length > 0) return unfinished(`The firewall still admits ${surplusIn(after).join(', ')}`);

  const unset = isNarrowed(ws, 'allow_from') ? await driversWithoutAllowFrom(ws) : [];
  if (unset.length === 0) return null;
  return new BeltError('partly', `Without allow_from, ${unset.join(', ')} still admits the former addresses`, {
    hint: cmd`belt cluster update allow_from=me`,
  });
}

/** Returns why a server may still admit a removed address, or null. */
async function closeServers(ws: Workspace): Promise<BeltError | null> {
  const hasServers = Object.values(ws.cluster().state.machines).some(({ driver }) => usesOwnServers(driver));
  if (!hasServers || !isNarrowed(ws, 'member_addresses') || !(await hasSwarm(ws))) return null;

  await repairHostRules(ws);
  const { admitted, unread } = await withSwarm(ws, ws.cluster(), (swarm) => findSurplusMembers(ws, swarm));
  const names = [...unread, ...admitted.values().flatMap(({ names, isWanted }) => (isWanted ? [] : names))];
  if (names.length === 0) return null;
  return unfinished(`The firewall on ${compressNames([...new Set(names)])} may still admit a former member address`);
}

/** Asks before it locks this computer out. Throws `partly` while a firewall may still have a removed rule. */
export async function closeFirewalls(ws: Workspace): Promise<void> {
  // The clouds come last, because their rules may block this computer.
  const onServers = await closeServers(ws);
  const failure = (await closeClouds(ws)) ?? onServers;
  if (failure !== null) throw failure;
}
