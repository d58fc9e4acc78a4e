/** Plans the changes of a cluster file: its steps, and the machines and price before and after. */
import { existsSync } from 'node:fs';

import { usesOwnServers } from '../../machines/driver-traits.ts';
import { readUserText } from '../../files/user-text.ts';
import { forecast } from '../../planning/groups/forecast.ts';
import { ownersOf } from '../../planning/groups/group.ts';
import type { ObservedMember, Wait } from '../../planning/groups/observed-state.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { type ConfigChange, declaredConfig } from '../../config/cluster-file.ts';
import { type Step, StepList } from '../../planning/steps/step.ts';
import { commandAfterApply } from '../declaration/config-follow-up.ts';
import { estimateOf } from '../orders/create-cost.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { duplicateReason } from '../groups/duplicates.ts';
import type { Observation } from '../groups/observe.ts';
import type { GroupContext } from '../groups/context.ts';
import { openContext } from './open-context.ts';
import { withDataProtection } from '../groups/protect-data.ts';
import { checkHooks, hookedSteps } from '../../workspace/hooks.ts';
import { checkUserData } from '../orders/user-data.ts';
import { withSizes } from '../groups/group-sizes.ts';
import { type ProviderLoss, providerLosses } from '../../planning/groups/outages.ts';
import { declaredDrivers, driverIn } from '../../planning/groups/providers.ts';
import { orderable, orderedAt } from '../groups/offers.ts';
import { type PlanPrices, planPrices } from './plan-prices.ts';
import { clusterChanges } from '../declaration/declared-facts.ts';
import { planKinds, totalPrice } from './plan-kinds.ts';
import type { KindPlan } from '../declaration/resource-kind.ts';
import type { ResourceChange } from '../declaration/resource-kind.ts';
import { refuseRunningCluster } from '../hosts/running-cluster.ts';
import { describeRelease } from '../hosts/uninstall-hosts.ts';
import { hostSteps, observeWithHosts } from './plan-hosts.ts';
import { warnAboutPlannedQuotas } from './plan-quotas.ts';
import { type GroupSpec, groupSpecs } from './plan-specs.ts';
import { explainPlacement } from '../../planning/topology/explain.ts';
import { listClusters } from '../../state/find-home.ts';
import { joinersIn, planMeshMigration, warnOfMigration } from '../upgrade/secure-network.ts';
import { actsOfRounds } from '../groups/round-consent.ts';
import { planNotices } from './plan-notices.ts';
import { planDigest } from './plan-digest.ts';

export interface GroupsPlan extends PlanPrices {
  readonly cluster: string;
  /** Identifies the file and its changes for `--expect` (plan-digest.ts). */
  readonly digest: string;
  readonly groups: readonly GroupSpec[];
  readonly steps: readonly Step[];
  /** What the steps wait for, and what remains after them, such as paused groups and limits. */
  readonly waits: readonly Wait[];
  /** The configuration keys that change. `next` is the command that applies a change to existing machines. */
  readonly configuration: readonly (ConfigChange & { readonly next: string | null })[];
  /** The settings that no driver uses, or that leave existing machines as they are. They are no differences. */
  readonly notices: readonly string[];
  /** The changes of all resource kinds. */
  readonly resources: readonly ResourceChange[];
  readonly loadBalancers: NonNullable<KindPlan['details']>['loadBalancers'];
  /** Machines that belong to no group, and are not changed. */
  readonly others: readonly string[];
  readonly machines: { readonly before: number; readonly after: number };
  /** Whether the quorum survives the loss of each provider. Empty unless the groups use several. */
  readonly providers: readonly ProviderLoss[];
  /** The minimum time to create the machines under the cloud's rate limits, ms. Null if it has none. */
  readonly leastMs: number | null;
}

export const hasChanges = ({ steps, configuration, resources }: GroupsPlan): boolean =>
  steps.length + configuration.length + resources.length > 0;

/** Throws `config` with all errors of the file, `no_quorum`, and driver errors. */
export async function planGroups(ws: Workspace, file?: string, force = false): Promise<GroupsPlan> {
  const declared = await openContext(ws, file);
  declared.groupState.resumeRestored();
  const { ctx, observation } = await observeWithHosts(declared);
  return planObserved(ctx, observation, force, await planKinds(ctx, observation.observed));
}

