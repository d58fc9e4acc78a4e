/** Installs restic before a schedule is accepted, because the managers cannot read this computer's `restic_file`. */
import { eachOf } from '../../concurrency/fan-out.ts';
import { failureIn } from '../../errors.ts';
import { coverData, type DataSet } from '../../planning/backups/coverage.ts';
import { itemOn } from '../../planning/volumes/locate.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import { formatBytes } from '../../range/bytes.ts';

const MONTH_MS = 30 * 24 * 3_600_000;
const NODE_CONCURRENCY = 2;

function archiveCost(sets: readonly DataSet[], everyMs: number): string {
  const sizes = sets.flatMap(({ host, volumes }) => volumes.map((name) => itemOn(host, name)?.bytes ?? 0));
  const monthly = sizes.reduce((sum, bytes) => sum + bytes, 0) * (MONTH_MS / everyMs);
  const amount = monthly === 0 ? '' : `, about ${formatBytes(monthly)} a month before compression`;
  return `Until then, every backup uploads all data of that node${amount}.`;
}

/** Warns of the cost for each node without restic. The first backup reports any other failure. */
export async function prepareRestic(ws: Workspace, everyMs: number): Promise<void> {
  const prepare = async (access: VolumeAccess, report: (note: string) => void): Promise<void> => {
    const view = await readVolumeView(access);
    const setsOf = Map.groupBy(coverData(view).sets, ({ node }) => node);
    if (setsOf.size === 0) return;

    const install = async (name: string): Promise<void> => {
      await using node = await access.open(name);
      const problem = await node.ensureRestic(report);
      if (problem === null) return;
      const sets = setsOf.get(name);
      ws.tell(
        'backup_note',
        `${problem} ${sets ? archiveCost(sets, everyMs) : 'Until then, it cannot prune backups.'}`,
      );
    };
    const hasFile = (await ws.settings()).top.restic_file !== undefined;
    const managers = hasFile ? (await access.swarm.census()).reachable : [];
    await eachOf(
      [...new Set([...setsOf.keys(), ...managers])],
      (name) => install(name).catch(failureIn),
      NODE_CONCURRENCY,
    );
  };

  await ws.during('check', 'Checking restic on the nodes', null, (progress) =>
    withVolumeAccess(ws, (access) => prepare(access, (note) => progress({ note }))).catch(failureIn),
  );
}
