/** The `create` step of a round: orders a group's machines on each of its drivers, and tries its sizes in order. */
import { type OrderedMachine, SPEC_TAG } from '../../machines/machine.ts';
import { driverIn, HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { compressNames } from '../../range/compress.ts';
import { isTolerated } from '../../workspace/provider-outage.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type CreateResult, createMachines } from '../machines/create-machines.ts';
import { type Offer, orderable, orderedAt } from './offers.ts';
import { hasManagerIdentity, MANAGER_TAGS } from '../../machines/manager-identity.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { disksWithoutNode } from '../volumes/attach-disks.ts';
import { withDiskZones } from '../../planning/machines/disk-zones.ts';

type Refused = CreateResult['refused'][number];

/** Returns the machines that were not created. */
export async function orderMachines(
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
    const own = offers.filter((offer) => driver === undefined || offer.driver === driver);
    // An interrupted order is resumed with its own size, because its machines may exist without being listed yet.
    const open = Object.values(ws.cluster().state.orders).filter((order) =>
      order.machines.some(({ name }) => name in places),
    );
    const isOpen = ({ mark }: Offer): number => Number(open.some(({ tags }) => tags?.[SPEC_TAG] === mark));
    refused.push(...(await trySizes(ws, orderable(own.toSorted((a, b) => isOpen(b) - isOpen(a))), machines, role)));
  }
  return refused;
}

async function trySizes(
  ws: Workspace,
  [offer, ...later]: ReturnType<typeof orderable>,
  machines: readonly OrderedMachine[],
  role: GroupEntry['role'],
): Promise<readonly Refused[]> {
  if (offer === undefined) throw new Error('assertion failed: a planned region offers a size');
  const { asked, mark } = offer;
  const names = machines.map(({ name }) => name);
  const identity = role === 'manager' && hasManagerIdentity(asked.options) ? MANAGER_TAGS : {};
  const request = { ...asked.ask, machines, tags: { [SPEC_TAG]: mark, ...identity } };
  let result: CreateResult;
  try {
    // The offer's own instance of this driver would claim the hosts again that earlier rounds have released.
    const driver = offer.driver === HOSTS_DRIVER ? await ws.driver(HOSTS_DRIVER) : asked.driver;
    result = await createMachines(ws, { ...asked, driver, names, ask: request }, { wait: false, rollback: false });
  } catch (error) {
    if (!isTolerated(ws, error)) throw error;
    return names.map((name) => ({ name, error }));
  }
  ws.signal.throwIfAborted();
  const { failure, refused } = result;
  if (failure !== null && refused.length === 0) throw failure;
  // After any other error the machine may exist, so another size could create it twice.
  const soldOut = new Set(
    refused.flatMap(({ name, error }) => (['driver_capacity', 'driver_quota'].includes(error.code) ? [name] : [])),
  );
  const [next] = later;
  if (next === undefined || soldOut.size === 0) return refused;
  ws.tell(
    'sold_out',
    `No capacity for ${compressNames([...soldOut])} as ${asked.size.type}. Trying ${next.asked.size.type}.`,
  );
  const again = await trySizes(
    ws,
    later,
    machines.filter(({ name }) => soldOut.has(name)),
    role,
  );
  return [...refused.filter(({ name }) => !soldOut.has(name)), ...again];
}
