/** The context of an operation on groups: the desired state, the cloud's sizes and prices, and the group state. */
import type { Command } from '../../hint.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { type Group, defaultMachineLimit, ownersOf, toGroup } from '../../planning/groups/group.ts';
import { withPrepare, type GroupEntry, type Limits, namesOf } from '../../planning/groups/specification.ts';
import type { DesiredState } from '../../planning/groups/observed-state.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { ConfigValue } from '../../config/config-file.ts';
import { configError } from '../../config/config-problem.ts';
import { IMPLIED } from '../../config/settings.ts';
import { ProblemCollector } from '../../workspace/hints/problems.ts';
import { agentCache, hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { GroupState, everDeclared } from '../declaration/group-state.ts';
import { type Conflict, type Declared, withGroupDrivers } from '../declaration/declared.ts';
import { warnOfWithdrawn, toleranceOf } from './withdrawn.ts';
import type { FileClaim } from '../../config/consent.ts';
import { setupClaims, withInlineSetup, sectionClaims } from './setup-files.ts';
import { groupDrivers, sizesOn, withoutDriver } from '../../planning/groups/providers.ts';
import {
  meshedDrivers,
  refuseContradictions,
  refusePrivateNetwork,
  refuseUnaffordable,
  refuseUnusable,
} from './contradictions.ts';
import { formerPrices, type Offer, readSupply, type Supply } from './offers.ts';
import { suppliedContext, withDefaults } from './resolve-group.ts';
import type { FactValues } from '../../planning/facts/fact.ts';
import { UnknownRegion } from '../orders/create-request.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import { currentDeclaration } from '../declaration/declared-facts.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';
import type { Sections } from '../../config/sections.ts';
import { regionAdvice, suggestedRegion } from './region-advice.ts';
import type { RecreatedHost } from '../hosts/declared-hosts.ts';

export interface GroupContext {
  readonly ws: Workspace;
  readonly desired: DesiredState;
  /** The sizes of each group on each of its drivers. Removed groups have none. */
  readonly offers: ReadonlyMap<string, readonly Offer[]>;
  /** A machine that the operator has declared lost, so that its absence from a list is no sign of an outage. */
  readonly lost?: string;
  /** Hosts whose recorded machines count as gone. Only an operator's plan has any. */
  readonly recreated?: readonly RecreatedHost[];
  readonly groupState: GroupState;
  /** The minimum engine version, or null for any. */
  readonly engineVersion: string | null;
  /** The declaration from the file and the configuration, or from the group state if there is no file. */
  readonly declared: { readonly groups: Readonly<Record<string, GroupEntry>>; readonly limits: Limits };
  /** The file's sections, without those that the cluster has newer values for. Empty if there is no file. */
  readonly sections: Sections;
  /** The path of the cluster file, if there is one. */
  readonly file?: string;
  /** What `apply` records about the file. */
  readonly facts?: FactValues;
  /** The refusal of a file that is an earlier version. It can still be planned. */
  readonly outdated?: BeltError | undefined;
  /** Keys that the file sets in the cluster's configuration. */
  readonly config: readonly ConfigValue[];
  /** The cluster file as this command edited it. It is not written yet. */
  readonly edited: Declared['edited'];
  /** The changed setups of the file, which require consent before they are stored or run. */
  readonly claims?: readonly FileClaim[];
}

/** Throws `config` with `conflicts` and the file's other errors, `usage`, `no_quorum`, and driver errors. */
export async function openFileContext(declared: Declared, conflicts: readonly Conflict[]): Promise<GroupContext> {
  const groups = withPrepare(withInlineSetup(declared), declared.sections.prepare);
  refuseContradictions(declared, await declared.ws.settings(), conflicts);

  const groupState = await readGroupState(declared.ws);
  const current = await currentDeclaration(declared, groupState.current.limits);
  const settings = await declared.ws.settings();
  const { driver, driverSource } = settings;
  refusePrivateNetwork(declared, settings);

  // The network is chosen when the managers are up. The machines of other providers may not exist by then.
  const implied = { ...declared.ws.choice.implied, network: 'mesh' } as const;
  const scoped = meshedDrivers(declared, settings).length > 0 ? declared.ws.with({ implied }) : declared.ws;
  const context = await buildContext(scoped, groups, current.limits, groupState, {
    ...declared,
    limits: current.limits,
  });
  // Commands that do not read the cluster file require a driver too.
  const impliedConfig = driverSource === IMPLIED ? [{ block: null, key: 'driver', value: driver, place: '' }] : [];
  return {
    ...context,
    sections: current.sections,
    file: declared.path,
    facts: current.facts,
    outdated: current.outdated,
    config: [...current.config, ...impliedConfig],
    edited: declared.edited,
    claims: [...setupClaims(declared, groups, groupState.current.groups), ...sectionClaims(declared)],
  };
}

/** Reads the declaration that was last applied, by any operator. */
export async function openAppliedContext(ws: Workspace): Promise<GroupContext> {
  const groupState = await readGroupState(ws);
  const { groups, limits } = groupState.current;
  if (Object.keys(groups).length === 0)
    throw new BeltError('failed', `Cluster ${ws.clusterName} has no groups because no cluster file has been applied`, {
      hint: cmd`belt apply`,
    });
  return {
    ...(await buildContext(await withGroupDrivers(ws, groups), groups, limits, groupState)),
    sections: {},
    config: [],
    edited: null,
  };
}

async function readGroupState(ws: Workspace): Promise<GroupState> {
  if (!clusterExists(ws.home, ws.clusterName)) return new GroupState();
  // A cluster file can select another cluster than the one that the command started with.
  if (ws.choice.leased !== true) await refreshInventory(ws);
  const knewManagers = agentCache(ws.cluster().files).managers.length > 0;
  if (!(await hasSwarm(ws))) return new GroupState();
  if (!knewManagers) await refreshInventory(ws);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const state = await GroupState.read(swarm);
    await learnFacts(ws, swarm);
    return state;
  });
}

