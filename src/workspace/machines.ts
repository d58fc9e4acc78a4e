/** Resolves names to machines, from the local state and the clouds' current lists. */
import { usesOwnServers } from '../machines/driver-traits.ts';
import { BeltError, type BeltErrorDetails, cmd } from '../errors.ts';
import type { MachineRecord } from '../state/state.ts';
import { machineKey } from '../machines/machine.ts';
import { type Outage, type MachineFleet, mergeFleet } from '../planning/machines/fleet.ts';
import { readRanges } from './ranges.ts';
import { unknownMachines } from './unknown-machines.ts';
import type { ClusterView, WorkspaceView } from './workspace.ts';
import { listClouds, currentFleet } from './inventory/clouds.ts';
import { isSameMachine } from '../machines/identity.ts';
import { refreshInventory } from './inventory/refresh.ts';
import { listSome } from '../planning/volumes/messages.ts';
import { lookupOf } from '../provision/few-machines.ts';

export interface Selection {
  readonly machines: readonly MachineRecord[];
  readonly absent: readonly string[];
  /** An unreachable cloud, in which the absent machines may exist. */
  readonly outage?: Outage | undefined;
}

/** Returns the recorded machines with these names. An unrecorded name is looked up in the clouds. */
export async function selectMachines(
  ctx: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
): Promise<Selection> {
  const known = cluster.state.machines;
  if (names.every((name) => known[name] !== undefined)) {
    const recorded = names.map((name) => known[name] as MachineRecord);
    return { machines: await asListed(ctx, await afterBoot(ctx, cluster, recorded)), absent: [] };
  }
  const { machines, down } = await currentFleet(ctx, cluster, names);
  const byName = new Map(machines.map((machine) => [machine.name, { ...machine, tags: { ...machine.tags } }]));
  return {
    machines: names.flatMap((name) => byName.get(name) ?? []),
    absent: names.filter((name) => !byName.has(name)),
    outage: down[0],
  };
}

/** All listed or recorded machines with these names, since another operator may have created a billed replacement. */
export async function machinesNamed(
  ctx: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
): Promise<readonly MachineRecord[]> {
  const { listed, unlisted } = await findNamed(ctx, cluster, names);
  return [...listed, ...unlisted];
}

async function findNamed(
  ws: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
): Promise<Record<'listed' | 'unlisted', readonly MachineRecord[]> & { readonly fleet?: MachineFleet }> {
  const known = names.flatMap((name) => cluster.state.machines[name] ?? []);
  // Hosts that the user lists have no duplicates, and checking them would wait for the slowest one.
  if (known.length === names.length && known.every(({ driver }) => usesOwnServers(driver)))
    return { listed: known, unlisted: [] };

  const fleet = await currentFleet(ws, cluster, names);
  const { machines, doubles } = fleet;
  const requested = new Set(names);
  const listed = [...machines, ...doubles].filter(({ name }) => requested.has(name));
  const keys = new Set(listed.map(machineKey));
  return {
    fleet,
    listed: listed.map((one) => ({ ...one, tags: { ...one.tags } })),
    unlisted: known.filter((one) => !keys.has(machineKey(one))),
  };
}

/** Like {@link machinesNamed}, for a command that destroys them. Throws `usage` if several have one of the names. */
export async function machinesToDestroy(
  ws: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
): Promise<readonly MachineRecord[]> {
  const { listed, unlisted, fleet } = await findNamed(ws, cluster, names);
  if (fleet !== undefined && fleet.missing.length > 0) {
    const { refuseOtherAccount } = await import('./other-account.ts');
    await refuseOtherAccount(
      ws,
      fleet,
      listed.map(({ driver }) => driver),
    );
  }

  const shared = [...Map.groupBy(listed, ({ name }) => name)].filter(([, same]) => same.length > 1);
  if (shared.length === 0) return [...listed, ...unlisted];

  const details = shared.map(([name, same]) => `${name} (${same.map(machineKey).join(', ')})`);
  throw new BeltError('usage', `Several machines have the same name: ${listSome(details)}. Nothing was changed.`, {
    hint: {
      commands: [cmd`belt doctor`],
      text: 'belt doctor shows which machine is the duplicate, and how to remove it.',
    },
  });
}

