/** Reads the observed state of a cluster from its clouds, its agents and Docker. */
import { type Group, ownersOf } from '../../planning/groups/group.ts';
import { engineDownMs, pendingOrders } from '../../planning/groups/history.ts';
import type { History, ObservedMember, ObservedNode, ObservedState } from '../../planning/groups/observed-state.ts';
import { clusterExists } from '../../state/cluster.ts';
import { type Machine, SPEC_TAG } from '../../machines/machine.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import type { MachineFleet, Outage } from '../../planning/machines/fleet.ts';
import { expandRanges } from '../../range/expand.ts';
import { isOlderThan } from '../../swarm/upgrade/engine-version.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { type FleetView, readFleet } from '../../swarm/nodes/read-fleet.ts';
import { listedChanges, recordListed } from '../../workspace/inventory/store.ts';
import { currentFleet } from '../../workspace/inventory/clouds.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { folderId } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findDuplicates } from './duplicates.ts';
import type { GroupContext } from './context.ts';
import { isPlain, plainDataRisk, SETUP_FAILED, setupLookup } from '../../planning/groups/setup-state.ts';
import { isWithin, scopeOf, trackOutages, unreportedOutages, withOutage } from '../../planning/groups/outages.ts';
import { driverIn, HOSTS_DRIVER, withoutDriver } from '../../planning/groups/providers.ts';
import { regionOf } from '../../planning/groups/regions.ts';
import { spansProviders } from '../../workspace/provider-outage.ts';
import { fittingOffer, type Offer, resizedFrom } from './offers.ts';
import { recordOutages } from './provider-state.ts';
import { recordedDataOn } from '../../planning/machines/recorded-data.ts';
import { readDataRecord } from '../../swarm/volumes/data-record.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import { readStops } from '../../workspace/planned-stops.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';
import { canTakeWork } from '../../planning/nodes/liveness.ts';
import { stoppedTest } from '../../planning/machines/stops.ts';
import { machineUid } from '../../machines/identity.ts';

export interface Observation {
  readonly observed: ObservedState;
  /** The machines that the members' names stand for. */
  readonly machines: readonly Machine[];
  /** The names that the clouds list. */
  readonly listed: ReadonlySet<string>;
  /** The clouds' lists beside the records, once the cluster exists. */
  readonly fleet?: MachineFleet;
  /** Duplicate machines in groups that are not paused. */
  readonly surplus: readonly Machine[];
  /** The nodes and their tasks, once the swarm exists. */
  readonly view?: FleetView | null;
}

type ObserveContext = Pick<
  GroupContext,
  'ws' | 'offers' | 'desired' | 'groupState' | 'engineVersion' | 'lost' | 'recreated'
>;

