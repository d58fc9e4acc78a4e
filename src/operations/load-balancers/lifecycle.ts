/** The entries of the load balancers' resource kind that call a cloud. */
import { type Conflict, type Declared, readDeclared } from '../declaration/declared.ts';
import { resolveEntries, requireBalancers, readStored } from './declared.ts';
import { describeBalancer, BalancerSet, type FoundBalancer } from './balancer-set.ts';
import { type BalancersPlan, declareBalancers, maintainBalancers, planLoadBalancers } from './reconcile.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { DRIVERS } from '../../../drivers/registry.ts';
import type { DeclaredBalancers } from '../../planning/load-balancers/model.ts';
import type { KindInput, KindPlan, KindRemoval } from '../declaration/resource-kind.ts';
import type { Settings } from '../../config/settings.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { WITHOUT_WAITING } from './maintenance.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findOrphans, findBalancers } from './find-balancers.ts';
import { namesDriver, groupDrivers } from '../../planning/groups/providers.ts';
import { notServing } from '../../planning/load-balancers/maintenance.ts';

function* balancerConflicts({ groups, sections }: Declared, settings: Settings): Generator<Conflict> {
  for (const [name, { group }] of Object.entries(sections.load_balancers ?? {})) {
    const entry = groups[group] ?? {};
    const [driver = '', ...others] = groupDrivers(entry, settings.driver);
    const at = `load_balancers.${name}.group`;
    if (others.length > 0)
      yield [at, `group ${group} uses several drivers. Declare a group and a load balancer for each driver.`];
    else if (namesDriver(entry) && DRIVERS[driver]?.loadBalancers === undefined)
      yield [at, `group ${group} uses driver ${driver}, which has no load balancers`];
  }
}

/** Throws `config` if the cluster's only driver has no load balancers, before that driver is asked for anything. */
export async function checkDeclared(file: Declared, settings: Settings): Promise<Conflict[]> {
  const { ws, sections } = file;
  const hasBalancers = Object.keys(sections.load_balancers ?? {}).length > 0;
  if (hasBalancers && ws.choice.drivers === undefined) await requireBalancers(ws, settings.driver);
  return [...balancerConflicts(file, settings)];
}

export async function balancersOf({ ws, sections, groups }: KindInput): Promise<DeclaredBalancers> {
  return resolveEntries(sections.load_balancers ?? {}, groups, (await ws.settings()).driver);
}

function balancerLine({ name, region, change, why, opens, pricePerHour }: BalancersPlan['changes'][number]): string {
  const price = change === 'create' && pricePerHour > 0 ? `, ${pricePerHour.toFixed(3)} per hour plus traffic` : '';
  const rules = opens.length === 0 ? '' : `. Firewall: allow TCP ${opens.join(', ')} from the load balancer`;
  return `Load balancer ${name} in ${region}: ${change === 'members' ? why : `${change} (${why})`}${price}${rules}`;
}

export async function planDeclared(input: KindInput): Promise<KindPlan> {
  const { ws, unavailable } = input;
  const declared = await balancersOf(input);
  const { changes, price } = await planLoadBalancers(ws, declared, unavailable);
  return {
    changes: changes.map((one) => ({
      kind: 'load balancer',
      name: one.name,
      change: one.change === 'members' ? 'update' : one.change,
      summary: balancerLine(one),
    })),
    price,
    details: { loadBalancers: changes },
  };
}

/** The rounds that follow create and update the balancers. */
export async function storeDeclared(input: KindInput, swarm: Swarm): Promise<void> {
  await declareBalancers(swarm, await balancersOf(input));
}

export async function reconnect(ws: Workspace, swarm: Swarm): Promise<string[]> {
  await maintainBalancers(ws, swarm, WITHOUT_WAITING);
  return [];
}

/** After a restore from a file, which lacks the declaration: declares the balancers that exist as the cluster file does. */
export async function reconnectFromClusterFile(ws: Workspace, swarm: Swarm): Promise<void> {
  const cluster = ws.cluster();
  const found: FoundBalancer[] = [];
  for (const driver of driversInPlay(cluster.state)) found.push(...(await findBalancers(ws, cluster, driver)));
  const [first] = found;
  if (first === undefined) return;

  const { sections, groups, ws: there } = await readDeclared(ws, undefined);
  const configured = there.choice.drivers === undefined ? first.driver : (await there.settings()).driver;
  const declared: Record<string, DeclaredBalancers[string]> = {};
  for (const [name, entry] of Object.entries(resolveEntries(sections.load_balancers ?? {}, groups, configured))) {
    const regions = found.filter((balancer) => balancer.name === name).map(({ region }) => region);
    if (regions.length > 0) declared[name] = { ...entry, regions };
  }

  await declareBalancers(swarm, declared);
  await reconnect(ws, swarm);
}

export async function withoutHealthyMember(ws: Workspace, swarm: Swarm): Promise<string[]> {
  const set = new BalancerSet({ ws, swarm }, await readStored(swarm));
  const problems: string[] = [];
  for (const balancer of await set.list()) {
    // A node that was not ready a moment ago is not a member yet.
    await set.addMissing(balancer, await set.nodes());
    const ids = [...balancer.members.keys()];
    if (notServing(balancer.members, ids).length === ids.length)
      problems.push(`No member of ${describeBalancer(balancer)} is healthy`);
  }
  return problems;
}

function asResources(find: typeof findBalancers): KindRemoval['orphans'] {
  return async (ws, cluster, driver) =>
    (await find(ws, cluster, driver)).map((balancer) => ({
      kind: 'load balancer',
      name: balancer.name,
      region: balancer.region,
      id: balancer.address,
      remove: () => balancer.cloud.remove(cluster.tag, balancer, ws.signal),
    }));
}

export const allResources = asResources(findBalancers);
export const orphanedResources = asResources(findOrphans);
