/** Plans a cluster's network from its state and configuration, and applies the firewall rules. */
import { isDeepStrictEqual } from 'node:util';

import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import type { ClusterState } from '../../state/state.ts';
import type { StateStore } from '../../state/store.ts';
import { canonicalCidr } from '../../net/cidr.ts';
import { INVITATION_PORT, MESH_PORT } from '../../net/ports.ts';
import type { RuleLimits } from '../../planning/network/limits.ts';
import { type Place, placeOf } from '../../planning/network/place.ts';
import type { NetworkKind } from '../../planning/network/refusals.ts';
import { type AccessSettings, type NetworkPlan, planNetwork } from '../../planning/network/plan.ts';
import type { Rule } from '../../planning/network/rules.ts';
import type { Settings } from '../../config/settings.ts';
import type { Machine } from '../../machines/machine.ts';
import type { FirewallOptions } from '../../machines/firewall-options.ts';
import { type Firewalls, accessSettingsOf, type PlannedPlace, type RuleChange } from '../../provision/firewall.ts';
import { noteFirewalls } from '../deferred-work.ts';
import type { Workspace, WorkspaceView } from '../workspace.ts';
import { openLabels, openNodes } from './open-nodes.ts';
import { networkSettings } from './network-settings.ts';
import { agentCache, engineOf, engineSpec, networkKind } from '../swarm-session.ts';
import { requireConfiguredPort } from './data-path-port.ts';
import { isProviderError, queryProvider, spansProviders } from '../provider-outage.ts';
import { openSources, SOURCES_FACT } from '../../planning/invitations/invitation.ts';
import { readFactsCache } from '../facts/cache.ts';
import { type Outage, isDown, nameOfDown } from '../../planning/machines/fleet.ts';

/** The roles that the cluster will have after the operation. */
export interface PlannedRoles {
  /** Machines that are promoted or demoted. */
  readonly managers?: readonly string[];
  readonly leaving?: readonly string[];
  /** Names of machines that become nodes. */
  readonly joining?: readonly string[];
  /** Machines that do not exist yet. */
  readonly plannedMachines?: readonly Machine[];
  /** The new kind of network, if it changes. */
  readonly kind?: NetworkKind;
}

export interface ClusterPlan {
  readonly plan: NetworkPlan;
  /** A phrase that explains the kind of network. */
  readonly why: string;
  readonly places: readonly Place[];
  readonly machines: readonly Machine[];
  /** The firewalls that belt manages, by driver. */
  readonly firewalls: ReadonlyMap<string, Firewalls>;
  /** The machines whose roles change. Empty if the operation concerns the whole cluster. */
  readonly involved: readonly Machine[];
}

/** The clouds whose firewalls belt manages, with their allowed sources and rule limits. */
async function firewallsOf(ctx: WorkspaceView, settings: Settings, machines: readonly Machine[]) {
  const firewalls = new Map<string, Firewalls>();
  const accessByDriver: Record<string, AccessSettings> = {};
  const limits: Record<string, RuleLimits> = {};
  for (const driver of new Set(machines.map((machine) => machine.driver))) {
    const client = await ctx.beside(driver, 'firewalls');
    const options = await ctx.driverOptions(driver, settings);
    if (client === null || options['firewall'] !== true) continue;
    firewalls.set(driver, client);
    limits[driver] = client.limits;
    accessByDriver[driver] = accessSettingsOf(options as unknown as FirewallOptions);
  }
  return { firewalls, accessByDriver, limits };
}

