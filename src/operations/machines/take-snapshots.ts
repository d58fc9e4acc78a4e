/** Creates and removes machine snapshots. */
import { type Outcome, BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { done } from '../../machines/outcome.ts';
import type { Snapshot, Snapshots } from '../../provision/snapshots.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { checkLabel, listSnapshots, noSnapshots, snapshotNames } from '../orders/snapshots.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { deleteSnapshot } from '../../planning/steps/grants.ts';
import { noteRemoval, refuseMistyped } from '../../workspace/mistyped-removal.ts';

/** Takes snapshots, named after the UTC date by default. Throws `usage`, `unknown_machine`, `failed` (unsupported). */
export async function snapshotMachines(
  ws: WorkspaceView,
  names: readonly string[],
  requestedLabel: string | undefined,
): Promise<Outcome[]> {
  const label = checkLabel(requestedLabel ?? new Date(ws.ports.now()).toISOString().slice(0, 10));
  const cluster = ws.cluster();
  const machines = await requireMachines(ws, cluster, names);
  const groups: { group: Machine[]; snapshots: Snapshots }[] = [];
  for (const [driver, group] of Map.groupBy(machines, (machine) => machine.driver)) {
    const snapshots = await ws.beside(driver, 'snapshots');
    if (snapshots === null) throw noSnapshots(driver);
    groups.push({ group, snapshots });
  }
  await propose(ws, stepOn('copy', names, `take snapshots labeled ${label}`));
  const byName = new Map<string, Outcome<Snapshot>>();
  await ws.during('snapshot', 'taking snapshots', names.length, async (report) => {
    for (const { group, snapshots } of groups) {
      for await (const outcome of snapshots.take(cluster.tag, group, label, ws.signal)) {
        byName.set(outcome.name, outcome);
        const done = [...byName.values()].filter(({ ok }) => ok).length;
        report({ done, failed: byName.size - done });
      }
    }
  });
  return names.flatMap((name): Outcome[] => {
    const outcome = byName.get(name);
    if (outcome === undefined) return [];
    if (!outcome.ok) return [outcome];
    return [done(name, outcome.note ?? `created snapshot ${outcome.value.name}`)];
  });
}

/** Finds snapshots by name or cloud ID. Throws `usage` for a name that several have, as after a relocation. */
async function selectSnapshots(
  ws: WorkspaceView,
  texts: readonly string[],
): Promise<{ names: string[]; found: Snapshot[] }> {
  const all = await listSnapshots(ws, ws.cluster()).catch((error: unknown) => {
    // An invalid name is reported first.
    snapshotNames(texts);
    throw error;
  });
  const byId = all.filter(({ id }) => texts.includes(id));
  const typed = snapshotNames(texts.filter((text) => !byId.some(({ id }) => id === text)));

  const byName = all.filter(({ name }) => typed.includes(name));
  refuseMistyped(ws, 'snapshot', { absent: typed, existing: all.map(({ name }) => name), hint: cmd`belt snapshot ls` });
  for (const [name, same] of Map.groupBy(byName, (one) => one.name))
    if (same.length > 1)
      throw new BeltError(
        'usage',
        `Several snapshots are named ${name}. Specify an ID: ${same.map(({ id }) => id).join(', ')}`,
        { hint: cmd`belt snapshot ls` },
      );

  return {
    names: [...new Set([...typed, ...byId.map(({ name }) => name)])],
    found: [...new Set([...byName, ...byId])],
  };
}

/** Removes snapshots such as `node[1:3]@before`. A missing one is "already gone". Throws `protected` if declined. */
export async function removeSnapshots(ws: WorkspaceView, texts: readonly string[]): Promise<Outcome[]> {
  const cluster = ws.cluster();
  const { names, found } = await selectSnapshots(ws, texts);
  const outcomes: Outcome[] = [];
  if (found.length > 0) {
    await refuseProtected(ws, found.length === 1 ? 'its snapshot is' : 'its snapshots are');
    const steps = stepOn(
      'prune',
      found.map(({ name }) => name),
      'remove the snapshots',
    );
    endDryRun(ws, steps);
    const subject = found.length === 1 ? `snapshot ${found[0]?.name}` : `${found.length} snapshots`;
    const message = `Remove ${subject} of cluster ${cluster.name}?`;
    await ws.ask({ code: 'destroy', message, default: false }, found.map(deleteSnapshot));
    await propose(ws, steps);
    noteRemoval(ws, 'snapshot', names);
    await ws.during('remove', 'removing snapshots', found.length, async () => {
      for (const [driver, group] of Map.groupBy(found, (snapshot) => snapshot.driver)) {
        const snapshots = await ws.beside(driver, 'snapshots');
        outcomes.push(...((await snapshots?.remove(cluster.tag, group, ws.signal)) ?? []));
      }
      return outcomes;
    });
  }
  const existing = new Set(found.map(({ name }) => name));
  return names.map(
    (name) =>
      outcomes.find((outcome) => !outcome.ok && outcome.name === name) ?? {
        name,
        ok: true,
        value: undefined,
        note: existing.has(name) ? 'removed' : 'already gone',
      },
  );
}
