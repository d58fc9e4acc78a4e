/** Compares the clouds' firewalls with the settings, and changes them. */
import { inForce } from '../config/settings.ts';
import { failureIn, isBeltError } from '../errors.ts';
import { DRIVERS } from '../../drivers/registry.ts';
import { scopeOf } from '../planning/groups/outages.ts';
import type { NetworkPlan } from '../planning/network/plan.ts';
import type { PlannedPlace, RuleChange } from '../provision/firewall.ts';
import { record } from '../state/machine-records.ts';
import { currentFleet } from './inventory/clouds.ts';
import { queryProvider } from './provider-outage.ts';
import type { Workspace, WorkspaceView } from './workspace.ts';
import { confirmAccess } from './network/confirm-access.ts';
import {
  applyRules,
  byRegion,
  placesFor,
  planCluster,
  recordRules,
  refusePlan,
  serviceRulesOf,
} from './network/network-plan.ts';
import { readOpenNodes } from './network/open-nodes.ts';
import { clusterExists } from '../state/cluster.ts';

export const hasFirewalls = (ws: WorkspaceView): boolean =>
  clusterExists(ws.home, ws.clusterName) &&
  Object.values(ws.cluster().state.machines).some(({ driver }) => DRIVERS[driver]?.firewalls !== undefined);

/** The service ports of the stored settings. Invalid settings have opened none. */
async function storedServiceRules(ws: WorkspaceView): Promise<string[]> {
  const stored = await planCluster(ws.with({ declared: undefined }), ws.cluster().state).catch(failureIn);
  return isBeltError(stored) ? [] : serviceRulesOf(stored.plan);
}

/**
 * Call it before the settings change. Some clouds cannot mark a rule as belt's, and this folder may not be the one that has
 * added it.
 */
export async function rememberRules(ws: Workspace): Promise<void> {
  if (!hasFirewalls(ws)) return;

  const stored = await planCluster(ws.with({ declared: undefined }), ws.cluster().state).catch(failureIn);
  if (!isBeltError(stored)) await ws.change(({ store }) => recordRules(store, stored.plan));
}

/** A provider or region whose rules are unknown. */
export interface UnreadFirewall {
  readonly place: string;
  readonly why: string;
}

/** How long a cloud may take to list a new firewall or a changed rule, ms. */
export const LISTED_MS = 15_000;

/** A provider or region that has answered, with its planned rules. */
interface ReadFirewall {
  readonly place: string;
  readonly places: readonly PlannedPlace[];
  readonly changes: readonly RuleChange[];
}

export interface FirewallComparison {
  readonly read: readonly ReadFirewall[];
  readonly changes: readonly RuleChange[];
  readonly unread: readonly UnreadFirewall[];
}

/** What {@link syncFirewalls} would change. The providers and regions that are `unavailable` are not asked. */
export async function compareFirewalls(
  ws: WorkspaceView,
  unavailable: readonly string[] = [],
): Promise<FirewallComparison> {
  if (!hasFirewalls(ws)) return { read: [], changes: [], unread: [] };

  const { state, tag } = ws.cluster();
  const planned = await planCluster(ws, state);
  const recorded = [...state.openedRules, ...(await storedServiceRules(ws))];
  const open = new Set(await readOpenNodes(ws, state));

  const read: ReadFirewall[] = [];
  const unread: UnreadFirewall[] = [];
  for (const [driver, client] of planned.firewalls)
    for (const [region, places] of byRegion(client, placesFor(driver, planned, open))) {
      const place = scopeOf({ driver, region });
      if (unavailable.includes(driver) || unavailable.includes(place)) {
        unread.push({ place, why: 'it is unavailable' });
        continue;
      }

      const compare = (signal: AbortSignal): Promise<RuleChange[]> => client.compare(tag, places, recorded, signal);
      const found = await queryProvider(ws, driver, compare, { region }).catch(failureIn);
      if (!isBeltError(found)) read.push({ place, places, changes: found });
      // A failing region may answer with any error, and must not keep the others from changing.
      else if (found.code === 'driver_unavailable' || (region !== null && found.code.startsWith('driver')))
        unread.push({ place, why: found.message });
      else throw found;
    }
  return { read, changes: read.flatMap(({ changes }) => changes), unread };
}

/** The clouds in which belt leaves the operators' rules as they are. */
export async function driversWithoutAllowFrom(ws: WorkspaceView): Promise<string[]> {
  const settings = await ws.settings();
  const drivers = new Set(Object.values(ws.cluster().state.machines).map(({ driver }) => driver));
  return [...drivers].filter(
    (driver) =>
      DRIVERS[driver]?.firewalls !== undefined &&
      inForce(settings, driver, 'firewall')?.value !== false &&
      (settings.blocks[driver]?.['allow_from'] ?? settings.top.allow_from) === undefined,
  );
}

/** Asks first if the change would lock this computer out. */
export async function confirmFirewallChanges(ws: Workspace, changes: readonly RuleChange[]): Promise<void> {
  const sshSourcesIn = (rules: readonly string[]): string[] =>
    rules.flatMap((rule) => /^tcp 22 ([\d./]+)$/.exec(rule)?.[1] ?? []);
  await confirmAccess(ws, {
    former: sshSourcesIn(changes.flatMap(({ removed }) => removed)),
    settings: await ws.settings(),
  });
}

function refuseOverLimit(plan: NetworkPlan): void {
  refusePlan({ ...plan, refusals: plan.refusals.filter(({ code }) => code === 'rule_limit') });
}

/** Throws `config` if {@link syncFirewalls} would refuse the rules of the recorded machines. */
export async function refuseRuleLimit(ws: WorkspaceView): Promise<void> {
  if (hasFirewalls(ws)) refuseOverLimit((await planCluster(ws, ws.cluster().state)).plan);
}

/** Applies the rules for the machines that the clouds list now. Throws `config` if a cloud would reject them. */
export function syncFirewalls(ws: Workspace, { toleratesOutages = false } = {}): Promise<RuleChange[]> {
  return ws.change(async ({ store }) => {
    const { machines, strangers } = await currentFleet(ws, ws.cluster(store));
    const known = machines.filter((machine) => machine.status !== 'unknown' && !strangers.includes(machine));
    await store.change((state) => {
      for (const machine of known) record(state, machine);
    });

    const planned = await planCluster(ws, store.state);
    refuseOverLimit(planned.plan);
    return applyRules(ws, store, planned, { isRecovery: toleratesOutages });
  });
}
