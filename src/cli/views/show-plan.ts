/** What a `create` would do and cost, as `--dry-run` shows it. */
import { formatMinDuration, unknownPrice } from '../../operations/orders/create-cost.ts';
import type { CreatePreview } from '../../operations/machines/create-preview.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../output/document.ts';
import type { Context } from '../command-context.ts';
import { networkDocument } from '../../planning/network/document.ts';
import { showNetwork } from './network.ts';

export function showPlan(ctx: Context, { create, existing, estimate, pricePerHour, network }: CreatePreview): void {
  const calls = estimate?.calls ?? null;
  const leastSeconds = estimate === null ? null : estimate.leastMs / 1000;
  const document = { create, existing, calls, leastSeconds, pricePerHour, network: networkDocument(network.plan) };
  ctx.ui.report(document, (ui) => {
    if (existing.length > 0) ui.line(`Already exist: ${compressNames(existing)}`);
    ui.table(create, {
      DRIVER: ({ driver }) => driver,
      TYPE: ({ type }) => type,
      REGION: ({ region }) => region,
      '#': { figure: ({ names }) => names.length },
      'PRICE/H': { figure: (row) => row.pricePerHour?.toFixed(3) ?? unknownPrice(row.driver) },
      NAMES: ({ names }) => compressNames(names),
    });
    if (create.length > 0) {
      ui.line('');
      showNetwork(ui, network.plan, network.hasRules);
      ui.line('');
    }
    const isPriced = pricePerHour !== null || unknownPrice(create[0]?.driver ?? '') !== '';
    const price = pricePerHour === null ? 'price unknown' : `${pricePerHour.toFixed(3)} per hour`;
    const machines = create.flatMap(({ names }) => names);
    const parts = [
      counted(machines.length, 'machine'),
      calls === null ? null : `about ${calls} API calls`,
      formatMinDuration(estimate),
      create.length > 0 && isPriced ? price : null,
    ];
    ui.text(`${parts.filter((part) => part !== null).join(', ')}. Nothing was created (--dry-run).`);
  });
}
