/** `belt volume restore`: restores one volume into a running swarm. */
import { BeltError, cmd } from '../../errors.ts';
import { ARCHIVE_SUFFIX, backupsOfHome, newestBackup } from '../../planning/volumes/backups.ts';
import { currentHome, hasOneHome, requireVolumeName, type VolumeView } from '../../planning/volumes/locate.ts';
import { planRestore, replacedName, type RestorePlan } from '../../planning/volumes/restore.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import {
  awaitStarted,
  awaitPins,
  pinVolumes,
  setHome,
  startService,
  stopService,
} from '../../swarm/volumes/volume-services.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { OpenOptions } from '../recovery/backup-files.ts';
import { knownDestinations, resolveLocation } from './backup-storage.ts';
import { findBackups, noVolumeBackup, type OpenVolumeBackup, openVolumeBackup, stageBackup } from './restore-copy.ts';
import { tryUndo, type VolumeAccess, withVolumeAccess } from './volume-access.ts';
import { syncData } from './sync-data.ts';
import { homeOf } from '../../planning/volumes/copies.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';

export interface VolumeRestoreRequest extends OpenOptions {
  readonly volume: string;
  /** An archive, a destination, or `latest`. */
  readonly backup: string;
  /** Default: the volume's current node, or else the one that it was backed up on. */
  readonly node: string | undefined;
  /** Replace existing data, which is kept in another volume. */
  readonly overwrite: boolean;
  /** The limit for a service to stop or start, ms. */
  readonly timeoutMs: number;
}

export interface RestoredVolume {
  readonly volume: string;
  readonly node: string;
  readonly file: string;
  readonly takenAt: string;
  /** The volume that has the replaced data. */
  readonly replaced: string | null;
}

/** Throws `refused` if the volume has data, `failed` without a backup, and `state_damaged` for a damaged one. */
export function restoreVolume(ws: Workspace, request: VolumeRestoreRequest): Promise<RestoredVolume> {
  const { volume } = request;
  requireVolumeName(volume);
  return withLease(ws, (leased) =>
    withVolumeAccess(leased, async (access) => {
      const view = await syncData(leased, access, { names: [volume] });
      const backup = await chooseBackup(leased, access, request, view);
      const { file, manifest } = backup;
      const plan = planRestore({ ...request, origin: manifest.node }, view);
      const { node, replaces } = plan;
      const services = plan.services.map(({ name }) => name);
      const kept = replaces ? ', and keep its current data in another volume' : '';
      endDryRun(ws, [
        ...stepOn('suspend', services, 'stop the services'),
        ...stepOn('restore', [node], `restore ${volume} from the backup of ${manifest.takenAt}${kept}`),
        ...stepOn('resume', services, `start the services on ${node}`),
      ]);
      const message = `Replace the data in volume ${volume} on ${node} with the backup of ${manifest.takenAt}?`;
      if (replaces) await leased.ask({ code: 'restore', message, default: false });
      const replaced = await leased.during('restore', `Restoring volume ${volume}`, null, (report) =>
        withJournalEntry(access.swarm, { action: 'volume restore', subject: [node], keeps: { volume } }, () =>
          execute(leased, access, plan, backup, { ...request, report: (note) => report({ note }) }),
        ),
      );
      return { volume, node, file, takenAt: manifest.takenAt, replaced };
    }),
  );
}

async function chooseBackup(ws: Workspace, { swarm }: VolumeAccess, request: VolumeRestoreRequest, view: VolumeView) {
  const { volume, backup } = request;
  if (backup.endsWith(ARCHIVE_SUFFIX)) return openVolumeBackup(ws, resolveLocation(ws, backup), request);
  const { schedule, last } = await readVolumeBackups(swarm);
  const known = [null, ...knownDestinations(ws), schedule?.to ?? null, ...last.map(({ to }) => to)];
  const found = await findBackups(ws, volume, backup === 'latest' ? known : [resolveLocation(ws, backup)]);
  const node = request.node ?? currentHome(volume, view)?.name ?? null;
  const entry = view.record.get(volume);
  const anyNode = entry?.perNode !== true && hasOneHome(volume, view.work);
  if (node === null && !anyNode)
    throw new BeltError('usage', `Each node has its own copy of volume ${volume}. Specify one with --node.`);
  const newest = anyNode
    ? newestBackup(backupsOfHome(found, entry), homeOf(entry)?.node ?? node, true)
    : newestBackup(found, node, false);
  if (newest === undefined) throw noVolumeBackup(volume, backup === 'latest' ? '' : ` in ${backup}`);
  return openVolumeBackup(ws, newest.file, request, volume);
}

/** Returns the volume that has the replaced data. */
async function execute(
  ws: Workspace,
  access: VolumeAccess,
  { node: name, services, pins, replaces, starts, isHome }: RestorePlan,
  backup: OpenVolumeBackup,
  options: VolumeRestoreRequest & { readonly report: (note: string) => void },
): Promise<string | null> {
  const { swarm, signal } = access;
  const { volume, report, timeoutMs } = options;
  const wait = { timeoutMs, signal, report };
  await using node = await access.open(name);
  const [container] = (await node.describe(volume)).containers;
  if (container !== undefined)
    throw new BeltError('refused', `Standalone container ${container} uses volume ${volume}. Remove it first.`, {
      hint: cmd`belt volume ls --all ${name}`,
    });
  const replaced = replaces ? await node.freeName(replacedName(volume)) : null;
  await stageBackup(ws, node, volume, backup, options);
  try {
    report('stopping services');
    for (const service of services) await stopService(swarm, service, { pins: pins ? [volume] : [] });
    await node.awaitIdle(volume, timeoutMs);
    await node.activate(volume, replaced ?? '');
  } catch (error) {
    await tryUndo(ws, async (late) => {
      // The services require the pin label now. Without the current data here, they must keep waiting for it.
      if (pins && replaces && isHome) await pinVolumes(late, [volume], name);
      for (const service of services) await startService(late, service);
    });
    throw error;
  }
  if (pins) {
    await setHome(swarm, [volume], name, 'copied');
    await awaitPins(swarm, [volume], name, wait);
  }
  const started = [];
  for (const service of services)
    if (await startService(swarm, service, (copy) => copy.volume === volume && (pins || copy.node === name)))
      started.push(service);
  await awaitStarted(
    swarm,
    started.filter((service) => starts.includes(service)),
    wait,
  );
  return replaced;
}
