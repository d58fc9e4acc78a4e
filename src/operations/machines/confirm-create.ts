/** Asks for confirmation if a create exceeds the configured machine count or price. */
import { compressNames } from '../../range/compress.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from './create-request.ts';
import { unknownPrice } from './create-cost.ts';
import { previewCreate } from './create-preview.ts';

/**
 * Prompts above `ask_above_machines` or `ask_above_price`, or if the price is unknown. Throws `protected` if declined.
 */
export async function confirmCreate(ws: Workspace, request: ResolvedRequest): Promise<void> {
  const { ask_above_machines: maxMachines, ask_above_price: maxPrice } = request.settings.top;
  if (maxMachines === undefined && maxPrice === undefined) return;
  const { create, pricePerHour } = await previewCreate(ws, request);
  const names = create.flatMap((row) => row.names);
  if (names.length === 0) return;
  const isBilled = pricePerHour !== null || unknownPrice(request.driver.name) !== '';
  const exceededLimits = [
    ...(maxMachines !== undefined && names.length > Number(maxMachines.value)
      ? [`ask_above_machines is ${maxMachines.value}`]
      : []),
    ...(maxPrice !== undefined && isBilled && (pricePerHour ?? Infinity) > Number(maxPrice.value)
      ? [`ask_above_price is ${maxPrice.value}`]
      : []),
  ];
  if (exceededLimits.length === 0) return;
  const price = pricePerHour === null ? 'an unknown price' : `${pricePerHour.toFixed(3)} per hour`;
  const subject = names.length === 1 ? `machine ${names[0]}` : `${names.length} machines ${compressNames(names)}`;
  const message = `Create ${subject}${isBilled ? ` for ${price}` : ''}? (${exceededLimits.join(', ')})`;
  await ws.ask({ code: 'create', message, default: false });
}