/** Plans for all machines. Missing connectivity is refused only for current and future nodes. */
export async function planCluster(
  ctx: WorkspaceView,
  state: Readonly<ClusterState>,
  roles: PlannedRoles = {},
): Promise<ClusterPlan> {
  const settings = await ctx.settings();
  const network = networkSettings(settings);
  const { rules, peerings } = network;
  const engine = await engineSpec(ctx);
  const machines: Machine[] = [...Object.values(state.machines), ...(roles.plannedMachines ?? [])];
  const leaving = new Set(roles.leaving);
  const { files } = ctx.cluster();
  const cache = agentCache(files);
  const known = networkKind(network, files, machines, engine);
  const { kind, why } = roles.kind === undefined ? known : { kind: roles.kind, why: 'you chose it' };
  const managers = new Set([...cache.managers.map(({ name }) => name), ...(roles.managers ?? [])]);
  const nodes = new Set([...cache.bootstrapped, ...managers, ...(roles.joining ?? [])]);
  const roleOf = ({ name }: Machine): Place['role'] => {
    if (managers.has(name) && !leaving.has(name)) return 'manager';
    return nodes.has(name) ? 'worker' : 'machine';
  };
  const places = machines.map((machine) =>
    placeOf(machine, roleOf(machine), engineOf(machine, engine).kind === 'docker'),
  );
  const { firewalls, accessByDriver, limits } = await firewallsOf(ctx, settings, machines);
  const invited =
    firewalls.size === 0 ? [] : openSources(readFactsCache(ctx).facts[SOURCES_FACT]?.value, ctx.ports.now());
  const input = {
    kind,
    rules: { ...rules, controller: state.hasController === true, invited },
    accessByDriver,
    peerings,
    limits,
  };
  const all = planNetwork({ ...input, places });
  const members = planNetwork({ ...input, places: places.filter(({ role }) => role !== 'machine') });
  // Rules are created for all machines, and all count towards the cloud's limit.
  const refusals = [
    ...members.refusals.filter(({ code }) => code !== 'rule_limit'),
    ...all.refusals.filter(({ code }) => code === 'rule_limit'),
  ];
  const changing = new Set([...leaving, ...(roles.managers ?? []), ...(roles.joining ?? [])]);
  const involved = machines.filter(({ name }) => changing.has(name));
  return { plan: { ...all, refusals }, why, places, machines, firewalls, involved };
}

/** Throws the plan's first refusal, with the number of further ones. */
export function refusePlan({ refusals }: NetworkPlan): void {
  const [first] = refusals;
  if (first === undefined) return;
  const more = refusals.length > 1 ? ` (and ${refusals.length - 1} more; see belt network)` : '';
  throw new BeltError('config', `${first.message}${more}`, { hint: first.hint });
}

/** Plans the network after an operation, without changing anything. Throws `config` if nodes could not connect. */
export async function planPaths(ctx: WorkspaceView, store: StateStore, roles: PlannedRoles): Promise<ClusterPlan> {
  const planned = await planCluster(ctx, store.state, roles);
  refusePlan(planned.plan);
  return planned;
}

/** Refuses machines without a network path, then applies firewall rules, if any, before agents or engines connect. */
export async function openPaths(
  ctx: WorkspaceView,
  store: StateStore,
  roles: PlannedRoles,
  options?: RuleOptions,
): Promise<RuleChange[]> {
  const planned = await planCluster(ctx, store.state, roles);
  refusePlan(planned.plan);
  return applyRules(ctx, store, planned, options);
}

/** Removes the addresses of destroyed machines from the firewalls of other networks. A failure is only a warning. */
export async function closePaths(ctx: WorkspaceView, store: StateStore, destroyed: readonly Machine[]): Promise<void> {
  const networks = new Set(Object.values(store.state.machines).map(({ network }) => network));
  if (!destroyed.some(({ network }) => [...networks].some((other) => other !== network))) return;

  const update = async (): Promise<readonly Outage[]> =>
    (await applyAvailableRules(ctx, store, await planCluster(ctx, store.state), { isRecovery: true })).failures;
  const result = await update().catch(failureIn);
  for (const { message } of isBeltError(result) ? [result] : result.map(({ error }) => error))
    ctx.tell(
      'left_behind',
      `A firewall may still admit the destroyed machines' addresses: ${message}. Run belt network apply.`,
    );
}

