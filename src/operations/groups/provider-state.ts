/** What a cluster remembers about its providers: outages, last known prices, and firewall updates. */
import { hash } from 'node:crypto';
import * as v from 'valibot';

import type { Group } from '../../planning/groups/group.ts';
import type { ObservedState, Wait } from '../../planning/groups/observed-state.ts';
import { type OutageEnds, trackOutages } from '../../planning/groups/outages.ts';
import { ClusterRecord } from '../../swarm/records/cluster-record.ts';
import { applyAvailableRules, planCluster } from '../../workspace/network/network-plan.ts';
import { spansProviders } from '../../workspace/provider-outage.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { nameOfDown, type Outage } from '../../planning/machines/fleet.ts';

const Stored = v.object({
  outages: v.record(v.string(), v.nullable(v.number())),
  /** The hourly price of one machine, by `group driver`. It keeps `limits.price` in force during an outage. */
  prices: v.record(v.string(), v.number()),
  /** A digest of the nodes that all firewalls were last updated for. */
  firewalls: v.string(),
});
type Stored = v.InferOutput<typeof Stored>;

const EMPTY: Stored = { outages: {}, prices: {}, firewalls: '' };
const record = new ClusterRecord<Stored>('providers', Stored, { empty: EMPTY });

const read = (ws: Workspace): Promise<Stored> => withSwarm(ws, ws.cluster(), (swarm) => record.value(swarm));

export async function lastKnownPrice(ws: Workspace, group: string, driver: string): Promise<number | null> {
  return (await read(ws)).prices[`${group} ${driver}`] ?? null;
}

/** Returns the current and the recent outages. Stores them and the groups' prices if the lease is held. */
export async function recordOutages(
  ws: Workspace,
  groups: readonly Group[],
  outages: readonly Outage[],
  now: number,
): Promise<OutageEnds> {
  const prices = groups.flatMap(({ name, prices: own = {} }) =>
    Object.entries(own).flatMap(([driver, { perHour }]) => (perHour === null ? [] : [[`${name} ${driver}`, perHour]])),
  );
  const change = (stored: Stored): Stored => ({
    ...stored,
    outages: trackOutages(stored.outages, outages, now),
    prices: Object.fromEntries(prices),
  });
  const written =
    ws.choice.leased === true ? await withSwarm(ws, ws.cluster(), (swarm) => record.update(swarm, change)) : null;
  return (written ?? change(await read(ws))).outages;
}

/** Updates the firewalls of providers that were unavailable when nodes changed. Returns a wait for each failure. */
export async function catchUpFirewalls(ws: Workspace, { voters, members }: ObservedState): Promise<Wait[]> {
  if (voters.length === 0 || !spansProviders(ws)) return [];
  const { machines } = ws.cluster().state;
  const joining = [...members.values()].flatMap(({ name, node }) => (node === null ? [] : [name])).sort();
  const facts = joining.map((name) => [name, machines[name]?.publicIpv4, voters.includes(name)]);
  const firewalls = hash('sha256', JSON.stringify(facts));
  if ((await read(ws)).firewalls === firewalls) return [];
  const { failures } = await ws.change(async ({ store }) =>
    applyAvailableRules(ws, store, await planCluster(ws, store.state, { joining, managers: voters })),
  );
  if (failures.length === 0)
    await withSwarm(ws, ws.cluster(), (swarm) => record.update(swarm, (stored) => ({ ...stored, firewalls })));
  return failures.map((failure) => ({
    group: null,
    why: `Failed to update the firewall on ${nameOfDown(failure)}: ${failure.error.message}`,
    forMs: null,
    next: 'belt network apply',
  }));
}
