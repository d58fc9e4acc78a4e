/** Restores volumes that are on cloud disks. A backup always goes to a new disk, so that it overwrites nothing. */
import { cmd, isBeltError, failureIn, BeltError } from '../../../errors.ts';
import {
  disksOfVolume,
  type ListedDisk,
  type ObservedDisks,
  restoredDiskRecord,
} from '../../../planning/recovery/surviving-disks.ts';
import type { DataWitnesses } from '../../../planning/recovery/surviving-copies.ts';
import { type DiskSearch, placeSurvivor } from './surviving-disk.ts';
import { CloudDisks } from '../../volumes/cloud-disks.ts';
import { type DataSource, noVolumeBackup } from './restore-copy.ts';
import { currentDisk, type DiskEntry } from '../../../planning/disks/record.ts';
import type { MoveOptions, VolumeAccess } from '../../volumes/volume-access.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { VolumeCopy } from '../../../planning/volumes/restore.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { nameForReplaced, activateData } from '../../../swarm/backups/node-data.ts';
import { diskName } from '../../../planning/disks/keys.ts';
import { diskPath } from '../../../swarm/volumes/node-disks.ts';
import { saveDisk, diskRecord } from '../../../swarm/volumes/disk-record.ts';
import { type VolumeView, eligibleHosts } from '../../../planning/volumes/locate.ts';
import { listCloudDisks } from '../../disks/list-disks.ts';
import { lookFor } from '../../../concurrency/poll.ts';
import { readVolumeView } from '../../../swarm/volumes/read-view.ts';
import { notePlacement } from '../../../swarm/records/restores.ts';
import { knownRestores } from '../../../workspace/unfinished-restore.ts';
import { ignoringDefects } from '../../../planning/recovery/defects.ts';

const STOP_MS = 120_000;

/**
 * Puts a backup on a new disk of the node. Returns the function that replaces `former` with it, once the services have
 * stopped. If the node's driver has no disks, the node stores the volume itself.
 */
export async function stageForDisk(
  ws: Workspace,
  access: VolumeAccess,
  { former, node, backup }: { readonly former: DiskEntry; readonly node: NodeVolumes; readonly backup: DataSource },
  options: MoveOptions,
): Promise<() => Promise<void>> {
  const { volume, stack, sizeGb } = former;
  const cloud = new CloudDisks(ws, access, options);
  if (!(await cloud.isOfferedOn(node.name))) {
    ws.tell(
      'volume_backup',
      `${node.name} has no cloud disks, so it stores volume ${volume} itself. Remove the label belt.disk.`,
    );
    await backup.stage(node, options.report);
    return async () => {
      await activateData(node, backup, await nameForReplaced(node, volume, ws.ports.now()), options.timeoutMs);
      await saveDisk(access.swarm, { ...former, state: 'retired', node: null });
    };
  }

  const disk = await cloud.prepare({ volume, stack, sizeGb, node: node.name }, node);
  await backup.stage(node, options.report, diskPath(disk));
  await activateData(node, { source: diskPath(disk), isFile: false });
  return () => cloud.commit(disk, node);
}

/**
 * Throws `refused` if a restored cluster has no record of a disk that `volume` has in the cloud. `overwrite` accepts that
 * once the cluster's restore has ended, because a rerun of that restore would return to the disk.
 */
export async function refuseUnrecordedDisk(
  ws: Workspace,
  swarm: Swarm,
  { volume, node, overwrite }: VolumeCopy & { readonly overwrite: boolean },
  view: VolumeView,
): Promise<void> {
  const { cluster } = await knownRestores(ws, swarm);
  if (cluster === null || (cluster.hasEnded && overwrite) || currentDisk(volume, view) !== undefined) return;

  const machines = Object.values(ws.cluster().state.machines);
  const disks = await observeDisks(ws, machines, view.disks ?? []);
  const disk = disksOfVolume(volume, disks, []).find(({ key }) => !disks.saved.some((one) => one.key === key));
  if (disk === undefined) return;

  const message = `Disk ${diskName(disk)} has volume ${volume}, and may be newer than the backup`;
  const use = cmd`belt disk use ${diskName(disk)} ${node} --volume ${volume}`;
  const hint = cluster.hasEnded
    ? { commands: [use], text: 'To restore the backup anyway, pass --overwrite.' }
    : { commands: [cmd`belt ${cluster.resume}`], text: "Finish the cluster's restore first." };
  throw new BeltError('refused', message, { hint: { ...hint, verbatim: true } });
}

