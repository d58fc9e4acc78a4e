/** What a `create` would do and cost. */
import type { Estimate } from '../../concurrency/rate-limit.ts';
import type { CreatePlan } from '../../provision/create-plan.ts';
import type { ResolvedSize } from '../../provision/sizes.ts';
import {
  type PlannedNetwork,
  planNetworkForCreate,
  warnAboutNetwork,
} from '../../workspace/network/planned-network.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { warnAboutQuotas } from '../orders/create-quota.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';
import { estimateOf, type PriceOf, pricesOf, reportExtraCharge } from '../orders/create-cost.ts';
import { planMachines } from '../orders/create-machines.ts';

/** The machines of one order in one location. */
export interface IncomingMachines {
  readonly order: string;
  /** Whether the order resumes an earlier run. */
  readonly resumed: boolean;
  readonly driver: string;
  readonly type: string;
  /** The region, or `region/zone` if the machines have a zone. */
  readonly region: string;
  readonly names: readonly string[];
  /** The total for these machines, or null if unknown. */
  readonly pricePerHour: number | null;
}

export interface CreatePreview {
  readonly create: readonly IncomingMachines[];
  readonly existing: readonly string[];
  /** Null if the driver has no rate limits. */
  readonly estimate: Estimate | null;
  readonly pricePerHour: number | null;
  readonly network: PlannedNetwork;
}

/** Queries the clouds and only updates the local records. Warns about quotas and unsupported network paths. */
export async function previewCreate(ws: Workspace, request: ResolvedRequest): Promise<CreatePreview> {
  const { driver, options, size, ask } = request;
  const plan = await planMachines(ws, request);
  await warnAboutQuotas(ws, request, plan);
  const ordered = plan.orders.flatMap((order) => order.machines);
  const regions = ask.machines.map(({ region }) => region);
  const estimate = await estimateOf(driver.name, options, ordered);
  const create = rowsOf(plan, size, await pricesOf(ws, driver.name, ask.spot, [size], regions));
  const network = await planNetworkForCreate(ws, plan);
  if (create.length > 0) {
    warnAboutNetwork(ws, network);
    reportExtraCharge(ws, request);
  }
  const pricePerHour = create.reduce<number | null>(
    (sum, row) => (sum === null || row.pricePerHour === null ? null : sum + row.pricePerHour),
    0,
  );
  return { create, existing: plan.existing.map(({ name }) => name), estimate, pricePerHour, network };
}

function rowsOf(plan: CreatePlan, size: ResolvedSize, priceOf: PriceOf): IncomingMachines[] {
  return plan.orders.flatMap(({ id: order, resumed, driver, type, machines: ordered }) => {
    const places = Map.groupBy(ordered, ({ region, zone }) => (zone === null ? region : `${region}/${zone}`));
    return [...places].map(([region, machines]) => {
      const price = priceOf(size, machines[0]?.region ?? '');
      const pricePerHour = price === null ? null : price * machines.length;
      return { order, resumed, driver, type, region, names: machines.map(({ name }) => name), pricePerHour };
    });
  });
}
