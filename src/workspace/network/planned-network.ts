/** The network preview and warnings that `belt create` prints before it orders machines. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError } from '../../errors.ts';
import { plannedMachineRecords } from '../../planning/network/planned-machines.ts';
import type { NetworkPlan } from '../../planning/network/plan.ts';
import type { CreatePlan } from '../../provision/create-plan.ts';
import type { Machine, OrderedMachine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import type { WorkspaceView } from '../workspace.ts';
import { agentCache } from '../swarm-session.ts';
import { planCluster } from './network-plan.ts';

/** The plan that includes the new machines, and the drivers whose firewalls belt manages. */
export interface PlannedNetwork {
  readonly plan: NetworkPlan;
  readonly hasRules: (driver: string) => boolean;
  /** Machines that will get no public address. */
  readonly privateOnly: readonly string[];
  /** Whether all of those machines have outbound access. */
  readonly hasEgress: boolean;
  /** Which proxies are configured. */
  readonly proxies: { readonly machine: boolean; readonly ssh: boolean };
}

/**
 * Plans the network including new machines. Throws `config` if the cloud would reject the rules. Warns about what
 * `form` and `join` will refuse, and about machines without outbound access.
 */
export async function planNetworkForCreate(
  ctx: WorkspaceView,
  { orders }: Pick<CreatePlan, 'orders'>,
): Promise<PlannedNetwork> {
  const ordered = orders.flatMap(({ driver, machines }) => machines.map((machine) => ({ ...machine, driver })));
  const cluster = ctx.cluster();
  const recorded = Object.values(cluster.state.machines);
  // A machine that is still booting will get its public address like the new ones.
  const addressless = recorded.filter(({ status, publicIpv4 }) => status === 'new' && publicIpv4 === null);
  const booting = await plannedPlaces(
    ctx,
    addressless.map(({ name, driver, region, datacenter }) => ({
      name,
      driver,
      region,
      zone: datacenter.split('/')[1] ?? null,
    })),
  );
  const names = new Set(booting.map(({ name }) => name));
  const known = recorded.filter(({ name }) => !names.has(name));
  const state = { ...cluster.state, machines: Object.fromEntries(known.map((one) => [one.name, one])) };
  const places = await plannedPlaces(ctx, ordered);
  const plannedMachines = plannedMachineRecords([...booting, ...places], recorded);
  const all = [...known, ...plannedMachines];
  const managers = agentCache(cluster.files).managers.length > 0 ? [] : likelyManager(all);
  const { plan, firewalls } = await planCluster(ctx, state, {
    plannedMachines,
    managers,
    joining: all.map(({ name }) => name),
  });
  const full = plan.refusals.find(({ code }) => code === 'rule_limit');
  if (full !== undefined) throw new BeltError('config', full.message, { hint: full.hint });
  const { top } = await ctx.settings();
  const privateOnly = places.filter(({ isPublic }) => !isPublic);
  return {
    plan,
    hasRules: (driver) => firewalls.has(driver),
    privateOnly: privateOnly.map(({ name }) => name),
    hasEgress: privateOnly.every((place) => place.hasEgress),
    proxies: { machine: top.machine_proxy !== undefined, ssh: top.ssh_proxy !== undefined },
  };
}

type Ordered = OrderedMachine & { readonly driver: string };

export async function plannedPlaces(ctx: WorkspaceView, ordered: readonly Ordered[]) {
  const settings = await ctx.settings();
  const options = new Map<string, Record<string, unknown>>();
  for (const driver of new Set(ordered.map((one) => one.driver)))
    options.set(driver, await ctx.driverOptions(driver, settings));
  return ordered.map(({ name, driver, region, zone }) => {
    const { network, public_addresses: isPublic } = options.get(driver) ?? {};
    const named = usesOwnServers(driver) ? `generic:${String(network)}` : driver === 'local' ? 'local' : null;
    const shared = DRIVERS[driver]?.networkOfRegion?.(region) ?? null;
    // Networks that belt creates on OpenStack have a NAT router.
    const hasEgress = driver === 'openstack' && network === undefined;
    return { name, driver, region, zone, network: named ?? shared, isPublic: isPublic !== false, hasEgress };
  });
}

/** Without managers, assumes a machine in the largest network, because that needs the fewest rules. */
function likelyManager(machines: readonly Machine[]): string[] {
  const largest = [...Map.groupBy(machines, ({ network }) => network).values()].sort((a, b) => b.length - a.length)[0];
  return largest?.slice(0, 1).map(({ name }) => name) ?? [];
}

/** Warns about missing connectivity before any machine is billed. */
export function warnAboutNetwork(ctx: WorkspaceView, network: PlannedNetwork): void {
  const [first] = network.plan.refusals;
  if (first !== undefined) ctx.tell('network_refusal', `These machines cannot form a swarm: ${first.message}`);
  if (network.privateOnly.length > 0) ctx.tell('no_public_address', privateOnlyWarning(network));
}

/** The warning for machines without a public address. */
function privateOnlyWarning({ privateOnly, hasEgress, proxies }: PlannedNetwork): string {
  const requirement =
    'To download packages and images they require a NAT gateway, machine_proxy=http://HOST:PORT, or an image that includes Docker Engine. ';
  const egressNote = proxies.machine
    ? 'They download packages and images through machine_proxy. '
    : hasEgress
      ? ''
      : requirement;
  const accessHint = proxies.ssh ? 'through ssh_proxy' : 'only from their own network, or with ssh_proxy=USER@HOST';
  return `${compressNames(privateOnly)} will have no public IP address. ${egressNote}You can reach them ${accessHint}.`;
}