/** Asks the clouds of `machines` and of the `saved` disks which disks they have. One that fails causes a warning. */
export async function observeDisks(
  ws: Workspace,
  machines: readonly { readonly driver: string }[],
  saved: readonly DiskEntry[],
): Promise<ObservedDisks> {
  const listed: ListedDisk[] = [];
  const failures = new Map<string, string>();
  for (const driver of new Set([...machines, ...saved].map((one) => one.driver))) {
    const disks = await listCloudDisks(ws, ws.cluster(), driver).catch(failureIn);
    if (isBeltError(disks)) failures.set(driver, disks.message);
    else listed.push(...disks.map((disk) => ({ ...disk, driver })));
  }

  for (const [driver, why] of failures)
    ws.tell(
      'volume_backup',
      `Failed to list the disks on ${driver}, which may have newer data than the backup: ${why}`,
    );
  return { saved, listed, failures };
}

/** Gives a new cluster the backup's record of disks. */
export async function writeDiskRecord(swarm: Swarm, disks: ObservedDisks, witnesses: DataWitnesses): Promise<void> {
  if (disks.saved.length === 0) return;

  const stored = await diskRecord.read(swarm);
  if (stored.text === null)
    await diskRecord.write(swarm, { ...stored.value, disks: restoredDiskRecord(disks, witnesses) }, stored);
}

interface DiskRestore extends DiskSearch {
  readonly source: DiskSource;
  readonly report: (note: string) => void;
}

/**
 * Gives the volume to a node during a cluster restore. `backup` is null if a surviving disk is used. Returns null if
 * the volume was on a node during the backup, and no later disk counts.
 */
export async function restoreDisk(
  ws: Workspace,
  access: VolumeAccess,
  restore: DiskRestore,
): Promise<RestoredDisk | null> {
  const { source, disks, report } = restore;
  const { volume } = source;
  const options = { timeoutMs: STOP_MS, report };
  const cloud = new CloudDisks(ws, access, options);
  const view = await awaitNode(access, source.node);
  const recorded = currentDisk(volume, view) ?? currentDisk(volume, { disks: disks.saved });

  const placed = await placeSurvivor(ws, cloud, access, restore, view).catch(failureIn);
  if (typeof placed === 'string') {
    ws.tell('disk_attached', `Volume ${volume} uses its surviving disk on ${placed}, which is newer than the backup.`);
    return { node: placed, backup: null };
  }
  if (placed !== null && !ws.choice.allowDataLoss)
    throw new BeltError(
      placed.code,
      `${placed.message.replace(/\.$/, '')}. To use the older backup instead, run belt backup restore --volume ${volume} --overwrite`,
    );

  if (placed !== null)
    ws.tell('volume_backup', `Volume ${volume} gets its backup because of --allow-data-loss. ${placed.message}`);
  if (recorded === undefined) return null;

  const backup = await source.open();
  if (backup === undefined) throw noVolumeBackup(volume);
  await using node = await access.open(source.node);
  const activate = await stageForDisk(ws, access, { former: recorded, node, backup }, options);
  await notePlacement(access.swarm, source, backup.savedAt);
  await activate();
  return { node: node.name, backup };
}

interface DiskSource extends VolumeCopy {
  readonly open: () => Promise<DataSource | undefined>;
}

interface RestoredDisk {
  readonly node: string;
  readonly backup: DataSource | null;
}

/** Docker shows a restored node as available a moment after belt has activated it. One with a defect stays drained. */
async function awaitNode(access: VolumeAccess, node: string): Promise<VolumeView> {
  const read = (): Promise<VolumeView> => readVolumeView(access, { scan: () => false });
  const check = async (): Promise<VolumeView | null> => {
    const view = await read();
    const hasNode = (one: VolumeView): boolean =>
      eligibleHosts([], one).some(({ name }) => name === node || node === '');
    return [view, ignoringDefects(view)].find(hasNode) ?? null;
  };
  return (await lookFor(check, { forMs: 20_000, everyMs: 500 }, access.signal)) ?? read();
}
