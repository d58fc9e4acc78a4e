/**
 * Recreates nodes from another image, with the same names and locations. Each placement is stored in the cluster while
 * its node is away. A trial machine is created, bootstrapped and destroyed first, so no node is removed for an unusable
 * image.
 */
import { assert } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import type { AbsentNode } from '../../planning/steps/roll.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { applySettings } from '../../swarm/nodes/apply-settings.ts';
import { executeLeave } from '../../swarm/nodes/leave.ts';
import { type PendingNodes, type ReimagedNode, updatePendingNodes } from '../../swarm/records/pending-nodes.ts';
import { forExplicitImage, ProblemCollector } from '../../workspace/hints/problems.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { NodeChangeContext } from '../nodes/change-nodes.ts';
import { IMAGE_TAG, imageHash } from './image-tag.ts';
import { orderFor, orderLocked } from '../lifecycle/order.ts';
import { imageOf } from '../orders/snapshots.ts';
import { withoutPins } from '../../planning/volumes/pin-label.ts';
import { isSameMachine } from '../../machines/identity.ts';
import { beforeRemoval } from '../declaration/kind-hooks.ts';
import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';

export type Placements = Readonly<Record<string, ReimagedNode>>;

export const placementsIn = (pending: PendingNodes): Placements =>
  Object.fromEntries([...pending].flatMap(([name, node]) => (node.cause === 'image' ? [[name, node]] : [])));

type Records = Readonly<Record<string, Machine>>;

/** Returns the nodes that an interrupted run removed and has not fully restored. Pure. */
export function absentNodes(
  names: readonly string[],
  placements: Placements,
  rows: readonly string[],
  records: Records,
): AbsentNode[] {
  return names.flatMap((name): AbsentNode[] => {
    const placement = placements[name];
    if (placement === undefined) return [];
    const record = records[name];
    const age = isSameMachine(record, { ...placement, createdAt: placement.createdAt ?? null, tags: {} })
      ? 'old'
      : 'new';
    const machine = record === undefined ? 'none' : age;
    const isNode = rows.includes(name);
    // The placement was saved, but the node has not left yet.
    if (isNode && machine === 'old') return [];
    const { datacenter, manages } = placement;
    return [{ name, datacenter, alive: true, manages, isNode, machine, isDue: false }];
  });
}

const trialOf = (name: string): string => `${name.slice(0, 57)}-trial`;

/**
 * Picks one model machine for each kind of request, keyed by the name of its trial machine. An image may suit one size
 * and not another, and a cloud may have withdrawn a size. `size` is the new size of all, or null. Pure.
 */
export function trialsFor(machines: readonly Machine[], size: string | null = null): ReadonlyMap<string, Machine> {
  const places = Map.groupBy(machines, (one) => `${one.driver} ${one.region} ${size ?? one.size} ${one.spot === true}`);
  return new Map(
    [...places.values()].flatMap(([first]) => (first === undefined ? [] : [[trialOf(first.name), first]])),
  );
}

/** Inserts the trial before the first step on `replaced`, and thus after absent nodes are restored. Pure. */
export function withTrials(
  steps: readonly Step[],
  replaced: readonly string[],
  trials: ReadonlyMap<string, Machine>,
  image: string,
): readonly Step[] {
  const on = [...trials.keys()];
  const at = steps.findIndex((step) => step.on.some((name) => replaced.includes(name)));
  const before = steps[at]?.before ?? null;
  if (on.length === 0 || at < 0) return steps;
  return [
    ...steps.slice(0, at),
    { do: 'create', on, why: `test image ${image} before removing any node`, before },
    { do: 'bootstrap', on, why: 'verify that the image can run a node', before },
    { do: 'destroy', on, why: 'remove the test machine', before },
    ...steps.slice(at),
  ];
}

/** Throws `config` if a driver reports that the image does not exist, and `failed` for a missing snapshot. */
export async function requireImage(ws: WorkspaceView, image: string, machines: readonly Machine[]): Promise<void> {
  const mistakes = new ProblemCollector();
  for (const [name, group] of Map.groupBy(machines, ({ driver }) => driver)) {
    const regions = [...new Set(group.map(({ region }) => region))];
    if (image.includes('@'))
      await imageOf(
        ws,
        name,
        image,
        regions.map((region) => ({ name, region, zone: null })),
      );
    else {
      const problems = await (await ws.driver(name)).validate(ws.signal, image, regions);
      mistakes.add(name, problems.filter(({ key }) => key === 'image').map(forExplicitImage));
    }
  }
  mistakes.throwAll();
}