/** Like {@link openPaths}, for a command that holds no lock. Takes the lock only if there are rules to change. */
export async function updateFirewalls(ctx: Workspace, roles: PlannedRoles): Promise<void> {
  const planned = await planCluster(ctx, ctx.cluster().state, roles);
  refusePlan(planned.plan);
  if (planned.firewalls.size > 0) await ctx.change(({ store }) => applyRules(ctx, store, planned));
}

/** Moves the service ports that `open_on` ties to a label, after labels or reachable managers have changed. */
export async function syncServicePorts(ctx: WorkspaceView, store: StateStore): Promise<RuleChange[]> {
  const before = store.state.openNodes;
  const now = await openNodes(ctx, store);
  return isDeepStrictEqual([...now], before) ? [] : openPaths(ctx, store, {});
}

/** Like {@link syncServicePorts}, for a command that holds no lock. Takes the lock only if `open_on` is set. */
export async function syncServicePortsWithLock(ctx: Workspace): Promise<RuleChange[]> {
  return (await openLabels(ctx)).size === 0 ? [] : ctx.change(({ store }) => syncServicePorts(ctx, store));
}

export const serviceRulesOf = ({ networks }: NetworkPlan): string[] =>
  [...new Set(networks.flatMap(({ rules }) => rules.filter(isService).flatMap(textsOf)))].sort();

/** Records and returns the service port rules before they are applied, so a crash cannot leave an untracked rule. */
export async function recordRules(store: StateStore, plan: NetworkPlan): Promise<string[]> {
  const recorded = store.state.openedRules;
  const opened = serviceRulesOf(plan);
  const both = [...new Set([...recorded, ...opened])];
  if (both.length > recorded.length)
    await store.change((state) => {
      state.openedRules = both;
    });
  return opened;
}

/** The time limit for one provider's rules in a cluster with several providers, ms. */
const RULES_MS = 120_000;
/** The limit for a region that would delay an urgent operation, ms. A failing region may answer only queries. */
const URGENT_RULES_MS = 10_000;

interface RuleOptions {
  /** Every outage is only a warning. */
  readonly isRecovery?: boolean;
  /** The quorum waits for this update, so a region without an involved machine gets little time. */
  readonly isUrgent?: boolean;
}

type Scope = Pick<Outage, 'driver' | 'region'>;

/** Whether the operation continues if this provider or region is unavailable. */
const isOptional = ({ involved }: ClusterPlan, scope: Scope, { isRecovery = false }: RuleOptions): boolean =>
  isRecovery || (involved.length > 0 && !involved.some((machine) => isDown([scope], machine)));

/**
 * Applies the planned firewall rules, and records those for service ports. An operation on groups with several
 * providers only warns if one of them fails, because its later rounds repeat the update. Other operations only warn
 * about the outage of a provider or region that has none of their machines.
 */
export async function applyRules(
  ctx: WorkspaceView,
  store: StateStore,
  planned: ClusterPlan,
  options: RuleOptions = {},
): Promise<RuleChange[]> {
  const { changes, failures } = await applyAvailableRules(ctx, store, planned, options);
  for (const failure of failures) {
    const { error } = failure;
    if (!spansProviders(ctx) && !(error.code === 'driver_unavailable' && isOptional(planned, failure, options)))
      throw firewallError(failure);
    warnAboutFirewall(ctx, `on ${nameOfDown(failure)}`, error);
  }
  return changes;
}

function firewallError(failure: Outage): BeltError {
  const { error } = failure;
  if (error.code !== 'driver_unavailable') return error;
  const message = `Failed to update the firewall on ${nameOfDown(failure)}: ${error.message}`;
  return new BeltError(error.code, message, { cause: error, hint: error.hint ?? { rerun: true } });
}

export function warnAboutFirewall(ctx: WorkspaceView, where: string, { message }: BeltError): void {
  ctx.tell(
    'driver_silent',
    `Failed to update the firewall ${where}, so it may block new nodes until the controller or belt network apply updates it: ${message}`,
  );
}

