/** `belt swarm backup` and `belt swarm backup verify`. */
import * as v from 'valibot';

import type { BeltError } from '../errors.ts';
import { backUpSwarm, incompleteBackup } from '../operations/backup-schedules/superseded/back-up-swarm.ts';
import { backupDocument, excludedLines } from '../operations/backup/backup-contents.ts';
import { newBackupFile, verifyBackup as verify, writeBackup } from '../operations/backup-store/backup-files.ts';
import { validateRecipients } from '../swarm/recovery/backup-keys.ts';
import { libraryFunction } from './call.ts';
import { BACKUP_FILE, BACKUP_SOURCE, FLAG, optionalRequest, requiredRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';

export interface BackupRequest {
  /** A new file or an existing directory. Default: the cluster's `backups` directory. */
  readonly file?: string;
  /** age public keys (`age1…`) that can decrypt the backup, in addition to the cluster's own key. */
  readonly recipients?: readonly string[];
  /** Stop the source engine instead of freezing it. Requires confirmation. */
  readonly cold?: boolean;
}

export interface BackupSource {
  /** A file, a directory, an `s3://` URL or `latest`. */
  readonly file: string;
  /** The file with the age secret key. Default: the cluster's own key. */
  readonly identity?: string;
  /** Accept a backup that is unsigned or was signed under a previous CA. */
  readonly force?: boolean;
}

export interface BackupInfo {
  readonly file: string;
  readonly cluster: string;
  /** In ISO 8601 format. */
  readonly takenAt: string;
  /** The number of nodes. */
  readonly nodes: number;
  /** Null if the backup does not contain Docker's Swarm state. */
  readonly docker: {
    /** The manager that the state was copied from. */
    readonly machine: string;
    /** Autolock was enabled. */
    readonly locked: boolean;
    readonly holds: Readonly<Record<'services' | 'networks' | 'configs' | 'secrets', number>> | null;
  } | null;
  /** Includes the volumes and images that the backup leaves out. */
  readonly warnings: readonly string[];
}

export interface BackupResult extends BackupInfo {
  /** False if the managers had no quorum, so that recent changes may be missing. */
  readonly quorum: boolean;
  /** Set if the file was written without Docker's Swarm state, although the cluster has engines. */
  readonly failure: BeltError | null;
}

const BACKUP = { file: v.optional(BACKUP_FILE), recipients: v.optional(v.array(TEXT), []), cold: FLAG };

/**
 * Writes an encrypted backup. Rejects with `usage` if the file exists, and with `no_quorum` if no manager answers.
 * Superseded by `createBackup`.
 */
export const backupSwarm: (place: Workplace, request?: BackupRequest) => Promise<BackupResult> = libraryFunction(
  'swarm backup',
  [optionalRequest(BACKUP)],
  async (ws, request) => {
    const { file: named, recipients, cold } = request;
    await validateRecipients(recipients);
    const file = newBackupFile(ws, named);
    const { encrypted, backup, quorum, failure, warnings } = await backUpSwarm(ws, { recipients, cold });
    await writeBackup(ws, file, encrypted);
    return {
      file,
      ...backupDocument(backup),
      warnings: [...warnings, ...excludedLines(backup)],
      quorum,
      failure: failure === null ? null : incompleteBackup(failure),
    };
  },
);

/**
 * Decrypts a backup and checks its signature and contents. Rejects if the backup is damaged or untrusted.
 * Superseded by `checkBackup`.
 */
export const verifyBackup: (place: Workplace, request: BackupSource) => Promise<BackupInfo> = libraryFunction(
  'swarm backup verify',
  [requiredRequest(BACKUP_SOURCE)],
  async (ws, request) => {
    const { file: named, ...opening } = request;
    const { file, backup } = await verify(ws, named, opening);
    return { file, ...backupDocument(backup), warnings: excludedLines(backup) };
  },
);