async function buildContext(
  ws: Workspace,
  entries: Readonly<Record<string, GroupEntry>>,
  limits: Limits,
  groupState: GroupState,
  file: Declared | null = null,
): Promise<Omit<GroupContext, 'sections' | 'config' | 'edited'>> {
  const settings = await ws.settings();
  const installsPackages = settings.top.engine_install_url === undefined;
  const before = everDeclared(groupState.current);
  const owned = new Set(Object.entries(entries).flatMap(([name, entry]) => namesOf(name, entry)));
  const offers = new Map<string, Offer[]>();
  const groups: Group[] = [];
  const errors = new ProblemCollector();
  // Use the stored defaults: a controller's own configuration may be outdated, and would undo the last apply.
  const hasDefaults = file === null && groupState.current.isWhole;
  const resolved: Record<string, GroupEntry> = {};
  for (const [name, written] of Object.entries(entries)) {
    const entry =
      hasDefaults && written.regions !== undefined
        ? written
        : await withDefaults(ws, written, entries, groupState.current.groups[name]);
    resolved[name] = entry;
    const drivers = groupDrivers(entry, settings.driver);
    const supplies: Supply[] = [];
    for (const driver of drivers) {
      const { withdrawn, outage } =
        file === null
          ? { withdrawn: sizesOn(entry, driver), outage: true }
          : toleranceOf(groupState.current, name, { written, entry }, driver);
      const supply = await errors.collectAsync(() =>
        readSupply(ws, [name, entry], driver, { withdrawn, outage }).catch((error: unknown) =>
          throwWithPosition(error, ws, name, file),
        ),
      );
      if (supply !== undefined) supplies.push(supply);
    }
    if (supplies.length < drivers.length) continue;
    offers.set(
      name,
      supplies.flatMap((supply) => supply.offers),
    );
    const assembled = {
      ...suppliedContext(entry, supplies),
      unlabels: Object.keys(before[name]?.labels ?? {}).filter((label) => !Object.hasOwn(entry.labels, label)),
      outdated: namesOf(name, before[name] ?? entry).filter((one) => !owned.has(one)),
    };
    const group = errors.collect(() => toGroup(name, { ...entry, regions: [...assembled.regions] }, assembled));
    if (group === undefined) continue;
    if (file !== null) errors.collect(() => refuseUnusable(file, group, supplies));
    groups.push(group);
  }
  errors.throwAll();
  warnOfWithdrawn(ws, groups);
  const removed = Object.entries(before).filter(([name]) => !Object.hasOwn(entries, name));
  const owners = ownersOf(groups);
  for (const [name, entry] of removed) {
    const prices = await formerPrices(ws, name, entry, settings.driver);
    groups.push(emptied(toGroup(name, entry, { regions: [], mark: '', unlabels: [], ...prices }), owners));
  }
  const desired = { groups, ...limitsOf(limits, groups, Object.fromEntries(removed)) };
  if (file !== null) refuseUnaffordable(file, desired);
  return {
    ws,
    desired,
    offers,
    groupState,
    engineVersion: installsPackages ? String(settings.top.engine_version?.value ?? '') || null : null,
    declared: { groups: resolved, limits },
  };
}

