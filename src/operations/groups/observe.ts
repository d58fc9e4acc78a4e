/** Reads the observed state of a cluster from its clouds, its agents and Docker. */
import { type Group, ownersOf } from '../../planning/groups/group.ts';
import { engineDownMs, pendingOrders } from '../../planning/groups/history.ts';
import type { History, ObservedMember, ObservedNode, ObservedState } from '../../planning/groups/observed-state.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { Machine } from '../../machines/machine.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import type { MachineFleet } from '../../provision/fleet.ts';
import { expandRanges } from '../../range/expand.ts';
import { isOlderThan } from '../../swarm/upgrade/engine-version.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { type FleetView, readFleet } from '../../swarm/nodes/read-fleet.ts';
import { outdatedRecords, updateRecords } from '../../workspace/booting-machines.ts';
import { currentFleet } from '../../workspace/machines.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { folderId } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findDuplicates } from './duplicates.ts';
import type { GroupContext } from './context.ts';
import { isPlain, plainDataRisk, setupLookup } from '../../planning/groups/setup-state.ts';

/** The tag that holds the hash of a machine's specification. */
export const SPEC_TAG = 'belt.spec';

export interface Observation {
  readonly world: ObservedState;
  /** The names that the clouds list. */
  readonly listed: ReadonlySet<string>;
  /** Duplicate machines in groups that are not paused. */
  readonly surplus: readonly Machine[];
  /** The nodes and their tasks, once the swarm exists. */
  readonly view?: FleetView | null;
}

/** Rejects with `no_quorum` if the managers have none. */
export async function observe({
  ws,
  requests,
  desired,
  groupState,
  engineVersion,
}: Pick<GroupContext, 'ws' | 'requests' | 'desired' | 'groupState' | 'engineVersion'>): Promise<Observation> {
  if (!clusterExists(ws.home, ws.clusterName))
    return { world: { voters: [], reachable: [], leader: null, members: new Map() }, listed: new Set(), surplus: [] };
  const fleet = await currentFleet(ws, ws.cluster());
  // The steps that follow connect to machines by their records.
  if (ws.choice.leased === true && outdatedRecords(fleet.machines, ws.cluster().state).length > 0)
    await ws.change(({ store }) => updateRecords(store, fleet.machines));
  const view = (await hasSwarm(ws)) ? await withSwarm(ws, ws.cluster(), (swarm) => readFleet(swarm)) : null;
  const { adopted, history } = groupState.current;
  const marks = marksOf(adopted);
  const owners = ownersOf(desired.groups);
  const isFit = ({ name, size, memoryMb }: Machine): boolean => {
    const { size: asked, withdrawn, leastMb } = requests.get(owners.get(name)?.name ?? '') ?? {};
    return (
      asked === undefined ||
      withdrawn !== undefined ||
      size === asked.type ||
      (memoryMb !== null && memoryMb >= (leastMb ?? asked.memoryMb ?? 0) && memoryMb <= (asked.memoryMb ?? 0))
    );
  };
  const now = groupState.now(ws.ports);
  const nodes = new Map(view?.rows.map((row) => [row.name, seenNode(row, view, { history, now, engineVersion })]));
  const members = new Map<string, ObservedMember>();
  const lost = new Map<string, number>();
  for (const machine of fleet.machines) {
    const node = nodes.get(machine.name) ?? null;
    const state = stateOf(ws, machine, fleet, now);
    const ageMs = machine.createdAt === null ? null : now - Date.parse(machine.createdAt);
    // Neither a machine nor a node has this name any more.
    if (state === 'gone' && node === null) {
      if (ageMs !== null) lost.set(machine.name, ageMs);
      continue;
    }
    members.set(machine.name, {
      name: machine.name,
      place: placeOf(machine.datacenter),
      machine: state,
      ageMs,
      createdAt: ageMs === null ? undefined : now - ageMs,
      mark: machine.tags[SPEC_TAG] ?? marks.get(machine.name) ?? (isFit(machine) ? null : machine.size),
      resizedFrom: resizedFrom(machine, owners.get(machine.name), requests),
      node,
    });
  }
  const others = [...unlisted(fleet, view?.rows ?? [], marks, nodes), ...pendingOrders(history, now, folderId(ws))];
  for (const seen of others) if (!members.has(seen.name)) members.set(seen.name, seen);
  addSetups(members, owners, history);
  const managers = view?.fleet.managers ?? [];
  const world = {
    voters: managers.map(({ name }) => name),
    reachable: managers.filter(({ alive }) => alive).map(({ name }) => name),
    leader: view?.fleet.leader ?? null,
    members,
    lost,
  };
  const missing = new Set(fleet.missing.map(({ name }) => name));
  const listed = new Set(fleet.machines.map(({ name }) => name).filter((name) => !missing.has(name)));
  const kept = new Set(desired.groups.flatMap(({ name, names }) => (Object.hasOwn(history.paused, name) ? [] : names)));
  return { world, view, listed, surplus: findDuplicates(fleet, view?.rows ?? []).filter(({ name }) => kept.has(name)) };
}

