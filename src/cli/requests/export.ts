/** Reads the arguments of `belt cluster export`. */
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { validateRecipients } from '../../swarm/recovery/backup-keys.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { newExportFile } from '../../operations/cluster/export-file.ts';
import { findBackup } from '../../operations/backup-store/list-backups.ts';
import { isNotFound } from '../../files/file-store.ts';
import { recoveryScript } from '../../operations/backup/recovery-script.ts';
import type { ExportRequest } from '../../operations/cluster/share-cluster.ts';
import { hasDestination } from '../../operations/backup-store/destination.ts';
import { readRestoreInputs } from '../../operations/recovery/restore/restore-inputs.ts';
import { hasStore } from '../../workspace/write-keys.ts';

interface ExportArgs {
  /** `-` for stdout. */
  readonly file: string;
  readonly to: readonly string[];
  readonly name: string | undefined;
  readonly withKeys: boolean;
}

/** `file` is null for stdout. Throws `usage` if a key or a name is missing. */
export async function readExport(
  ws: WorkspaceView,
  { file: fileArg, to, name, withKeys }: ExportArgs,
): Promise<{ readonly file: string | null; readonly request: ExportRequest }> {
  if (to.length === 0)
    throw new BeltError('usage', '--to is required, because exports are always encrypted', {
      hint: {
        ...verbatim(cmd`belt cluster import`),
        text: 'The recipient can print their public key with this command.',
      },
    });
  const file = fileArg === '-' ? null : newExportFile(ws, fileArg);
  // A file in a directory is named after the time, not after an operator.
  const isNamed = file === path.resolve(ws.ports.cwd, fileArg);
  const operator = name ?? (isNamed ? path.basename(file).replace(/\.[a-z]+$/, '') : undefined);
  if (operator === undefined)
    throw new BeltError('usage', '--name is required to name the operator of the certificate', {
      hint: verbatim(cmd`belt ${ws.choice.typed ?? ['cluster', 'export', fileArg]} --name alice`),
    });
  return { file, request: { operator, recipients: await validateRecipients(to), withKeys } };
}

/** The {@link recoveryScript} for the latest backup. Throws `usage` if there is none. */
export async function exportScript(ws: WorkspaceView): Promise<string> {
  const choice = { id: 'latest' };
  const found = await findBackup(ws, { ...choice, purpose: 'open' }).catch(failureIn);
  if (isBeltError(found)) {
    if (!isNotFound(found) || (await hasDestination(ws))) throw found;
    throw new BeltError('usage', found.message, { cause: found, hint: cmd`belt backup create --help` });
  }

  if (found.format === 'backup') {
    const { backup } = await readRestoreInputs(ws, found, choice);
    const { to, access } = found.destination;
    const storeFlags = access === null ? [] : ['--region', access.region];
    if (access?.endpoint != null) storeFlags.push('--endpoint', access.endpoint);
    return recoveryScript({ backup, place: to, key: hasStore(ws) ? null : 'backup.key', storeFlags });
  }

  if (found.open === null)
    throw new BeltError('usage', `Backup ${found.id} only has volumes`, { hint: cmd`belt backup create --help` });

  // Later backups have other names, and a backup on a manager's disk is lost with the cluster.
  const { file, backup } = found.open;
  const place = file.startsWith('s3://') ? file.slice(0, file.lastIndexOf('/')) : 'backups';
  return recoveryScript({ backup, place, key: 'backup.key' });
}