/** Rejects with `no_quorum` if the managers have none. */
export async function observe(ctx: ObserveContext): Promise<Observation> {
  const { ws, offers, desired, groupState, engineVersion } = ctx;
  if (!clusterExists(ws.home, ws.clusterName))
    return {
      observed: { voters: [], reachable: [], leader: null, members: new Map() },
      machines: [],
      listed: new Set(),
      surplus: [],
    };
  const fleet = await currentFleet(ws, ws.cluster());
  // The steps that follow connect to machines by their records.
  if (ws.choice.leased === true && listedChanges(ws.cluster().state, fleet.machines).length > 0)
    await ws.change(({ store }) => recordListed(store, fleet.machines));
  if (ws.choice.leased === true && ws.choice.drivers !== undefined) {
    // The lease only updated the records of drivers that this directory already had machines on.
    const known = driversInPlay(ws.cluster().state);
    if (fleet.strangers.some(({ driver }) => !known.includes(driver))) await refreshInventory(ws, 'verified');
  }
  const view = (await hasSwarm(ws)) ? await withSwarm(ws, ws.cluster(), (swarm) => readFleet(swarm)) : null;
  const { adopted, history } = groupState.current;
  const marks = specHashesOf(adopted);
  const owners = ownersOf(desired.groups);
  const offersFor = (name: string): readonly Offer[] => offers.get(owners.get(name)?.name ?? '') ?? [];
  const now = groupState.now(ws.ports);
  const nodes = new Map(view?.rows.map((row) => [row.name, observeNode(row, view, { history, now, engineVersion })]));
  const replaced = new Set(ctx.recreated?.map(({ machine }) => machineUid(machine)));
  const members = new Map<string, ObservedMember>();
  for (const machine of fleet.machines) {
    const { name, tags } = machine;
    const ageMs = machine.createdAt === null ? null : now - Date.parse(machine.createdAt);
    const driverOffers = offersFor(name).filter(
      ({ driver }) => ws.choice.drivers === undefined || driver === machine.driver,
    );
    const fitting = fittingOffer(machine, driverOffers);
    members.set(name, {
      name,
      place: placeOf(ws, machine.datacenter, owners.get(name)),
      machine: replaced.has(machineUid(machine)) ? 'gone' : stateOf(ws, machine, fleet, now),
      ageMs,
      createdAt: ageMs === null ? undefined : now - ageMs,
      mark:
        tags[SPEC_TAG] ?? marks.get(name) ?? (driverOffers.length === 0 || fitting !== undefined ? null : machine.size),
      inferredMark: fitting?.asked === null ? null : fitting?.mark,
      resizedFrom: resizedFrom(machine, tags[SPEC_TAG], driverOffers),
      node: nodes.get(name) ?? null,
    });
  }
  const isAbsent = (observedMember?: ObservedMember): boolean =>
    observedMember === undefined || (observedMember.machine === 'gone' && observedMember.node === null);
  const lost = new Map(
    [...members.values()]
      .filter(isAbsent)
      .flatMap(({ name, ageMs }) => (ageMs === null ? [] : [[name, ageMs] as const])),
  );
  const others = [
    ...unlisted(ws, fleet, view?.rows ?? [], { marks, nodes, owners }),
    ...pendingOrders(history, now, folderId(ws)),
  ];
  for (const observedMember of others)
    if (isAbsent(members.get(observedMember.name))) members.set(observedMember.name, observedMember);
  addSetups(members, owners, history, offersFor);
  const outages = await markOutages(ctx, fleet, members, view !== null);
  // Neither a machine nor a node has these names any more.
  for (const observedMember of members.values()) if (isAbsent(observedMember)) members.delete(observedMember.name);
  const isProtected = await protectionTest(ws);
  const isStopped = await stopTest(ws, members, { isFormed: view !== null });
  for (const machine of fleet.machines) {
    const member = members.get(machine.name);
    if (member === undefined || member.machine === 'gone' || !(isStopped(machine) || isProtected(machine))) continue;
    members.set(machine.name, { ...member, isStopped: isStopped(machine), isProtected: isProtected(machine) });
  }

  const managers = view?.fleet.managers ?? [];
  const observed = {
    voters: managers.map(({ name }) => name),
    reachable: managers.filter(({ alive }) => alive).map(({ name }) => name),
    leader: view?.fleet.leader ?? null,
    members,
    lost,
    outages,
  };
  const missing = new Set(fleet.missing.map(({ name }) => name));
  const listed = new Set(fleet.machines.map(({ name }) => name).filter((name) => !missing.has(name)));
  const unpaused = new Set(
    desired.groups.flatMap(({ name, names }) => (Object.hasOwn(history.paused, name) ? [] : names)),
  );
  const orders = new Set(Object.keys(ws.cluster().state.orders));
  const duplicates = findDuplicates(fleet, view?.rows ?? [], orders).filter(
    (one) => unpaused.has(one.name) && !isProtected(one),
  );
  return {
    observed,
    view,
    fleet,
    machines: [...fleet.machines, ...replacedRecords(ws, fleet)],
    listed,
    surplus: view === null ? duplicates : await withoutDataHolders(ws, duplicates),
  };
}

/** The records whose name another machine has taken. A step on that name also removes such a record. */
function replacedRecords(ws: Workspace, { strangers, doubles }: MachineFleet): Machine[] {
  const { machines } = ws.cluster().state;
  return strangers.flatMap((one) => (doubles.includes(one) ? [] : (machines[one.name] ?? [])));
}

async function protectionTest(ws: Workspace): Promise<(machine: Machine) => boolean> {
  const isSet = (await ws.settings()).top.protected?.value === true;
  return (machine) => isSet && ws.grants.isProtectable(destroyMachine(machine));
}

const isDown = ({ machine, node }: ObservedMember): boolean =>
  machine === 'off' || (node !== null && !canTakeWork(node));

