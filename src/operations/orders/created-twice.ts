/**
 * Before a swarm exists, no lease keeps two computers from creating the same name. Each therefore lists the machines
 * after its own order, and removes its machine if another one is older. Both reach the same verdict.
 */
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import type { CreateDeps } from '../../provision/create.ts';
import { sweep } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import { record } from '../../state/machine-records.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { lookupOf } from '../../provision/few-machines.ts';

const rankOf = ({ createdAt, id }: Machine): string => `${createdAt ?? '~'} ${id}`;

/** Each of the `fresh` machines that has an older namesake from another order, with the oldest one. Pure. */
function olderNamesakes(fresh: readonly Machine[], listed: readonly Machine[]): Map<Machine, Machine> {
  const byName = Map.groupBy(listed, ({ name }) => name);
  const older = new Map<Machine, Machine>();

  for (const own of fresh) {
    const [oldest] = (byName.get(own.name) ?? []).toSorted((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
    const listedOwn = byName.get(own.name)?.find(({ id }) => id === own.id) ?? own;
    const isForeign = oldest !== undefined && oldest.tags['belt.order'] !== listedOwn.tags['belt.order'];
    if (isForeign && rankOf(oldest) < rankOf(listedOwn)) older.set(own, oldest);
  }
  return older;
}

/** Returns the other computer's machines that stay in place of new ones. Throws `partly` if a duplicate is left. */
export async function yieldToNamesakes(
  ws: WorkspaceView,
  { driver, tag, store }: CreateDeps,
  fresh: readonly Machine[],
): Promise<Machine[]> {
  if (fresh.length === 0 || !driver.abilities.destroys) return [];
  const names = fresh.map(({ name }) => name);
  const named = lookupOf(store.state.machines, names);
  const [listed] = await sweep([driver], tag, ws.signal, named && { ...named, includesUnnamed: true });
  const older = olderNamesakes(fresh, listed?.machines ?? []);
  if (older.size === 0) return [];

  const outcomes = await ws.during('remove', 'removing duplicate machines', older.size, () =>
    destroyMachines(store, [...older.keys()], ws),
  );
  const fact = `Another computer created ${compressNames(outcomes.map(({ name }) => name))} at the same time`;
  const left = outcomes.filter((outcome) => !outcome.ok).map(({ name }) => name);
  if (left.length > 0)
    throw new BeltError('partly', `${fact}. Failed to remove the duplicates of ${compressNames(left)}.`, {
      hint: cmd`belt doctor --remove`,
    });

  await store.change((state) => {
    for (const machine of older.values()) record(state, machine);
  });
  ws.tell('another_operator', `${fact}. belt keeps those machines, and has removed its own.`);
  return [...older.values()];
}
