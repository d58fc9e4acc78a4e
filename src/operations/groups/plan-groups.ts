/** Plans the changes of a cluster file: its steps, and the machines and price before and after. */
import { existsSync } from 'node:fs';

import { readUserText } from '../../files/user-text.ts';
import { forecast } from '../../planning/groups/forecast.ts';
import { ownersOf } from '../../planning/groups/group.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { clusterFiles } from '../../state/cluster.ts';
import { type ConfigChange, declaredConfig } from '../../config/cluster-file.ts';
import { type Step, StepList } from '../../planning/steps/step.ts';
import { followUpCommand } from '../cluster/config-follow-up.ts';
import type { Asked } from '../machines/create-request.ts';
import { estimateOf } from '../machines/create-cost.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { duplicateReason } from './duplicates.ts';
import { type Observation, observe } from './observe.ts';
import { openContext, type GroupContext } from './context.ts';
import { sparingData } from './spare-data.ts';
import { checkHooks, hookedSteps } from '../../workspace/hooks.ts';
import { checkUserData } from '../machines/user-data.ts';
import { type BalancersPlan, planLoadBalancers } from '../load-balancers/reconcile.ts';
import { declaredScheduleChange } from '../backups/schedule.ts';
import { withSizes } from '../autoscaling/group-sizes.ts';

export interface GroupsPlan {
  readonly cluster: string;
  readonly steps: readonly Step[];
  /** What remains after the steps: paused groups, limits, and unhealthy machines that are not replaced yet. */
  readonly waits: readonly Wait[];
  /** The configuration keys that change. `next` is the command that applies a change to existing machines. */
  readonly configuration: readonly (ConfigChange & { readonly next: string | null })[];
  readonly loadBalancers: BalancersPlan['changes'];
  /** Machines that belong to no group, and are not changed. */
  readonly others: readonly string[];
  readonly machines: { readonly before: number; readonly after: number };
  /** The hourly price of all groups and load balancers, or null if a price is unknown. */
  readonly price: { readonly before: number; readonly after: number } | null;
  /** The minimum time to create the machines under the cloud's rate limits, ms. Null if it has none. */
  readonly leastMs: number | null;
}

export const hasChanges = ({ steps, configuration, loadBalancers }: GroupsPlan): boolean =>
  steps.length + configuration.length + loadBalancers.length > 0;

/** Throws `config` with all errors of the file, `no_quorum`, and driver errors. */
export async function planGroups(ws: Workspace, file?: string, force = false): Promise<GroupsPlan> {
  const ctx = await openContext(ws, file);
  ctx.groupState.resumeRestored();
  return planObserved(ctx, await observe(ctx), force);
}

/** Plans from a state that was just observed. */
export async function planObserved(
  ctx: GroupContext,
  { world, surplus }: Pick<Observation, 'world' | 'surplus'>,
  force: boolean,
): Promise<GroupsPlan> {
  const { ws, desired, requests, groupState } = await withSizes(ctx, world);
  const rules = { now: groupState.now(ws.ports), attended: true, force, allowDataLoss: ws.choice.allowDataLoss };
  const { history } = groupState.current;
  const planned = await sparingData(ws, world, { ...desired, history }, (seen) =>
    forecast(desired, seen, history, rules),
  );
  const { steps, waits, observed: after } = planned;
  const doubles = surplus.map(({ name }) => name);
  const later = [...after.members.keys()];
  const created = steps.filter((step) => step.do === 'create').flatMap(({ on }) => on);
  const [first] = requests.values();
  if (first !== undefined && created.length > 0) await checkUserData(ws, first);
  checkHooks(ws, hookedSteps(steps));
  const estimate = first === undefined ? null : await estimateFor(first, created);
  const dropped = new StepList(after.voters, after.reachable);
  dropped.add('destroy', [...new Set(doubles)], duplicateReason(surplus));
  const { changes } = declaredConfig(configContent(ctx), ctx.config);
  const stay = later.filter((name) => (world.members.get(name)?.node ?? null) !== null);
  const balancers = await planLoadBalancers(ws, ctx.loadBalancers);
  const { price, ...counts } = figures(ctx, [...world.members.keys()], doubles, later);
  return {
    cluster: ws.clusterName,
    steps: [...steps, ...dropped.steps],
    waits,
    configuration: [
      ...changes.map((change) => ({ ...change, next: followUpCommand(change.key, world.members.size, stay) })),
      ...(await declaredScheduleChange(ws, ctx.backup)).map((change) => ({ ...change, next: null })),
    ],
    loadBalancers: balancers.changes,
    ...counts,
    price: price && { before: price.before + balancers.price.before, after: price.after + balancers.price.after },
    leastMs: estimate?.leastMs ?? null,
  };
}

/** The machine counts and prices. The lists have one name per machine. */
function figures(
  { desired, requests }: GroupContext,
  now: readonly string[],
  doubles: readonly string[],
  later: readonly string[],
): Pick<GroupsPlan, 'others' | 'machines' | 'price'> {
  const owners = ownersOf(desired.groups);
  const isOwned = (name: string): boolean => owners.has(name);
  const before = [...now, ...doubles];
  const prices = (names: readonly string[]): (number | null)[] =>
    names.flatMap((name) => {
      const group = owners.get(name);
      // The price of a removed group may be unknown.
      return group === undefined || (group.pricePerHour === null && !requests.has(group.name))
        ? []
        : [group.pricePerHour];
    });
  const sum = (all: readonly (number | null)[]): number => all.reduce<number>((total, one) => total + (one ?? 0), 0);
  const isKnown = [...prices(before), ...prices(later)].every((price) => price !== null);
  return {
    others: now.filter((name) => !isOwned(name)),
    machines: { before: before.filter(isOwned).length, after: later.filter(isOwned).length },
    price: isKnown ? { before: sum(prices(before)), after: sum(prices(later)) } : null,
  };
}

/** The text of the cluster's configuration, or an empty string if it has none. */
export function configContent({ ws }: Pick<GroupContext, 'ws'>): string {
  const { config } = clusterFiles(ws.home, ws.clusterName);
  return existsSync(config) ? readUserText(config) : '';
}

/** Estimates the time to create these machines, spread over the regions of the request. */
function estimateFor({ driver, options, ask: { machines: regions } }: Asked, names: readonly string[]) {
  const ordered = names.map((name, at) => ({ name, region: '', zone: null, ...regions[at % regions.length] }));
  return estimateOf(driver.name, options, ordered);
}
