/** Asks for confirmation if a create exceeds a machine count or a price. */
import { isBilled } from '../../../drivers/registry.ts';
import { BeltError } from '../../errors.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { describeMachines, describePrice, totalPrice } from '../orders/create-cost.ts';
import { previewCreate } from './create-preview.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';

interface Limits {
  readonly machines: number | undefined;
  /** Per hour. */
  readonly price: number | undefined;
}

interface Order {
  readonly machines: readonly { readonly name: string }[];
  readonly price: number | null;
}

/** They apply only where someone can answer, because a script names its range itself. */
const DEFAULT_LIMITS = { machines: 20, price: 2.5 } as const;

/** The question for an order that exceeds a limit, or null. An unknown price exceeds every limit. */
function questionFor(driver: string, { machines, price }: Order, limits: Limits): string | null {
  const costs = price !== null || isBilled(driver);
  const exceeded: string[] = [];
  if (limits.machines !== undefined && machines.length > limits.machines)
    exceeded.push(`ask_above_machines is ${limits.machines}`);
  if (limits.price !== undefined && costs && (price ?? Number.POSITIVE_INFINITY) > limits.price)
    exceeded.push(`ask_above_price is ${limits.price}`);
  if (machines.length === 0 || exceeded.length === 0) return null;

  const cost = costs ? ` for ${describePrice(driver, price)}` : '';
  return `Create ${describeMachines(machines)}${cost}? (${exceeded.join(', ')})`;
}

/** Returns whether it has asked. */
async function confirmConfigured(ws: Workspace, request: ResolvedRequest, limits: Limits): Promise<boolean> {
  if (limits.machines === undefined && limits.price === undefined) return false;

  const { create, pricePerHour: price } = await previewCreate(ws, request);
  const machines = create.flatMap(({ names }) => names.map((name) => ({ name })));
  const message = questionFor(request.driver.name, { machines, price }, limits);
  if (message !== null) await ws.ask({ code: 'create', message, default: false });
  return message !== null;
}

/** Judges by the recorded machines, so that a script does not wait for another list. */
async function confirmByDefault(ws: Workspace, request: ResolvedRequest, configured: Limits): Promise<void> {
  const { state } = ws.cluster();
  const machines = request.ask.machines.filter(({ name }) => !Object.hasOwn(state.machines, name));
  const price = await totalPrice(ws, request, machines);
  if (price === 0 || (price === null && !isBilled(request.driver.name))) return;

  const limits = {
    machines: configured.machines === undefined ? DEFAULT_LIMITS.machines : undefined,
    price: configured.price === undefined && price !== null ? DEFAULT_LIMITS.price : undefined,
  };
  const message = questionFor(request.driver.name, { machines, price }, limits);
  if (message !== null && (await ws.listener.choose?.({ code: 'large_order', message, default: false })) === false)
    throw new BeltError('protected', 'Cancelled. Nothing was changed.');
}

/** Asks above `ask_above_machines` or `ask_above_price`. Throws `protected` if the question is declined. */
export async function confirmCreate(ws: Workspace, request: ResolvedRequest): Promise<void> {
  const { ask_above_machines: machines, ask_above_price: price } = request.settings.top;
  const configured = { machines: machines && Number(machines.value), price: price && Number(price.value) };

  const hasAsked = await confirmConfigured(ws, request, configured);
  if (!hasAsked && ws.listener.confirmsInAdvance !== true) await confirmByDefault(ws, request, configured);
}
