/** The data of the lost nodes of a running swarm: what the backups have of it, and its return. */
import { whileFailing } from '../../concurrency/poll.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { cmd, formatCommand } from '../../hint.ts';
import { holderOf, lostMachines, lostName } from '../../planning/machines/deferred.ts';
import { relocateFlags } from '../../planning/recovery/relocate-regions.ts';
import { withoutCancelled } from '../../planning/recovery/unfinished.ts';
import type { Restores } from '../../schemas/restores.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { startService } from '../../swarm/volumes/volume-services.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { LostMachineAccess } from '../deferred/open-lost.ts';
import { lostSource } from '../backup/data/lost-source.ts';
import { currentDisk, currentDisks } from '../../planning/disks/record.ts';
import { copyKey } from '../../planning/recovery/decide-data.ts';
import { describeData, homeOf, isSetAside } from '../../planning/volumes/copies.ts';
import { currentHome, hasData, servicesUsing, type VolumeView } from '../../planning/volumes/locate.ts';
import { requiresPin } from '../../planning/volumes/pin-label.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { describePlannedBackup } from '../../planning/recovery/planned-backup.ts';
import { openBackups, type OpenedBackups, planBackups } from './planned-backups.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { endDataRestores, readRestores } from '../../swarm/records/restores.ts';
import { readDataRecord } from '../../swarm/volumes/data-record.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { isDeclaredLost, readDeferred } from '../../workspace/deferred-work.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { syncData } from '../volumes/sync-data.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';
import { type DataRequest, type RestoredVolume, restoreFrom, restoreSavedData } from '../backup/data/restore-volume.ts';
import type { VolumeOutcome } from './volume-outcome.ts';

/** Docker shows a new node's labels a moment after belt has set them. */
const PLACEMENT = { forMs: 30_000, everyMs: 2_000 } as const;
const SERVICE_MS = 600_000;

export interface LostCopy extends VolumeCopy {
  /** The moment of its newest backup, ms since 1970. Null if it has none. */
  readonly savedAt: number | null;
  /** Whether that is a backup of `belt backup`. Volume archives are only searched during the restore. */
  readonly isInCatalog?: boolean;
}

export const OLD_MACHINES_FIRST =
  'If an old machine answers by then, or its cloud can start it, belt stops its tasks and copies its newer data instead.';

/** The volumes and bind mounts whose current copies are on `nodes`. */
export async function copiesOn(records: RecordClient, nodes: ReadonlySet<string>): Promise<LostCopy[]> {
  const entries = [...(await readDataRecord(records)).values()].filter(({ name }) => !isSetAside(name));
  const recorded = entries.flatMap((entry) => {
    const copies = entry.perNode ? entry.copies.filter(({ state }) => state !== 'superseded') : [homeOf(entry)];
    return copies.flatMap((copy) =>
      copy
        ? {
            volume: entry.name,
            node: copy.node,
            savedAt: copy.backup?.at ?? null,
            isInCatalog: copy.backup?.id !== undefined,
          }
        : [],
    );
  });
  const onDisks = currentDisks({ disks: await readDisks(records) }).map(({ volume, node }) => ({
    volume,
    node: node ?? '',
    savedAt: null,
  }));

  const all = [...onDisks, ...recorded].filter(({ node }) => nodes.has(node));
  return [...new Map(all.map((copy) => [copyKey(copy), copy])).values()];
}

/** The copies under names such as `shop_data.replaced`, which no service uses and no relocation restores. */
export async function describeSetAside(records: RecordClient, nodes: ReadonlySet<string>): Promise<string[]> {
  const kept = [...(await readDataRecord(records)).values()]
    .filter(({ name }) => isSetAside(name))
    .flatMap(({ name, copies }) => copies.flatMap(({ node }) => (nodes.has(node) ? `${name} on ${node}` : [])));
  if (kept.length === 0) return [];
  return [`Copies that were set aside are not restored, and stay on the lost machines: ${listSome(kept)}.`];
}

function refuseUnopened(found: OpenedBackups, rules: readonly string[]): void {
  if (!isBeltError(found)) return;

  const replace = formatCommand([...cmd`belt recover --without-backups`, ...relocateFlags(rules)]);
  throw new BeltError('refused', `Failed to open the backups, so nothing was declared lost: ${found.message}`, {
    cause: found,
    hint: {
      commands: [cmd`belt backup ls`],
      text: `To replace the nodes now, run ${replace}. Services with data then wait for the backups or their old machines. belt swarm rebuild without --relocate regains a lost quorum.`,
    },
  });
}

/** Throws `refused` if the destination is unavailable, or its key or credentials are missing. */
export async function requireBackups(ws: Workspace, rules: readonly string[]): Promise<void> {
  refuseUnopened(await openBackups(ws), rules);
}

/** Opens the destination, so that a missing key or credential is known before the prompt. */
export async function describeLostData(
  ws: Workspace,
  copies: readonly LostCopy[],
  { requiresBackups, rules }: { readonly requiresBackups: boolean; readonly rules: readonly string[] },
): Promise<string[]> {
  if (copies.length === 0) return [];

  const found = await openBackups(ws);
  if (requiresBackups) refuseUnopened(found, rules);

  const planned = await planBackups(ws, copies, found);
  const lines = copies.map((copy) => describePlannedBackup(copy, planned.get(copyKey(copy)), ws.ports.now()));
  return [...lines, OLD_MACHINES_FIRST];
}

