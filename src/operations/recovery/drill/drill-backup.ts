import path from 'node:path';

import { BeltError, failureIn } from '../../../errors.ts';
import type { BackupManifest, DataVersion } from '../../../planning/backups/manifest.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { clusterExists } from '../../../state/cluster.ts';
import { Checksum } from '../../../swarm/volumes/backup-archive.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { folderOf } from '../../backup-schedules/capture-swarm.ts';
import { drillState } from './drill-swarm.ts';
import { removeStaleSandboxes, withSandbox } from './sandbox.ts';
import type { OpenDestination } from '../../backup-store/destination.ts';
import { drillServices } from './drill-services.ts';
import { readDecrypted } from '../../backup/data/image-layers.ts';
import type { FileEntry } from '../../backup-store/formats/separate-files.ts';
import { type BackupDescription, describeEntry } from '../../backup/inspect-backups.ts';
import { type BackupChoice, type ChosenBackup, findBackup } from '../../backup-store/list-backups.ts';
import { verifyFiles } from '../../backup/list-catalog.ts';
import { gapsOf, readRestoreInputs } from '../restore/restore-inputs.ts';
import { unpackLocally, removeUnpacked, localSource, hasLocalRestic } from '../../backup/data/local-data.ts';

export interface BackupDrillOptions extends BackupChoice {
  /** Also start the services, on an isolated machine of the `docker` driver. */
  readonly services: boolean;
  readonly timeoutMs: number;
}

export interface BackupDrill {
  readonly backup: BackupDescription;
  /** The nodes that came back on simulated machines. */
  readonly nodes: number;
  readonly layers: number;
  /** The data that was restored and matched its checksums. */
  readonly data: readonly { readonly name: string; readonly node: string }[];
  /** The services that started. Null unless they were asked for. */
  readonly services: readonly string[] | null;
  /** The data whose services stayed stopped, because it was saved without a pause. Each has one of the problems. */
  readonly held: readonly string[];
  /** Empty if the drill passed. */
  readonly problems: readonly string[];
  readonly seconds: number;
}

type DrillFindings = Omit<BackupDrill, 'seconds'>;

/** `belt backup drill`, for every format. */
export async function drillBackup(ws: Workspace, options: BackupDrillOptions): Promise<BackupDrill> {
  await removeStaleSandboxes(ws);

  const began = performance.now();
  const found = await findBackup(ws, { ...options, purpose: 'open' });
  const findings = await (found.format === 'backup' ? drillFull(ws, found, options) : drillFiles(ws, found, options));
  return { ...findings, seconds: Math.round((performance.now() - began) / 1000) };
}

async function drillFiles(ws: Workspace, found: FileEntry, options: BackupDrillOptions): Promise<DrillFindings> {
  if (options.services) throw new BeltError('usage', '--services requires a backup of belt backup create');

  const { backup, open } = await verifyFiles(ws, found, options);
  const folder = clusterExists(ws.home, ws.clusterName) ? null : open?.backup.folder;
  const state = open && (await drillState(ws, open, folder ?? folderOf(ws, ws.cluster())));
  return {
    backup,
    nodes: state?.restored ?? 0,
    layers: 0,
    data: backup.data,
    services: null,
    held: [],
    problems: state?.differs ?? [],
  };
}

async function drillFull(ws: Workspace, chosen: ChosenBackup, options: BackupDrillOptions): Promise<DrillFindings> {
  const inputs = await readRestoreInputs(ws, chosen, options);
  const { destination, entry, wanted, backup } = inputs;
  const startsServices = options.services && backup.docker !== null;
  if (!startsServices && wanted.some(({ version }) => version?.content.format === 'restic') && !hasLocalRestic(ws))
    throw new BeltError('failed', 'A drill requires restic 0.14 or later on this computer', {
      hint: 'Install restic, or pass --services to restore the data in a container.',
    });
  const problems = gapsOf(inputs);
  const held: string[] = [];
  for (const { name, version } of startsServices ? [] : wanted)
    if ((version?.consistency ?? 'consistent') !== 'consistent')
      ws.tell(
        'volume_backup',
        `The ${describeData(name)} was saved without a pause. Only a drill with --services shows whether it is usable.`,
      );
  const data: BackupDrill['data'][number][] = [];
  const check = (what: string, act: () => Promise<unknown>): Promise<unknown> =>
    act().catch((error: unknown) => problems.push(`Failed to restore ${what}: ${failureIn(error).message}`));
  const restoreData = async (restore: (version: DataVersion) => Promise<void>): Promise<void> => {
    for (const { name, node, version } of wanted)
      if (version !== undefined)
        await check(`${describeData(name)} of ${node}`, () => restore(version).then(() => data.push({ name, node })));
  };
  const { restored, differs } = await drillState(ws, inputs, backup.folder ?? folderOf(ws, ws.cluster()));
  const services = await withSandbox(ws, (sandbox) =>
    ws.during('check', 'Restoring images and data', null, async (progress) => {
      const report = (note: string): void => progress({ note });
      if (startsServices)
        return drillServices(sandbox.with({ acceptUnpaused: ws.choice.acceptUnpaused }), inputs, {
          restoreData,
          report,
          problems,
          held,
          timeoutMs: options.timeoutMs,
        });
      for (const layer of entry.manifest.layers) await check('an image', () => checkLayer(destination, layer));
      await restoreData((version) => extract(sandbox, destination, version, report));
      return null;
    }),
  );
  return {
    backup: describeEntry(entry),
    nodes: restored,
    layers: entry.manifest.layers.length,
    data,
    services,
    held,
    problems: [...differs, ...problems],
  };
}

async function checkLayer(destination: OpenDestination, layer: BackupManifest['layers'][number]): Promise<void> {
  const read = new Checksum();
  for await (const _chunk of read.of(readDecrypted(destination, layer)));
  if (`sha256:${read.sha256}` !== layer.digest)
    throw new BeltError('state_damaged', `${layer.file} does not match its digest`);
}

/** Restores one volume at a time into the sandbox, and deletes it. */
async function extract(
  sandbox: Workspace,
  destination: OpenDestination,
  version: DataVersion,
  report: (note: string) => void,
): Promise<void> {
  const folder = path.join(sandbox.ports.cwd, 'data');
  try {
    await unpackLocally(sandbox, localSource(destination, version), folder, { report });
  } finally {
    removeUnpacked(folder);
  }
}