/** A healthy cluster has no stopped machine, and saves the round trip. */
async function stopTest(
  ws: Workspace,
  members: ReadonlyMap<string, ObservedMember>,
  { isFormed }: { readonly isFormed: boolean },
): Promise<(machine: Machine) => boolean> {
  if (![...members.values()].some(isDown)) return () => false;

  const stops = isFormed ? withSwarm(ws, ws.cluster(), (swarm) => readStops(ws, swarm)) : readStops(ws, null);
  return stoppedTest(await stops);
}

/** A former node can be the duplicate of its successor. Only `belt doctor` removes one that has data. */
async function withoutDataHolders(ws: Workspace, duplicates: Machine[]): Promise<Machine[]> {
  if (duplicates.length === 0) return duplicates;

  const record = await withSwarm(ws, ws.cluster(), readDataRecord);
  return duplicates.filter((machine) => recordedDataOn(machine, record).length === 0);
}

/** The providers and regions that are down, as far as the groups or their members are there. */
async function findOutages(
  { ws, desired, lost }: ObserveContext,
  { machines, missing, down }: MachineFleet,
  members: ReadonlyMap<string, ObservedMember>,
): Promise<Outage[]> {
  const { state } = ws.cluster();
  const drivers =
    ws.choice.drivers === undefined
      ? [(await ws.settings()).driver]
      : [...new Set([...ws.choice.drivers, ...driversInPlay(state)])];
  const failedChanges = drivers.flatMap((driver) =>
    ws
      .outages(driver)
      .failedChanges()
      .map(([region, error]) => ({ driver, region, error })),
  );
  const places = [
    ...desired.groups.flatMap(({ regions }) => regions),
    ...[...members.values()].map(({ place }) => place),
    ...Object.values(state.orders).flatMap((order) => order.machines.map(({ region }) => `${order.driver}:${region}`)),
  ];
  const isUsed = (outage: Outage): boolean =>
    outage.region === null || places.some((place) => isWithin(place, scopeOf(outage)));
  const reported = [...down, ...failedChanges].filter((outage) => drivers.includes(outage.driver) && isUsed(outage));
  // An only provider that lists no machines has lost them.
  if (!spansProviders(ws)) return reported;

  const absent = new Set(missing.map(({ name }) => name));
  const listing = new Set(machines.flatMap(({ name, driver }) => (absent.has(name) ? [] : driver)));
  const recorded = machines.flatMap(({ name }) => (name === lost ? [] : (members.get(name) ?? [])));
  const unreported = unreportedOutages(recorded, listing, ownersOf(desired.groups));
  for (const { driver, error } of unreported) ws.tell('driver_silent', `${driver} is unavailable: ${error.message}`);
  return [...reported, ...unreported];
}

/** Marks the members of providers and regions that are down or have just returned, and returns the current outages. */
async function markOutages(
  ctx: ObserveContext,
  fleet: MachineFleet,
  members: Map<string, ObservedMember>,
  isFormed: boolean,
): Promise<Outage[]> {
  const { ws, desired, groupState, lost } = ctx;
  const outages = await findOutages(ctx, fleet, members);
  // A healthy cluster saves the round trip, unless it has to store the prices of several providers.
  const isImpaired = outages.length > 0 || [...members.values()].some(isDown);
  if (!isImpaired && !spansProviders(ws)) return outages;

  const owners = ownersOf(desired.groups);
  const now = groupState.now(ws.ports);
  const ends = isFormed ? await recordOutages(ws, desired.groups, outages, now) : trackOutages({}, outages, now);
  for (const observedMember of members.values()) {
    const marked = withOutage(observedMember, owners.get(observedMember.name), ends, now);
    if (observedMember.name !== lost || marked.outage === 'ongoing') members.set(observedMember.name, marked);
  }
  // A provider may have accepted an order just before it failed.
  for (const { driver, machines: ordered } of Object.values(ws.cluster().state.orders))
    for (const { name, region } of ordered) {
      const order = {
        name,
        place: `${driver}:${region}`,
        machine: 'ordered',
        ageMs: null,
        mark: null,
        node: null,
      } as const;
      const marked = withOutage(order, owners.get(name), ends, now);
      if (marked.outage === 'ongoing' && !members.has(name)) members.set(name, marked);
    }
  return outages;
}