/** A record written while the machine was booting lacks its addresses, so the cloud's list replaces it. */
async function afterBoot(
  ctx: WorkspaceView,
  cluster: ClusterView,
  machines: readonly MachineRecord[],
): Promise<readonly MachineRecord[]> {
  if (machines.every(({ status }) => status !== 'new')) return machines;
  const names = machines.map(({ name }) => name);
  const listed = new Map((await currentFleet(ctx, cluster, names)).machines.map((one) => [machineKey(one), one]));
  return machines.map((machine) => {
    const current = machine.status === 'new' ? listed.get(machineKey(machine)) : undefined;
    if (current === undefined || current.status === 'unknown' || !isSameMachine(current, machine)) return machine;
    return { ...current, tags: { ...current.tags } };
  });
}

/** Refreshes `generic` hosts from the user's current list. Other machines stay as recorded. */
async function asListed(ctx: WorkspaceView, machines: readonly MachineRecord[]): Promise<readonly MachineRecord[]> {
  if (!machines.some(({ driver }) => usesOwnServers(driver))) return machines;
  const [generic] = await ctx.drivers(['generic']);
  return machines.map((machine) => {
    const current = usesOwnServers(machine.driver) ? (generic?.asListed?.(machine) ?? machine) : machine;
    return { ...current, tags: { ...current.tags } };
  });
}

/**
 * The machines as the clouds list them. With `names`, the result may lack all others. Waits longer for the managers only
 * if a recorded machine has disappeared.
 */
export async function listFleet(ws: WorkspaceView, names: readonly string[] | null = null): Promise<MachineFleet> {
  const cluster = ws.cluster();
  if (names !== null && lookupOf(cluster.state.machines, names) !== undefined) {
    const named = await currentFleet(ws, cluster, names);
    if (named.missing.length === 0) return named;
  }

  const sweeps = cluster.exists ? await listClouds(ws, cluster, ws.signal) : [];
  const fleet = mergeFleet(cluster.state, sweeps);
  if (fleet.missing.length === 0) return fleet;

  const refreshed = await refreshInventory(ws, 'shared', { sweeps });
  if (refreshed.machines === cluster.state.machines) return fleet;
  // The managers may have named machines in other clouds or regions.
  return refreshed.answered.managers ? currentFleet(ws, ws.cluster()) : mergeFleet(ws.cluster().state, sweeps);
}

/** Returns the machines' drivers that only forget a removed machine, because they did not create it. */
export async function nonDestroyingDrivers(
  ctx: WorkspaceView,
  machines: readonly { readonly driver: string }[],
): Promise<ReadonlySet<string>> {
  return new Set(
    (await ctx.drivers(machines.map(({ driver }) => driver)))
      .filter(({ abilities }) => !abilities.destroys)
      .map(({ name }) => name),
  );
}

/** As {@link selectMachines}, but throws `unknown_machine` unless every name has a machine. */
export async function requireMachines(
  ctx: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
): Promise<readonly MachineRecord[]> {
  const { machines, absent } = await selectMachines(ctx, cluster, names);
  if (absent.length > 0) unknownMachines(cluster, names, machines);
  return machines;
}

/** Returns one machine. Throws `unknown_machine`, or `usage` for several, with reason `limit` and hint `details`. */
export async function requireMachine(
  ctx: WorkspaceView,
  text: string,
  limit: string,
  details: BeltErrorDetails,
): Promise<MachineRecord> {
  const names = readRanges(ctx, [text]);
  if (names.length !== 1)
    throw new BeltError('usage', `'${text}' matches ${names.length} machines, but ${limit}`, {
      slip: { typed: text, meant: names[0] },
      ...details,
    });
  const [machine] = await requireMachines(ctx, ctx.cluster(), names);
  if (machine === undefined) throw new BeltError('unknown_machine', `Machine ${text} not found`);
  return machine;
}
