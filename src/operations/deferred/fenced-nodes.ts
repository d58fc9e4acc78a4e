/** Keeps fenced nodes off until they are destroyed or taken back. */
import { within } from '../../concurrency/clock.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { decideFence, type FenceLists, type FencePlan, planFenceUpkeep } from '../../planning/lifecycle/fence.ts';
import { fencedNodes } from '../../planning/machines/deferred.ts';
import { mergeFleet } from '../../planning/machines/fleet.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { sweep } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import type { FencedNode } from '../../state/deferred-entry.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { readDeferred, replaceDeferred } from '../../workspace/deferred-work.ts';
import { isolatedListers } from '../../workspace/provider-outage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { powerOffMachines } from './power-off.ts';

/** Lists the clouds of these machines now, lost machines included. Null if they do not answer within `limitMs`. */
export async function listFor(
  origin: WorkspaceView,
  machines: readonly Machine[],
  limitMs: number,
): Promise<FenceLists> {
  if (origin.ports.env['BELT_NO_CLOUD'] || origin.choice.grant !== undefined) return null;

  const ws = origin.with({ listsLost: true });
  const { tag, state } = ws.cluster();
  const drivers = new Set(machines.map(({ driver }) => driver).filter((name) => !usesOwnServers(name)));
  const sweeps = await sweep(await isolatedListers(ws, [...drivers]), tag, within(limitMs, ws.signal)).catch(
    () => null,
  );
  ws.signal.throwIfAborted();
  return sweeps && mergeFleet({ ...state, machines: {} }, sweeps);
}

function noteFenced(ws: WorkspaceView, entries: readonly FencedNode[], state: FencedNode['state']): void {
  replaceDeferred(
    ws,
    entries.map((entry) => ({ ...entry, state })),
  );
}

/** Ends the fence of these machines, and returns their entries. The next lease holder in this folder shares that. */
export function releaseFences(ws: WorkspaceView, machines: readonly Machine[]): FencedNode[] {
  const isNamed = ({ machine }: FencedNode): boolean => machines.some((one) => isSameMachine(one, machine));
  const named = fencedNodes(readDeferred(ws)).filter(isNamed);
  noteFenced(ws, named, 'released');
  return named;
}

interface FencedView {
  readonly plan: FencePlan;
  readonly hasRejoined: (machine: Machine) => boolean;
}

/** Asks the clouds and the managers about fenced nodes. Changes nothing. */
export async function observeFenced(
  ws: WorkspaceView,
  swarm: RecordClient,
  fenced: readonly FencedNode[],
  listMs: number,
): Promise<FencedView> {
  const machines = fenced.map(({ machine }) => machine);
  const plan = decideFence(machines, await listFor(ws, machines, listMs));
  const { nodes } = await swarm.cluster('cluster.nodes', {});

  const ready = new Set(nodes.filter((node) => isAgentReady(node)).map(({ name }) => name));
  const recorded = ws.cluster().state.machines;
  // A machine that has left the inventory was removed, or is a lost machine now.
  const hasRejoined = (one: Machine): boolean => ready.has(one.name) || !isSameMachine(recorded[one.name], one);
  return { plan, hasRejoined };
}

/** Requires a quorum, because only the managers know whether a node has rejoined. */
export async function keepNodesFenced(
  ws: WorkspaceView,
  swarm: RecordClient,
  { listMs, actionMs }: { readonly listMs: number; readonly actionMs: number },
): Promise<void> {
  const fenced = fencedNodes(readDeferred(ws));
  if (fenced.length === 0) return;

  const { plan, hasRejoined } = await observeFenced(ws, swarm, fenced, listMs);
  const upkeep = planFenceUpkeep(fenced, plan, hasRejoined);
  noteFenced(ws, upkeep.released, 'released');
  noteFenced(ws, upkeep.off, 'off');
  noteFenced(ws, upkeep.powerOff, 'running');

  const outcomes = await powerOffMachines(
    ws,
    upkeep.powerOff.map(({ machine }) => machine),
    actionMs,
  );
  const off = upkeep.powerOff.filter(({ machine }) => outcomes.get(machine)?.ok);
  noteOff(ws, off);
  reportPoweredOff(
    ws,
    off.map(({ machine }) => machine),
  );
}

/** A node without superseded data may rejoin whenever it is started. */
export function noteOff(ws: WorkspaceView, entries: readonly FencedNode[]): void {
  for (const [staysOff, same] of Map.groupBy(entries, ({ superseded }) => superseded.length > 0))
    noteFenced(ws, same, staysOff ? 'off' : 'released');
}

export function reportPoweredOff(ws: WorkspaceView, machines: readonly Machine[]): void {
  if (machines.length > 0)
    ws.tell('deferred_done', `Powered off ${compressNames(machines.map(({ name }) => name))}. The disks are kept.`);
}
