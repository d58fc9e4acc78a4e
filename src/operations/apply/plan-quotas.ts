/** Warns about the account limits that a plan exceeds, before any of its machines is billed. */
import { ownersOf } from '../../planning/groups/group.ts';
import type { ObservedMember } from '../../planning/groups/observed-state.ts';
import { driverIn } from '../../planning/groups/providers.ts';
import type { Step } from '../../planning/steps/step.ts';
import type { GroupContext } from '../groups/context.ts';
import { orderable, orderedAt } from '../groups/offers.ts';
import { warnAboutDemands } from '../orders/create-quota.ts';

/** The machines that are created before any is destroyed. Later ones may reuse the quota of those that they replace. */
function firstCreated(steps: readonly Step[]): string[] {
  const end = steps.findIndex((step) => step.do === 'destroy');
  return steps.slice(0, end === -1 ? undefined : end).flatMap((step) => (step.do === 'create' ? step.on : []));
}

/** `members` are those after the steps. All groups count together, each with its first size. */
export async function warnAboutPlannedQuotas(
  { ws, desired, offers }: GroupContext,
  steps: readonly Step[],
  members: ReadonlyMap<string, ObservedMember>,
): Promise<void> {
  const owners = ownersOf(desired.groups);
  const planned = firstCreated(steps).flatMap((name) => {
    const place = members.get(name)?.place ?? '';
    const own = orderable(offers.get(owners.get(name)?.name ?? '') ?? []);
    const request = own.find(({ driver }) => driver === (driverIn(place) ?? driver))?.asked;
    return request === undefined ? [] : { request, region: orderedAt(name, place).region, vcpus: request.vcpus };
  });

  const byLimits = Map.groupBy(planned, ({ request }) => `${request.driver.name} ${request.ask.spot}`);
  for (const demands of byLimits.values())
    if (demands[0] !== undefined) await warnAboutDemands(ws, demands[0].request, demands);
}