export interface RecreateContext {
  readonly ws: WorkspaceView;
  readonly changeContext: NodeChangeContext;
  readonly image: string;
  /** A size as `create` accepts it. Null keeps the current size. */
  readonly size: string | null;
  readonly placements: Placements;
  readonly trials: ReadonlyMap<string, Machine>;
}

/** Returns the actions that are specific to recreating nodes. */
export function recreateActions(context: RecreateContext): Actions {
  const { changeContext, trials } = context;
  const { access, open } = changeContext;
  const { swarm, cluster } = access;
  const placements = new Map(Object.entries(context.placements));
  return {
    leave: async ({ on }) => {
      // Volumes may have moved since the plan was made, and their pin labels with them.
      const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
      const replaced = on.flatMap((name) => {
        const machine = open.store.state.machines[name];
        return machine === undefined ? [] : [[name, placementOf({ rows }, machine)] as const];
      });
      for (const [name, placement] of replaced) placements.set(name, placement);
      await updatePendingNodes(swarm, (pending) => {
        for (const [name, placement] of replaced) pending.set(name, placement);
      });
      await beforeRemoval(context.ws, swarm);
      throwFailure(await executeLeave(access, on, () => undefined));
    },
    create: async ({ on }) => {
      const places = on.map((name) => {
        const model = trials.get(name);
        const placement =
          model === undefined ? placements.get(name) : { ...placementOf(changeContext, model), privateIpv4: null };
        assert(placement !== undefined, 'a recreated node has a saved placement');
        return { name, placement };
      });
      if (cluster.mesh === true)
        for (const name of on) if (!trials.has(name)) await swarm.cluster('nodes.inherit', { name, of: name });
      await recreateMachines(context, places);
    },
    label: async ({ on }) => {
      // A later step restores the availability, which this command has changed.
      const settingsOf = (node: string): NodeSettings => ({
        labels: withoutPins(placements.get(node)?.labels ?? {}),
        availability: 'active',
      });
      throwFailure(
        await applySettings(
          access,
          on.map((node) => [node, settingsOf(node)]),
        ),
      );
    },
  };
}

function placementOf({ rows }: Pick<NodeChangeContext, 'rows'>, machine: Machine): ReimagedNode {
  const { name, id, createdAt, driver, size, spot = false, region, datacenter, privateIpv4 } = machine;
  const row = rows.find((one) => one.name === name);
  const manages = row?.role === 'manager';
  const place = { driver, size, spot, region, datacenter, privateIpv4 };
  return { cause: 'image', id, createdAt, ...place, manages, labels: row?.labels ?? {}, availability: 'active' };
}

async function recreateMachines(
  { ws, changeContext: { access, open }, image: wanted, size: newSize }: RecreateContext,
  places: readonly { readonly name: string; readonly placement: ReimagedNode }[],
): Promise<void> {
  for (const group of Map.groupBy(
    places,
    ({ placement }) => `${placement.driver} ${placement.size} ${placement.spot} ${placement.manages}`,
  ).values()) {
    const { driver, size, spot, manages: isManager } = (group[0] as (typeof group)[number]).placement;
    const givesAddress = (await ws.driver(driver)).abilities.givesAddress !== null;
    const machines = group.map(({ name, placement: { region, datacenter, privateIpv4 } }) => ({
      name,
      region,
      zone: datacenter.split('/')[1] ?? null,
      ...(privateIpv4 !== null && givesAddress ? { privateIpv4 } : {}),
    }));
    const image = await imageOf(ws, driver, wanted, machines);
    const tags = { [IMAGE_TAG]: imageHash(wanted) };
    const order = await orderFor(ws, { driver, size: newSize ?? size, image, spot, machines, isManager, tags });
    const { failure } = await orderLocked(ws, open, order, { wait: true });
    if (failure !== null) throw failure;
  }
  access.swarm.meet(places.flatMap(({ name }) => open.store.state.machines[name] ?? []));
}

/** Returns the confirmation prompt for recreating machines. */
export function recreatePrompt(names: readonly string[], image: string): string {
  const [machines, pronoun] = names.length === 1 ? ['machine', 'it'] : ['machines', 'them'];
  return `Recreate ${machines} ${compressNames(names)} from ${image}? All data on ${pronoun} will be lost.`;
}