/** Applies the rules in every provider and region that accepts them, and returns the failures of the others. */
export async function applyAvailableRules(
  ctx: WorkspaceView,
  store: StateStore,
  planned: ClusterPlan,
  options: RuleOptions = {},
): Promise<{ readonly changes: RuleChange[]; readonly failures: readonly Outage[] }> {
  const changes: RuleChange[] = [];
  const failures: Outage[] = [];
  if (planned.firewalls.size === 0) {
    noteFirewalls(ctx, []);
    return { changes, failures };
  }
  await requireConfiguredPort(ctx);
  const { tag } = ctx.cluster();
  const opened = await recordRules(store, planned.plan);
  const both = store.state.openedRules;
  const open = await openNodes(ctx, store);

  const applyIn = async (client: Firewalls, scope: Scope, places: PlannedPlace[]): Promise<RuleChange[]> => {
    const apply = (signal: AbortSignal): Promise<RuleChange[]> => client.apply(tag, places, both, signal);
    const maySkip = spansProviders(ctx) || isOptional(planned, scope, options);
    const hasOtherRegions = planned.machines.some((machine) => !isDown([scope], machine));
    const isBystander = scope.region !== null && !planned.involved.some((machine) => isDown([scope], machine));
    const outage = ctx.outages(scope.driver).of(scope.region);
    if (maySkip && isBystander && outage !== undefined) throw outage;

    if (scope.region !== null && (maySkip || hasOtherRegions))
      await client.checkRegion?.(tag, scope.region, ctx.signal);
    if (!maySkip) return apply(ctx.signal);
    const leastMs = options.isUrgent && isBystander ? URGENT_RULES_MS : RULES_MS;
    return queryProvider(ctx, scope.driver, apply, { leastMs, region: scope.region });
  };
  for (const [driver, client] of planned.firewalls) {
    for (const [region, places] of byRegion(client, placesFor(driver, planned, open))) {
      try {
        changes.push(...(await applyIn(client, { driver, region }, places)));
      } catch (error) {
        if (!isProviderError(error) || ctx.signal.aborted) throw error;
        failures.push({ driver, region, error });
      }
    }
  }

  noteFirewalls(ctx, failures);
  if (failures.length === 0 && opened.length < both.length)
    await store.change((state) => {
      state.openedRules = opened;
    });
  return { changes, failures };
}

/** The places of each `apply`. The key is null for a cloud whose firewalls span its regions. */
export const byRegion = (client: Firewalls, places: PlannedPlace[]): Map<string | null, PlannedPlace[]> =>
  client.checkRegion === undefined ? new Map([[null, places]]) : Map.groupBy(places, ({ region }) => region);

/** A driver's networks and their members. `open` names the nodes that have service ports open. */
export function placesFor(
  driver: string,
  { plan, machines, places }: Pick<ClusterPlan, 'plan' | 'machines' | 'places'>,
  open: ReadonlySet<string>,
): PlannedPlace[] {
  const managers = new Set(places.filter(({ role }) => role === 'manager').map(({ name }) => name));
  const networks = plan.networks.filter((one) => one.driver === driver);
  return networks.map(({ region, network, rules }) => {
    const members = machines.filter((one) => one.driver === driver && one.network === network);
    return {
      region,
      network,
      rules,
      machines: members,
      managers: members.filter(({ name }) => managers.has(name)),
      labelled: members.filter(({ name }) => open.has(name)),
    };
  });
}

/** Some clouds cannot tag these rules as belt's, so belt records them. */
const isService = (rule: Rule): boolean =>
  rule.isForService === true || rule.first === MESH_PORT || rule.first === INVITATION_PORT;

/** Formats a rule as `tcp 80 0.0.0.0/0`. A rule for all addresses also gets its IPv6 form. */
function textsOf({ protocol, first, last, sources }: Rule): string[] {
  const ports = `${protocol} ${first === last ? first : `${first}-${last}`}`;
  return sources.flatMap((source) => {
    if (source.kind === 'members') return [];
    const block = canonicalCidr(source.cidr);
    return block === '0.0.0.0/0' ? [`${ports} ${block}`, `${ports} ::/0`] : [`${ports} ${block}`];
  });
}
