/** Warns about account quotas before machines are created. */
import { within } from '../../concurrency/clock.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { CreatePlan } from '../../provision/create-plan.ts';
import type { Machine, OrderedMachine } from '../../machines/machine.ts';
import { type Demand, exceededQuotas } from '../../provision/quota.ts';
import { smallestManager } from '../../swarm/nodes/scale.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from './create-request.ts';

/** The timeout of the quota lookup, in ms. It can be short because the cloud enforces quotas anyway. */
const QUOTA_TIMEOUT_MS = 5_000;

/** Warns if no machine is large enough to manage a cluster of this size. `known` lists the existing machines. */
export async function warnAboutScale(
  ws: WorkspaceView,
  { driver, vcpus, names, ask }: ResolvedRequest,
  known: readonly Machine[],
): Promise<void> {
  const others = known.filter(({ name }) => !names.includes(name));
  const nodes = others.length + names.length;
  // Machines of `local` have no engines to manage.
  if (vcpus === null || driver.name === 'local' || smallestManager(nodes, [vcpus]) === null) return;
  const regions = ask.machines.map(({ region }) => region);
  const types = new Map((await driver.types(ws.signal, regions)).map((type) => [type.name, type.vcpus]));
  const warning = smallestManager(nodes, [vcpus, ...others.flatMap(({ size }) => types.get(size) ?? [])]);
  if (warning !== null) ws.tell('manager_small', warning);
}

/** Describes each quota that the machines exceed. A failed lookup does not block the create. */
async function findExceeded(
  ws: WorkspaceView,
  { driver, ask: { spot } }: ResolvedRequest,
  machines: readonly Demand[],
): Promise<string[]> {
  const fetchQuotas = machines.length === 0 ? null : await ws.beside(driver.name, 'allowances');
  if (fetchQuotas === null) return [];
  try {
    const regions = [...new Set(machines.map(({ region }) => region))];
    const found = await fetchQuotas(regions, within(QUOTA_TIMEOUT_MS, ws.signal), spot);
    return exceededQuotas(found, machines).map((message) => `${driver.name}: ${message}`);
  } catch (error) {
    ws.signal.throwIfAborted();
    if (!isBeltError(error)) throw error;
    return [];
  }
}

const demandsOf = ({ vcpus }: ResolvedRequest, machines: readonly OrderedMachine[]): Demand[] =>
  machines.map(({ region }) => ({ region, vcpus }));

/** `request` selects the driver, and the limits for spot machines or for the others. */
export async function warnAboutDemands(
  ws: WorkspaceView,
  request: ResolvedRequest,
  demands: readonly Demand[],
): Promise<void> {
  for (const message of await findExceeded(ws, request, demands)) ws.tell('account_limit', message);
}

export function warnAboutQuotas(ws: WorkspaceView, request: ResolvedRequest, plan: CreatePlan): Promise<void> {
  const machines = plan.orders.flatMap((order) => order.machines);
  return warnAboutDemands(ws, request, demandsOf(request, machines));
}

/** For a caller that requires all machines or none. Throws `failed` before any is billed. */
export async function requireQuotas(
  ws: WorkspaceView,
  request: ResolvedRequest,
  machines: readonly OrderedMachine[],
): Promise<void> {
  const exceeded = await findExceeded(ws, request, demandsOf(request, machines));
  if (exceeded.length > 0)
    throw new BeltError('failed', `${exceeded.join('\n')} Nothing was created.`, { hint: { rerun: true } });
}
