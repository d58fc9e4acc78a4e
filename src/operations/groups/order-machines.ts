/** The `create` step of a round: orders a group's machines on each of its drivers. */
import { type OrderedMachine, SPEC_TAG } from '../../machines/machine.ts';
import { driverIn, HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { CreateResult } from '../orders/create-machines.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';
import { type Offer, orderable, orderedAt } from './offers.ts';
import { hasManagerIdentity, MANAGER_TAGS } from '../../machines/manager-identity.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { disksWithoutNode } from '../volumes/attach-disks.ts';
import { withDiskZones } from '../../planning/machines/disk-zones.ts';
import { orderMachines } from '../lifecycle/order.ts';
import { assert } from '../../errors.ts';

type Refused = CreateResult['refused'][number];

/** Returns the machines that were not created. */
export async function orderForGroup(
  ws: Workspace,
  offers: readonly Offer[],
  names: readonly string[],
  places: Readonly<Record<string, string>>,
  role: GroupEntry['role'],
): Promise<Refused[]> {
  const refused: Refused[] = [];
  const waiting = await disksWithoutNode(ws);
  for (const [driver, those] of Map.groupBy(names, (name) => driverIn(places[name] ?? ''))) {
    const machines = withDiskZones(
      those.map((name) => orderedAt(name, places[name] ?? '')),
      waiting,
    );
    const own = orderable(offers.filter((offer) => driver === undefined || offer.driver === driver));
    const requests: ResolvedRequest[] = [];
    for (const offer of own) requests.push(await requestOf(ws, offer, machines, role));
    const [first, ...later] = requests;
    assert(first !== undefined, 'a planned region offers a size');

    const result = await orderMachines(ws, [first, ...later]);
    if (result.failure !== null && result.refused.length === 0) throw result.failure;
    refused.push(...result.refused);
  }
  return refused;
}

async function requestOf(
  ws: Workspace,
  offer: ReturnType<typeof orderable>[number],
  machines: readonly OrderedMachine[],
  role: GroupEntry['role'],
): Promise<ResolvedRequest> {
  const { asked, mark } = offer;
  const identity = role === 'manager' && hasManagerIdentity(asked.options) ? MANAGER_TAGS : {};
  // The offer's own instance of this driver would claim the hosts again that earlier rounds have released.
  const driver = offer.driver === HOSTS_DRIVER ? await ws.driver(HOSTS_DRIVER) : asked.driver;
  const ask = { ...asked.ask, machines, tags: { [SPEC_TAG]: mark, ...identity } };
  return { ...asked, driver, names: machines.map(({ name }) => name), ask };
}