/** Throws why the plan has found no backup. A copy that appeared after the plan has no entry, and takes the latest one. */
async function restorePlanned(ws: Workspace, request: DataRequest & VolumeCopy): Promise<RestoredVolume> {
  const planned = ws.choice.plannedBackups?.get(copyKey(request));
  if (isBeltError(planned)) throw planned;
  return await restoreSavedData(ws, { ...request, id: planned?.id ?? 'latest', location: planned?.location });
}

/** The old machine has returned while its backup was being read. */
const RETURNED = 'lost machine returned';

/**
 * Takes the data from its old machine if that answers, and otherwise from the planned backup. `isHalfDone`: the node has
 * files from an interrupted restore.
 */
async function restoreNewest(
  ws: Workspace,
  machines: LostMachineAccess,
  copy: VolumeCopy & { readonly holder: LostMachine | undefined; readonly isHalfDone: boolean },
): Promise<RestoredVolume> {
  const { volume, node, holder, isHalfDone } = copy;
  // A task without a pin may have initialized the empty volume. Its files are kept under another name.
  const request = { id: 'latest', volume, node, overwrite: true, force: false, timeoutMs: SERVICE_MS };
  if (holder === undefined) return restorePlanned(ws, request);

  const source = await lostSource(ws, machines, { entry: holder, volume, isCurrent: true });
  if (source === 'empty') return restorePlanned(ws, request);
  if (source !== 'unreachable') {
    const restored = await restoreFrom(ws, { ...request, id: source.file }, () => Promise.resolve(source));
    ws.tell('relocation', `Copied ${describeData(volume)} from ${source.machine}, which is newer than any backup`);
    return restored;
  }

  if (isHalfDone && ['stopped', 'off'].includes(holder.state)) {
    const restore = formatCommand(cmd`belt backup restore --volume ${volume} --node ${node} --overwrite`);
    const message = `${lostName(holder)} is unreachable again, and ${node} may already have its newer data. To use the backup anyway, run ${restore}`;
    throw new BeltError('unreachable', message);
  }

  const beforeSwitch = async (): Promise<void> => {
    if (await machines.isAvailable(holder))
      throw new BeltError('refused', `${lostName(holder)} has returned`, { reason: RETURNED });
  };
  return restorePlanned(ws, { ...request, beforeSwitch }).catch((error: unknown) => {
    if (isBeltError(error) && error.reason === RETURNED) return restoreNewest(ws, machines, copy);
    throw error;
  });
}

/** A restore starts the services last, so their data may have changed since. Only its record is left to end. */
async function endStartedRestore(ws: Workspace, volume: string, view: VolumeView): Promise<void> {
  await withLeasedSwarm(ws, async (_leased, swarm) => {
    for (const service of servicesUsing(volume, view.workload))
      await startService(swarm, service, (one) => one.volume === volume);
    await endDataRestores(swarm, (one) => one.volume === volume);
  });
}

/** Returns null if there is nothing to restore: the data is back, or no service waits for it and it has no backup. */
export async function restoreLostCopy(
  ws: Workspace,
  machines: LostMachineAccess,
  { volume, node }: VolumeCopy,
): Promise<VolumeOutcome | null> {
  const { view, restores } = await withVolumeAccess(ws, async (access) => ({
    view: await syncData(ws, access, { names: [volume] }),
    restores: await readRestores(access.swarm),
  }));
  const entry = view.record.get(volume);
  const disk = currentDisk(volume, view);
  const hasBegun = ({ data }: Restores): boolean => data.some((one) => one.volume === volume);
  const hasHome = entry?.perNode !== true && currentHome(volume, view)?.data.source === 'live';
  const isInterrupted = hasBegun(withoutCancelled(restores, view.workload));
  if (hasHome && !isInterrupted && !(disk && isDeclaredLost(ws, disk))) {
    if (hasBegun(restores)) await endStartedRestore(ws, volume, view);
    return null;
  }

  const holder = holderOf(lostMachines(readDeferred(ws)), { volume, node }, entry);
  const isHalfDone = isInterrupted && view.hosts.some((host) => host.name === node && hasData(host, volume));
  const restore = (): Promise<RestoredVolume> => restoreNewest(ws, machines, { volume, node, holder, isHalfDone });
  const restored = await whileFailing('refused', restore, PLACEMENT, ws.signal).catch(failureIn);
  if (!isBeltError(restored))
    return { volume, node, status: 'restored', takenAt: restored.savedAt, error: null, stopped: [] };

  const users = servicesUsing(volume, view.workload).filter(({ mode }) => mode !== 'job');
  const stopped = users.filter((service) => requiresPin(service, volume)).map(({ name }) => name);
  const isExpendable = stopped.length === 0 && users.every(({ labels }) => labels['belt.backup'] === 'false');
  if (!isExpendable) return { volume, node, status: 'failed', takenAt: null, error: restored.message, stopped };

  ws.tell('volume_backup', `The ${describeData(volume)} of ${node} was not restored: ${restored.message}`);
  return null;
}