/** Plans from a state that was just observed. */
export async function planObserved(
  ctx: GroupContext,
  observation: Observation,
  force: boolean,
  kinds: readonly KindPlan[] = [],
): Promise<GroupsPlan> {
  const { observed, surplus } = observation;
  const { ws, desired, groupState } = await withSizes(ctx, observed);
  const rules = { now: groupState.now(ws.ports), attended: true, force, allowDataLoss: ws.choice.allowDataLoss };
  const { history } = groupState.current;
  const planned = await withDataProtection(ws, observed, { ...desired, history }, (state) =>
    forecast(desired, state, history, rules, { throughWaits: true }),
  );
  const { steps, waits, observed: after } = planned;
  const duplicates = surplus.map(({ name }) => name);
  const finalNames = [...after.members.keys()];
  const created = steps.filter((step) => step.do === 'create').flatMap(({ on }) => on);
  if (observed.voters.length === 0 && declaresOwnServers(ctx)) await refuseRunningCluster(ws);
  const leastMs = await checkOrders(
    ctx,
    created.flatMap((name) => after.members.get(name) ?? []),
  );
  checkHooks(ws, hookedSteps(steps));
  await warnAboutPlannedQuotas(ctx, steps, after.members);
  await warnAboutRisks(ctx);
  warnAboutPlacement(ctx, steps);
  warnAboutOtherClusters(ws);
  const migration = await planMeshMigration(ws, joinersIn(steps));
  if (migration !== null) await warnOfMigration(ws, migration);
  const dropped = new StepList(after.voters, after.reachable);
  dropped.add('destroy', [...new Set(duplicates)], duplicateReason(surplus));
  const changes = await clusterChanges(ctx, declaredConfig(configContent(ctx), ctx.config).changes);
  const remainingNodes = finalNames.filter((name) => (observed.members.get(name)?.node ?? null) !== null);
  const owners = ownersOf(desired.groups);
  const isOwned = ({ name }: { readonly name: string }): boolean => owners.has(name);
  const machines = {
    before: [...observed.members.values(), ...surplus.map(({ name, datacenter: place }) => ({ name, place }))].filter(
      isOwned,
    ),
    after: [...after.members.values()].filter(isOwned),
  };
  const all = [
    ...(migration?.steps ?? []),
    ...hostSteps(ctx, steps, after),
    ...steps.map((step) => describeRelease(ws, step)),
    ...dropped.steps,
  ];
  return {
    cluster: ws.clusterName,
    digest: planDigest(ctx, { steps: all, acts: actsOfRounds(steps, observation, surplus), kinds }),
    groups: groupSpecs(ctx, steps),
    steps: all,
    waits: [...waits, ...kinds.flatMap((kind) => kind.waits ?? [])],
    configuration: [
      ...changes.map((change) => ({ ...change, next: commandAfterApply(change.key, remainingNodes) })),
      ...kinds.flatMap(({ configuration = [] }) => configuration).map((change) => ({ ...change, next: null })),
    ],
    notices: await planNotices(ctx, {
      steps: all,
      changed: changes.map(({ key }) => key),
      machines: observation.machines,
    }),
    resources: kinds.flatMap(({ changes }) => changes),
    loadBalancers: kinds.flatMap(({ details }) => details?.loadBalancers ?? []),
    others: [...observed.members.keys()].filter((name) => !owners.has(name)),
    machines: { before: machines.before.length, after: machines.after.length },
    ...planPrices(desired, machines, totalPrice(kinds)),
    providers: providerLosses(desired.groups),
    leastMs,
  };
}

const declaresOwnServers = ({ offers }: GroupContext): boolean =>
  [...offers.values()].flat().some(({ driver }) => usesOwnServers(driver));

/** The warnings of `belt swarm form`, for a plan that changes the managers. */
function warnAboutPlacement({ ws, desired }: GroupContext, steps: readonly Step[]): void {
  if (!steps.some((step) => ['init', 'promote', 'demote'].includes(step.do))) return;
  const placement = desired.groups.flatMap(({ regions, layout }) =>
    (layout ?? []).map((managers, at) => ({ datacenter: regions[at] ?? '', managers })),
  );
  if (placement.length > 0)
    for (const warning of explainPlacement(placement).warnings) ws.tell('weak_placement', warning);
}

/** An edit of `cluster:` renames nothing, and plans a second set of machines. */
function warnAboutOtherClusters(ws: Workspace): void {
  if (clusterExists(ws.home, ws.clusterName)) return;
  const others = listClusters(ws.home);
  if (others.length > 0)
    ws.tell(
      'other_cluster',
      `${ws.clusterName} is a new cluster. The machines of ${others.join(', ')} stay as they are, and remain billed.`,
    );
}

async function warnAboutRisks({ ws, declared, groupState }: GroupContext): Promise<void> {
  for (const [name, { role, spot }] of Object.entries(declared.groups))
    if (role === 'manager' && spot)
      ws.tell(
        'weak_placement',
        `Group ${name} runs the managers on spot machines. The cloud can reclaim all of them at once, and the cluster must then be restored from a backup.`,
      );
  if (!clusterExists(ws.home, ws.clusterName) || ws.cluster().state.hasController !== true) return;
  const { driver } = await ws.settings();
  const { groups: applied } = groupState.current;
  const added = declaredDrivers(declared.groups, driver).filter(
    (one) => !usesOwnServers(one) && !declaredDrivers(applied, driver).includes(one),
  );
  if (added.length > 0)
    ws.tell(
      'controller_problem',
      `The controller requires access to ${added.join(', ')}. Run belt controller install after belt apply.`,
    );
}

/** The text of the cluster's configuration, or an empty string if it has none. */
export function configContent({ ws }: Pick<GroupContext, 'ws'>): string {
  const { config } = clusterFiles(ws.home, ws.clusterName);
  return existsSync(config) ? readUserText(config) : '';
}

/** Checks the user data for each driver of the new machines. Returns the least time to create them, or null. */
async function checkOrders({ ws, offers }: GroupContext, created: readonly ObservedMember[]): Promise<number | null> {
  const all = orderable([...offers.values()].flat());
  let leastMs: number | null = null;
  for (const [driver, members] of Map.groupBy(created, ({ place }) => driverIn(place))) {
    const requested = all.find((offer) => driver === undefined || offer.driver === driver)?.asked;
    if (requested === undefined) continue;
    await checkUserData(ws, requested);
    const estimate = await estimateOf(
      requested.driver.name,
      requested.options,
      members.map(({ name, place }) => orderedAt(name, place)),
    );
    if (estimate !== null) leastMs = (leastMs ?? 0) + estimate.leastMs;
  }
  return leastMs;
}
