/** Removes duplicate machines, which arise when two operators create the same name without seeing each other. */
import { BeltError, cmd } from '../../errors.ts';
import type { Wait, ObservedState } from '../../planning/groups/observed-state.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { hostOf } from '../../net/addresses.ts';
import { forget } from '../../state/machine-records.ts';
import type { MachineFleet } from '../../planning/machines/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { FIRST_GENERATION, generationOf } from '../../machines/generation.ts';
import { isCreatedAfter, isSameMachine } from '../../machines/identity.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';

/** How long a duplicate must be listed before it is destroyed, ms. A listing may show a machine that is gone. */
const CONFIRM_MS = 30_000;

/**
 * The duplicates to destroy. The machine that runs the node is kept, or else the oldest, so all operators agree. A
 * namesake that is not older than the node may belong to a cluster that was restored from a backup of this one. It only
 * counts if it is in one of `orders`, or has the node's own generation and that is not the first. Pure.
 */
export function findDuplicates(
  { machines, doubles }: Pick<MachineFleet, 'machines' | 'doubles'>,
  nodes: readonly NodeRow[],
  orders: ReadonlySet<string> = new Set(),
): Machine[] {
  const names = new Set(doubles.map(({ name }) => name));
  const hosts = new Map(nodes.map(({ name, address }) => [name, hostOf(address)]));
  const isNode = ({ name, publicIpv4, privateIpv4 }: Machine): boolean =>
    [publicIpv4, privateIpv4].includes(hosts.get(name) ?? '');
  const rank = (one: Machine): string => `${isNode(one) ? 0 : 1} ${one.createdAt ?? '~'} ${one.id}`;
  const byName = Map.groupBy(
    [...machines, ...doubles].filter(({ name }) => names.has(name)),
    ({ name }) => name,
  );
  // A node whose address has changed may run on any of the machines.
  const settled = [...byName].filter(([name, all]) => !hosts.has(name) || all.some(isNode));
  return settled.flatMap(([, all]) => {
    const [kept, ...others] = all.toSorted((a, b) => (rank(a) < rank(b) ? -1 : 1));
    if (kept === undefined || !isNode(kept)) return others;
    return others.filter((one) => isCreatedAfter(kept, one) || isOrderedHere(one, kept, orders));
  });
}

function isOrderedHere(machine: Machine, node: Machine, orders: ReadonlySet<string>): boolean {
  const order = machine.tags['belt.order'];
  if (order !== undefined && (orders.has(order) || order === node.tags['belt.order'])) return true;

  const { number } = generationOf(machine);
  return number > FIRST_GENERATION.number && number === generationOf(node).number;
}

export interface DuplicateCheck {
  /** When each duplicate was first seen, in ms since 1970, by driver and id. */
  readonly since: Readonly<Record<string, number>>;
  /** The duplicates that have been listed for long enough. */
  readonly due: readonly Machine[];
  readonly waits: readonly Wait[];
}

/** Decides which duplicates to destroy now. Pure. */
export function checkDuplicates(
  surplus: readonly Machine[],
  before: DuplicateCheck['since'],
  now: number,
): DuplicateCheck {
  const since = Object.fromEntries(surplus.map((one) => [machineKey(one), before[machineKey(one)] ?? now]));
  const isDue = (one: Machine): boolean => now - (since[machineKey(one)] ?? now) >= CONFIRM_MS;
  const pending = surplus.filter((one) => !isDue(one)).map(({ name }) => name);
  const why = `${compressNames(pending)}: several machines have this name, and only one will be kept`;
  return {
    since,
    due: surplus.filter(isDue),
    waits: pending.length === 0 ? [] : [{ group: null, why, forMs: CONFIRM_MS, next: null }],
  };
}

/** The reason of the step that destroys duplicates. */
export function duplicateReason(surplus: readonly Machine[]): string {
  const ids = surplus.map(machineKey).join(', ');
  return `duplicate name, destroying ${ids}`;
}

/** Marks a duplicated name that is not a node as starting, so that it joins only when one machine is left. Pure. */
export function withDuplicatesPending(observed: ObservedState, surplus: readonly Machine[]): ObservedState {
  const members = new Map(observed.members);
  for (const { name } of surplus) {
    const member = members.get(name);
    if (member?.node === null) members.set(name, { ...member, machine: 'coming' });
  }
  return { ...observed, members };
}

/** Destroys duplicates by id. Throws if any of them fails. */
export async function destroyDuplicates(ws: Workspace, due: readonly Machine[]): Promise<void> {
  ws.tell('group_step', `destroy ${compressNames(due.map(({ name }) => name))}: ${duplicateReason(due)}`);
  await ws.change(async ({ store }) => {
    for (const [driver, group] of Map.groupBy(due, (one) => one.driver)) {
      const outcomes = await (await ws.driver(driver)).destroy(
        group.map(({ id }) => id),
        ws.signal,
      );
      const failure = outcomeError(outcomes, 'destroyed');
      if (failure !== null)
        throw new BeltError(failure.code, failure.message, { cause: failure, hint: cmd`belt doctor` });
    }
    await store.change((state) => {
      for (const one of due) if (isSameMachine(state.machines[one.name], one)) forget(state, one.name);
    });
  });
  // The remaining machine may not be in the local state.
  await refreshInventory(ws, 'verified');
}