/** Adds each member's setup, and protects the data of plain machines. Any listed size gets the group's own hash. */
function addSetups(
  members: Map<string, ObservedMember>,
  owners: ReadonlyMap<string, Group>,
  history: History,
  offersFor: (name: string) => readonly Offer[],
): void {
  const setupOf = setupLookup(history);
  for (const member of members.values()) {
    const group = owners.get(member.name);
    const setup = setupOf(member.name, member.createdAt ?? null);
    const isCurrent = group !== undefined && offersFor(member.name).some(({ mark }) => mark === member.mark);
    // The hash includes the setup, so a current machine cannot have been set up in another way.
    const observedMember = isCurrent
      ? { ...member, mark: group.mark, setup: setup === undefined || setup === SETUP_FAILED ? setup : group.mark }
      : { ...member, setup };
    members.set(
      observedMember.name,
      isPlain(group, observedMember) ? { ...observedMember, dataRisk: plainDataRisk(observedMember) } : observedMember,
    );
  }
}

interface ByName {
  readonly marks: ReadonlyMap<string, string>;
  readonly nodes: ReadonlyMap<string, ObservedNode>;
  readonly owners: ReadonlyMap<string, Group>;
}

/** Nodes whose machines no cloud lists. */
function unlisted(
  ws: Workspace,
  { machines, down }: MachineFleet,
  rows: readonly NodeRow[],
  { marks, nodes, owners }: ByName,
): ObservedMember[] {
  // A cloud was only queried if a group names it or the local state has a machine there.
  const queried = new Set([...machines.map(({ driver }) => driver), ...(ws.choice.drivers ?? [])]);
  for (const { driver } of down) queried.delete(driver);
  return rows.map(({ name, datacenter }) => ({
    name,
    place: placeOf(ws, datacenter, owners.get(name)),
    machine: queried.has(driverIn(datacenter) ?? '') ? 'gone' : 'unknown',
    ageMs: null,
    mark: marks.get(name) ?? null,
    node: nodes.get(name) ?? null,
  }));
}

/** The specification hash of each adopted machine, by name. */
function specHashesOf(adopted: Readonly<Record<string, string>>): Map<string, string> {
  const marks = Object.entries(adopted);
  return new Map(marks.flatMap(([mark, range]) => expandRanges([range]).map((name) => [name, mark])));
}

/** A datacenter in the form of the group's regions. The region `generic` holds the hosts of all other regions too. */
function placeOf(ws: Workspace, datacenter: string, group: Group | undefined): string {
  const normalize = (text: string): string => (ws.choice.drivers === undefined ? withoutDriver(text) : text);
  const [place, anywhere] = [normalize(datacenter), normalize(`${HOSTS_DRIVER}:${HOSTS_DRIVER}`)];
  const isAnywhere = driverIn(datacenter) === HOSTS_DRIVER && group?.regions.includes(anywhere) === true;
  return isAnywhere && regionOf(group, { place }) === -1 ? anywhere : place;
}

const STATES = { new: 'coming', active: 'there', off: 'off', error: 'broken', unknown: 'unknown' } as const;

function stateOf(ws: Workspace, machine: Machine, fleet: MachineFleet, now: number): ObservedMember['machine'] {
  // The record has the last status that was seen; the fleet shows every unlisted machine as unknown.
  const recorded = fleet.missing.find(({ name }) => name === machine.name);
  if (recorded === undefined) return STATES[machine.status];
  return isStillToCome(recorded, now) && ws.listLags(machine.driver) ? 'coming' : 'gone';
}

function observeNode(
  row: NodeRow,
  { workload }: FleetView,
  {
    history,
    now,
    engineVersion,
  }: { readonly history: History; readonly now: number } & Pick<GroupContext, 'engineVersion'>,
): ObservedNode {
  const { name, dockerId, status, silentMs = null, joinedAt, labels, availability } = row;
  const engine = dockerId === null ? undefined : workload?.nodes.find(({ id }) => id === dockerId);
  const isEngineDown = dockerId !== null && engine?.ready !== true;
  return {
    status,
    silentMs,
    memberMs: now - Date.parse(joinedAt),
    engine: dockerId === null ? 'none' : isEngineDown ? 'down' : 'ready',
    targetEngine:
      engineVersion !== null && isOlderThan(engine?.engineVersion ?? '', engineVersion) ? engineVersion : undefined,
    engineDownMs: isEngineDown ? engineDownMs(history, name, engine?.changedAt ?? null, now) : 0,
    labels,
    drained: availability === 'drain',
    // Assessed in `protect-data.ts`, and only for nodes that a round would destroy.
    keepsData: false,
  };
}
