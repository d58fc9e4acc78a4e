/** Orders the machines of new nodes: with their hooks, from a prepared image if there is one, and in each size in turn. */
import { topInForce } from '../../config/settings.ts';
import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import { SPEC_TAG } from '../../machines/machine.ts';
import { hasManagerIdentity, MANAGER_TAGS } from '../../machines/manager-identity.ts';
import type { Batch } from '../../planning/recovery/recreate-plan.ts';
import { resolveSize } from '../../provision/sizes.ts';
import { compressNames } from '../../range/compress.ts';
import type { ClusterState } from '../../state/state.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { isTolerated } from '../../workspace/provider-outage.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { type CreateResult, createMachines, createMachinesLocked } from '../orders/create-machines.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';
import { imageOf } from '../orders/snapshots.ts';

/** How long the machines may take to start, ms. */
export const ACTIVE_MS = 600_000;

/** Requests for the same machines, one for each size, in the order of preference. */
export type Order = readonly [ResolvedRequest, ...ResolvedRequest[]];

/** Throws driver errors, such as `driver_capacity` for an unknown size. */
async function requestFor(ws: WorkspaceView, batch: Batch, sizeName: string): Promise<ResolvedRequest> {
  const { driver: name, image, spot, machines } = batch;
  const settings = await ws.settings();
  const driver = await ws.driver(name);
  const options = await ws.driverOptions(name, settings);
  const regions = [...new Set(machines.map(({ region }) => region))];
  const types = await driver.types(ws.signal, regions);
  const size = resolveSize(types, sizeName, regions);
  const { vcpus = null, isArm, rejectsSnapshots } = types.find((type) => type.name === size.type) ?? {};

  // The image of a machine without a record is unknown, so use the configured one.
  const chosen = image ?? (await imageOf(ws, name, topInForce(settings, name, 'image') ?? null, machines));
  const identity = batch.isManager && hasManagerIdentity(options) ? MANAGER_TAGS : undefined;
  const tags = batch.tags === undefined ? identity : { ...identity, ...batch.tags };
  const ask = { driver: name, machines, type: size.type, memoryMb: size.memoryMb, image: chosen, spot, tags };
  const names = machines.map((one) => one.name);
  return {
    names,
    timeoutMs: ACTIVE_MS,
    driver,
    settings,
    options,
    size,
    vcpus,
    isArm,
    rejectsSnapshots,
    ask,
    usesPrepared: true,
  };
}

/** Leaves out the sizes that the cloud does not offer there. Throws the first one's error if none is left. */
export async function orderFor(ws: WorkspaceView, batch: Batch): Promise<Order> {
  const requests: ResolvedRequest[] = [];
  const errors: BeltError[] = [];
  for (const size of [batch.size, ...(batch.otherSizes ?? [])]) {
    const request = await requestFor(ws, batch, size).catch(failureIn);
    if (!isBeltError(request)) {
      // The machine's image may not run on another architecture.
      const suits = requests.every(
        ({ ask, isArm }) => ask.type !== request.ask.type && (batch.image === null || isArm === request.isArm),
      );
      if (suits) requests.push(request);
    } else if (request.code === 'driver_capacity' || request.code === 'usage') errors.push(request);
    else throw request;
  }

  const [first, ...later] = requests;
  if (first === undefined) throw errors[0];
  return [first, ...later];
}

/** An interrupted order is resumed with its own size, because its machines may exist without being listed yet. */
function resumedFirst(order: Order, { orders }: Pick<ClusterState, 'orders'>): ResolvedRequest[] {
  const open = Object.values(orders).filter(({ machines }) =>
    machines.some(({ name }) => order[0].names.includes(name)),
  );
  const isOpen = ({ ask }: ResolvedRequest): boolean => {
    const mark = ask.tags?.[SPEC_TAG];
    return open.some(({ tags, type }) => (mark === undefined ? type === ask.type : tags?.[SPEC_TAG] === mark));
  };
  return order.toSorted((a, b) => Number(isOpen(b)) - Number(isOpen(a)));
}

function onlyFor(request: ResolvedRequest, names: readonly string[]): ResolvedRequest {
  const machines = request.ask.machines.filter(({ name }) => names.includes(name));
  return { ...request, names, ask: { ...request.ask, machines } };
}

type Create = (request: ResolvedRequest) => Promise<CreateResult>;

async function trySizes(
  ws: WorkspaceView,
  requests: readonly ResolvedRequest[],
  create: Create,
): Promise<CreateResult> {
  const [request, next] = requests as Order;
  const result = await create(request);
  ws.signal.throwIfAborted();

  // After any other error the machine may exist, so another size could create it twice.
  const isSoldOut = ({ error }: CreateResult['refused'][number]): boolean =>
    ['driver_capacity', 'driver_quota'].includes(error.code);
  const soldOut = result.refused.filter(isSoldOut).map(({ name }) => name);
  if (next === undefined || soldOut.length === 0) return result;

  ws.tell('sold_out', `No capacity for ${compressNames(soldOut)} as ${request.size.type}. Trying ${next.size.type}.`);
  const again = await trySizes(
    ws,
    requests.slice(1).map((later) => onlyFor(later, soldOut)),
    create,
  );
  const others = result.refused.filter((one) => !isSoldOut(one));
  return {
    machines: [...result.machines, ...again.machines],
    failure: others.length > 0 ? result.failure : again.failure,
    refused: [...others, ...again.refused],
  };
}

/** Does not wait for the machines to start. An operation that outlasts an outage gets its error as their refusal. */
export function orderMachines(ws: Workspace, order: Order): Promise<CreateResult> {
  const create: Create = (request) =>
    createMachines(ws, request, { wait: false, rollback: false }).catch((error: unknown) => {
      if (!isTolerated(ws, error)) throw error;
      return { machines: [], failure: error, refused: request.names.map((name) => ({ name, error })) };
    });
  return trySizes(ws, resumedFirst(order, ws.cluster().state), create);
}

/** {@link orderMachines} for an operation that has the cluster locked. */
export function orderLocked(
  ws: WorkspaceView,
  open: LockedCluster,
  order: Order,
  { wait }: { readonly wait: boolean },
): Promise<CreateResult> {
  const action = (): Promise<CreateResult> => orderWithoutHooks(ws, open, order, { wait });
  return withHooks(ws, { create: order[0].names }, action, ({ failure }) => failure);
}

/** For machines that are not in the inventory yet. The order that takes them over runs the hooks. */
export function orderWithoutHooks(
  ws: WorkspaceView,
  open: LockedCluster,
  order: Order,
  { wait }: { readonly wait: boolean },
): Promise<CreateResult> {
  const create: Create = (request) => createMachinesLocked(ws, open, request, { wait, rollback: false });
  return trySizes(ws, resumedFirst(order, open.store.state), create);
}