function limitsOf(
  limits: Limits,
  groups: readonly Group[],
  removed: Record<string, GroupEntry>,
): Omit<DesiredState, 'groups'> {
  return {
    machinesMax: limits.machines ?? defaultMachineLimit(groups, removed),
    priceMax: typeof limits.price === 'number' ? limits.price : null,
    priceLimits: typeof limits.price === 'object' ? limits.price : undefined,
    hasMachineLimit: limits.machines !== undefined,
  };
}

/** A removed group. If it was only renamed, its machines belong to the new group and are left out. */
const emptied = (group: Group, owners: ReadonlyMap<string, Group>): Group => {
  const names = group.names.filter((name) => !owners.has(name));
  return {
    ...group,
    role: group.role === 'none' ? 'none' : 'worker',
    count: 0,
    autoscale: null,
    layout: null,
    regions: [],
    names,
  };
};

/** Whether the file keeps the group out of `region`, whatever the cluster's configuration says. */
function overridesRegion({ groups, config }: Declared, group: string, region: string): boolean {
  const declared = groups[group]?.regions ?? config.find(({ key }) => key === 'region')?.value;
  const places = declared === undefined ? [] : String(declared).split(',');
  return places.some((place) => !withoutDriver(place).startsWith(region));
}

/**
 * Adds the group's position in the file to errors about its size, image or region. Suggested configuration changes are
 * pointed at the declared cluster, which may not exist yet.
 */
function throwWithPosition(error: unknown, ws: Workspace, group: string, file: Declared | null): never {
  if (file === null || !isBeltError(error)) throw error;
  if (error instanceof UnknownRegion && ws.choice.drivers !== undefined)
    throw configError([
      { place: file.placeOf(`groups.${group}.regions`), message: `groups.${group}.regions: ${error.message}` },
    ]);
  if (['usage', 'driver_capacity'].includes(error.code))
    throw new BeltError('config', `${file.placeOf(`groups.${group}`)}: groups.${group}: ${error.message}`, {
      hint: error.hint,
    });
  const region = suggestedRegion(error);
  if (region !== undefined && overridesRegion(file, group, region)) {
    const key = `groups.${group}.regions`;
    const advice = regionAdvice(group, region);
    throw configError([{ place: file.placeOf(key), message: `${key}: ${error.message}. ${advice}` }]);
  }

  const name = ws.clusterName;
  const isUpdate = (command: Command): boolean => command.slice(0, 3).join(' ') === 'belt cluster update';
  const commands = error.hint?.commands ?? [];
  if (!commands.some(isUpdate)) throw error;
  const named = (command: Command): Command =>
    clusterExists(ws.home, name)
      ? cmd`belt cluster update --cluster ${name} ${command.slice(3)}`
      : cmd`belt cluster new ${name} && ${command}`;
  const hint = { ...error.hint, commands: commands.map((one) => (isUpdate(one) ? named(one) : one)) };
  throw new BeltError(error.code, error.message, { hint: { ...hint, verbatim: true }, cause: error });
}