/** Adds each member's setup, and protects the data of plain machines. */
function addSetups(members: Map<string, ObservedMember>, owners: ReadonlyMap<string, Group>, history: History): void {
  const setupOf = setupLookup(history);
  for (const member of members.values()) {
    const seen = { ...member, setup: setupOf(member.name, member.createdAt ?? null) };
    members.set(seen.name, isPlain(owners.get(seen.name), seen) ? { ...seen, dataRisk: plainDataRisk(seen) } : seen);
  }
}

/** Nodes whose machines no cloud lists. */
function unlisted(
  { machines, down }: MachineFleet,
  rows: readonly NodeRow[],
  marks: ReadonlyMap<string, string>,
  nodes: ReadonlyMap<string, ObservedNode>,
): ObservedMember[] {
  // A cloud was only queried if the local state has a machine there.
  const asked = new Set(down.length > 0 ? [] : machines.map(({ driver }) => driver));
  return rows.map(({ name, datacenter }) => ({
    name,
    place: placeOf(datacenter),
    machine: asked.has(datacenter.split(':')[0] ?? '') ? 'gone' : 'unknown',
    ageMs: null,
    mark: marks.get(name) ?? null,
    node: nodes.get(name) ?? null,
  }));
}

/** The specification hash of each adopted machine, by name. */
function marksOf(adopted: Readonly<Record<string, string>>): Map<string, string> {
  const marks = Object.entries(adopted);
  return new Map(marks.flatMap(([mark, range]) => expandRanges([range]).map((name) => [name, mark])));
}

/** The size that a machine was created with, if it has been resized since. */
function resizedFrom(
  { size, memoryMb, tags }: Machine,
  group: Group | undefined,
  requests: GroupContext['requests'],
): string | undefined {
  const { size: asked, leastMb = null, withdrawn, followsStock } = requests.get(group?.name ?? '') ?? {};
  if (asked === undefined || size === asked.type || tags[SPEC_TAG] !== group?.mark) return undefined;
  // If the machine's type was withdrawn, an amount of memory now resolves to a larger type or to none.
  const isEnough =
    leastMb !== null &&
    (memoryMb === null || (memoryMb >= leastMb && (followsStock || memoryMb <= (asked.memoryMb ?? 0))));
  if (isEnough || withdrawn !== undefined) return undefined;
  // The cheapest sufficient type may have changed to another with about the same memory.
  const ratio = (memoryMb ?? 1) / (asked.memoryMb ?? memoryMb ?? 1);
  return ratio > 1.4 || ratio < 0.7 ? asked.type : undefined;
}

const placeOf = (datacenter: string): string => datacenter.slice(datacenter.indexOf(':') + 1);

const STATES = { new: 'coming', active: 'there', off: 'off', error: 'broken', unknown: 'unknown' } as const;

function stateOf(ws: Workspace, machine: Machine, fleet: MachineFleet, now: number): ObservedMember['machine'] {
  // The record has the last status that was seen; the fleet shows every unlisted machine as unknown.
  const recorded = fleet.missing.find(({ name }) => name === machine.name);
  if (recorded === undefined) return STATES[machine.status];
  return isStillToCome(recorded, now) && ws.listLags(machine.driver) ? 'coming' : 'gone';
}

function seenNode(
  row: NodeRow,
  { work }: FleetView,
  {
    history,
    now,
    engineVersion,
  }: { readonly history: History; readonly now: number } & Pick<GroupContext, 'engineVersion'>,
): ObservedNode {
  const { name, dockerId, status, silentMs = null, joinedAt, labels, availability } = row;
  const engine = dockerId === null ? undefined : work?.nodes.find(({ id }) => id === dockerId);
  const isDown = dockerId !== null && engine?.ready !== true;
  return {
    status,
    silentMs,
    memberMs: now - Date.parse(joinedAt),
    engine: dockerId === null ? 'none' : isDown ? 'down' : 'ready',
    engineTo:
      engineVersion !== null && isOlderThan(engine?.engineVersion ?? '', engineVersion) ? engineVersion : undefined,
    engineDownMs: isDown ? engineDownMs(history, name, engine?.changedAt ?? null, now) : 0,
    labels,
    drained: availability === 'drain',
    // Assessed by `sparingData`, and only for nodes that a round would destroy.
    keepsData: false,
  };
}
