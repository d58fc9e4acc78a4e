/** Reads the arguments of `belt cluster export`. */
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { validateRecipients } from '../../swarm/recovery/backup-keys.ts';
import { quoted } from '../../hint.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { newBackupFile, readBackup } from '../../operations/backup-store/backup-files.ts';
import { newerFile } from '../../operations/recovery/newest-backup.ts';
import { recoveryScript } from '../../operations/recovery/recovery-script.ts';
import type { ExportRequest } from '../../operations/cluster/share-cluster.ts';
import { hasDestination } from '../../operations/backup-store/destination.ts';
import { readRestoreInputs } from '../../operations/recovery/restore-inputs.ts';

interface ExportArgs {
  /** `-` for stdout. */
  readonly file: string | undefined;
  readonly to: readonly string[];
  readonly name: string | undefined;
  readonly withKeys: boolean;
}

/** `file` is null for stdout. Throws `usage` if a key or a name is missing. */
export async function readExport(
  ws: WorkspaceView,
  { file: fileArg, to, name, withKeys }: ExportArgs,
): Promise<{ readonly file: string | null; readonly request: ExportRequest }> {
  if (fileArg === undefined) throw new BeltError('usage', 'Missing argument FILE');
  if (to.length === 0)
    throw new BeltError('usage', '--to is required, because exports are always encrypted', {
      hint: {
        ...verbatim(cmd`belt cluster import`),
        text: 'The recipient can print their public key with this command.',
      },
    });
  const file = fileArg === '-' ? null : newBackupFile(ws, fileArg);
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
export async function exportScript(ws: WorkspaceView, fileArg: string | undefined): Promise<string> {
  if (fileArg !== undefined)
    throw new BeltError('usage', `--script prints to stdout. Redirect it with > ${quoted(fileArg)}`, {
      hint: cmd`belt backup script`,
    });
  if (await hasDestination(ws)) {
    const {
      backup,
      entry: { manifest },
      destination: { to, access },
    } = await readRestoreInputs(ws, { id: 'latest' });
    const newer = await newerFile(ws, { file: 'latest', force: false }, manifest.takenAt).catch(failureIn);
    if (typeof newer === 'string')
      ws.tell('old_backup', `${newer} is newer than the backups that this script restores. Run belt backup create.`);

    const storeFlags =
      access === null
        ? []
        : ['--region', access.region, ...(access.endpoint === null ? [] : ['--endpoint', access.endpoint])];
    return recoveryScript({ backup, place: to, key: 'backup.key', storeFlags });
  }
  const { file, backup } = await readBackup(ws, 'latest', { force: false }).catch((cause: unknown) => {
    if (!isBeltError(cause, 'usage')) throw cause;
    throw new BeltError('usage', cause.message, { cause, hint: cmd`belt backup create --help` });
  });
  // Later backups have other names, and a backup on a manager's disk is lost with the cluster.
  const place = file.startsWith('s3://') ? file.slice(0, file.lastIndexOf('/')) : 'backups';
  return recoveryScript({ backup, place, key: 'backup.key' });
}
