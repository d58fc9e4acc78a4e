/** Finds the backup of each lost copy for a plan, with the search that the restore itself uses. */
import { within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { asBeltError, type BeltError, isBeltError } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import { copyKey } from '../../planning/recovery/decide-data.ts';
import type { PlannedBackup, PlannedBackups } from '../../planning/recovery/planned-backup.ts';
import { timeOfStamp } from '../../planning/volumes/backups.ts';
import type { VolumeView } from '../../planning/volumes/locate.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { SILENT } from '../../workspace/listener.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type ClusterData, findData, noVersion, readClusterData } from '../backup/data/find-data.ts';
import { findBackup } from '../backup-store/list-backups.ts';
import { knownDestinations } from '../backup-store/volume-storage.ts';

/** The destination may be in the lost region too, ms. */
export const DESTINATION_MS = 30_000;
const SEARCHES_AT_ONCE = 8;

export type OpenedBackups = Awaited<ReturnType<typeof findBackup>> | BeltError;

async function withinLimit<T>(ws: Workspace, read: (bounded: Workspace) => Promise<T>): Promise<T | BeltError> {
  const result = await read(ws.with({}, { signal: within(DESTINATION_MS, ws.signal) })).catch(asBeltError);
  ws.signal.throwIfAborted();
  return result;
}

export const openBackups = (ws: Workspace): Promise<OpenedBackups> =>
  withinLimit(ws, (bounded) => findBackup(bounded, { id: 'latest', force: false, purpose: 'data' }));

/** A plan relies on the records alone, because Docker may have no leader and blocks for 20 s then. */
async function recordedView(ws: Workspace, swarm: Swarm): Promise<VolumeView> {
  const records = lastKnownRecords(swarm);
  const [record, disks] = await Promise.all([readDataRecord(records), readDisks(records)]);
  const workload = { nodes: [], services: [], tasks: [] };
  return { hosts: [], workload, record, disks, machineExists: () => false, now: ws.ports.now() };
}

async function observeData(ws: Workspace, swarm: Swarm, volumes: readonly string[]): Promise<ClusterData> {
  const view = await recordedView(ws, swarm);
  if ((await swarm.survey()).leader !== null) return readClusterData(ws, swarm, view, volumes);

  const archiveDestinations = () => Promise.resolve([null, ...knownDestinations(ws)]);
  return { view: { ...view, history: [] }, archiveDestinations };
}

async function findPlanned(
  ws: Workspace,
  copy: VolumeCopy,
  cluster: ClusterData,
  usual: string | undefined,
): Promise<PlannedBackup> {
  const choice = { ...copy, id: 'latest' };
  const found = await findData(ws, choice, cluster);
  if (found === undefined) throw noVersion(choice);
  if ('archive' in found) return { id: found.archive.stamp, savedAt: timeOfStamp(found.archive.stamp) };

  const { to } = found.destination;
  return { id: found.version.id, savedAt: found.version.savedAt, location: to === usual ? undefined : to };
}

/** Adds the copies that the command's plan lacks to `ws.choice.plannedBackups`, and returns all of them. */
export async function planBackups(
  origin: Workspace,
  copies: readonly VolumeCopy[],
  given?: OpenedBackups,
): Promise<PlannedBackups> {
  const planned: PlannedBackups = origin.choice.plannedBackups ?? new Map();
  const open = copies.filter((copy) => !planned.has(copyKey(copy)));
  if (open.length === 0) return planned;

  // The restore prints the warnings of its search.
  const ws = origin.with({}, { listener: SILENT });
  const opened = given ?? (await openBackups(ws));
  if (isBeltError(opened) && !isNotFound(opened)) {
    for (const copy of open) planned.set(copyKey(copy), opened);
    return planned;
  }

  const usual = !isBeltError(opened) && opened.format === 'backup' ? opened.destination.to : undefined;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const cluster = await observeData(ws, swarm, [...new Set(open.map(({ volume }) => volume))]);
    const search = async ({ volume, node }: VolumeCopy): Promise<void> => {
      const found = await withinLimit(ws, (bounded) => findPlanned(bounded, { volume, node }, cluster, usual));
      planned.set(copyKey({ volume, node }), found);
    };
    await eachOf(open, search, SEARCHES_AT_ONCE);
  });
  return planned;
}
