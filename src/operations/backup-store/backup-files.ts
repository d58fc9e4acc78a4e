/** Reads the state files of belt 0.8 and earlier, and key files. */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { isatty } from 'node:tty';

import { type HintInput, BeltError, isBeltError, cmd } from '../../errors.ts';
import { clusterExists, clusterFiles, LOST_FOLDER } from '../../state/cluster.ts';
import { isFolder } from '../../state/find-home.ts';
import { readArchive, type FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { type Identities, readIdentities } from '../../swarm/recovery/backup-keys.ts';
import { checkFolder } from '../../swarm/recovery/encrypted-archive.ts';
import { readRoots } from '../../workspace/cluster-credentials.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { isOnManager, type FoundBackup, latestBackup, newestIn, storedBackup } from './backup-locations.ts';
import { decodeUserText, readHead } from '../../files/user-text.ts';
import { LIMITS } from '../../input/limits.ts';
import { readBackupBytes } from './backup-input.ts';
import type { StoreChoice } from './store-access.ts';
import { splitPem } from '../../certs/identity.ts';

export interface OpenOptions extends StoreChoice {
  /** The key file that decrypts the backup. Default: the cluster's own. */
  readonly identity?: string | undefined;
  /** Accept a backup that is unsigned or was signed under a previous CA. */
  readonly force: boolean;
  /** The backup is only verified, so the cluster may be healthy. */
  readonly isCheck?: boolean;
}

export interface OpenBackup {
  /** The display name. */
  readonly file: string;
  readonly backup: FullBackup;
  /** SHA-256 (hex) of its bytes. */
  readonly digest: string;
}

/** Opens the named backup, or the cluster's newest for `latest`. Throws `usage`, and as {@link readArchive} does. */
export async function readBackup(ws: WorkspaceView, fileArg: string, options: OpenOptions): Promise<OpenBackup> {
  const hasLocalCluster = clusterExists(ws.home, ws.clusterName);
  if (!hasLocalCluster && (options.identity === undefined || fileArg === 'latest'))
    throw new BeltError('usage', `No cluster found here. Specify a backup file and its key. ${LOST_FOLDER}`, {
      hint: {
        commands: [cmd`belt backup restore --help`],
        text: 'Run belt backup restore latest --from DESTINATION --identity KEY_FILE, with --create or --onto SERVER.',
      },
    });
  const newest = await findBackupFile(ws, fileArg, options);
  if (newest.older === undefined) return openFound(ws, newest, options);
  const damage: string[] = [];
  for (const found of [newest, ...newest.older.slice(0, OLDER_MAX)]) {
    try {
      const open = await openFound(ws, found, options);
      if (damage.length > 0) ws.tell('backup_damaged', `${damage.join('\n')}\nUsing ${open.file} instead.`);
      return open;
    } catch (error) {
      if (!isBeltError(error) || (error.code !== 'state_damaged' && error.reason !== 'not_backup')) throw error;
      damage.push(error.message);
    }
  }
  throw new BeltError('state_damaged', damage.join('\n'), {
    hint: { commands: [cmd`ls -l ${path.dirname(localPath(ws, newest))}`], verbatim: true },
  });
}

/** How many older backups are tried when the newest is damaged. */
const OLDER_MAX = 10;

function localPath(ws: WorkspaceView, { file, scheduled }: FoundBackup): string {
  return scheduled ? backupsFolder(ws) : path.resolve(ws.ports.cwd, file);
}

export async function openFound(
  ws: WorkspaceView,
  found: FoundBackup,
  { identity, force, isCheck }: OpenOptions,
): Promise<OpenBackup> {
  const hasLocalCluster = clusterExists(ws.home, ws.clusterName);
  const files = clusterFiles(ws.home, ws.clusterName);
  const { file: shown, scheduled, read: readBytes } = found;
  const bytes = await readBytes();
  const digest = hash('sha256', bytes);
  const cache = agentCache(files);
  // An interrupted restore of this backup has already revoked its signer, along with all former managers.
  const isStarted = digest === cache.restored;
  const revoked = new Set(isStarted ? [] : [...cache.revoked, ...cache.revokedSigners]);
  const roots = force ? null : hasLocalCluster ? readRoots(files) : 'own';
  const identities = async (): Promise<Identities> =>
    identitiesFor(ws, identity, isCheck ? COPY_KEY : COPY_KEY_OR_REBUILD);
  const trust = { identities, roots, revoked, shutOut: isStarted ? {} : cache.shutOut, scheduled } as const;
  return { file: shown, backup: await readArchive(bytes, shown, trust), digest };
}

const COPY_KEY = 'Copy the key to that path, or pass a copy or the key of another recipient with --identity FILE.';
const COPY_KEY_OR_REBUILD: HintInput = {
  commands: [cmd`belt swarm rebuild --dry-run`],
  text: `${COPY_KEY} If a manager survives, rebuild instead: its state is newer than any backup.`,
};

/** Reads the named key file, or else the cluster's own. Throws `usage` if that is missing. */
export function identitiesFor(ws: WorkspaceView, identity: string | undefined, hint: HintInput = COPY_KEY): Identities {
  const isNamed = identity !== undefined;
  const file = isNamed ? path.resolve(ws.ports.cwd, identity) : clusterFiles(ws.home, ws.clusterName).backupKey;
  if (!isNamed && !existsSync(file))
    throw new BeltError('usage', `Backup key ${file} not found`, {
      hint,
    });
  return readIdentities(readKeyFile(file), file);
}

/** Throws `state_damaged` for a damaged Swarm state, and `refused` for a file with a retired CA. */
export async function verifyOpenBackup(open: OpenBackup, options: Pick<OpenOptions, 'force'>): Promise<OpenBackup> {
  if (open.backup.docker !== null) await checkFolder(open.backup.docker.folder, open.file);
  const { folder, agents } = open.backup;
  if (
    !options.force &&
    folder != null &&
    !splitPem(folder.caCertificate).some((root) => root.trim() === agents.root.trim())
  )
    throw new BeltError('refused', `${open.file} contains a retired CA, so it cannot recreate a lost cluster folder`, {
      hint: 'Take a new backup with belt backup create, or pass --force to use this one.',
    });
  return open;
}

export const backupsFolder = (ws: WorkspaceView): string => path.join(ws.cluster().files.folder, 'backups');

/** The named file, or the newest in a location. Throws `usage` if a location has none. */
export async function findBackupFile(ws: WorkspaceView, fileArg: string, store?: StoreChoice): Promise<FoundBackup> {
  if (fileArg === 'latest') return latestBackup(ws);
  if (fileArg === '-') return { file: 'stdin', scheduled: true, read: async () => readStdin() };
  if (fileArg.startsWith('s3://')) return storedBackup(ws, fileArg, store);
  const file = path.resolve(ws.ports.cwd, fileArg);
  if (isFolder(file)) return newestIn(ws, file);
  if (isOnManager(fileArg) && !existsSync(file)) {
    const newest = await latestBackup(ws);
    const found = [newest, ...(newest.older ?? [])].find((one) => one.file === fileArg);
    if (found !== undefined) return { file: fileArg, scheduled: true, read: () => found.read() };
  }
  // An operator may have copied it from a manager or a store.
  return { file: path.relative(ws.ports.cwd, file) || file, scheduled: true, read: async () => readNamed(file) };
}

/** Throws `usage` if stdin is a terminal. */
function readStdin(): Buffer {
  if (isatty(0))
    throw new BeltError('usage', 'Expected a backup on stdin, but stdin is a terminal', {
      hint: cmd`belt backup verify --help`,
    });
  return readBackupBytes(0, 'stdin');
}

/** Reads an identity file. Throws `usage` if that fails. */
export const readKeyFile = (file: string): string =>
  decodeUserText(readNamed(file, () => readHead(file, LIMITS.fileBytes.max)));

/** Reads a backup or an export. Throws `usage` if that fails. */
export function readNamed(file: string, read = (): Buffer => readBackupBytes(file, file)): Buffer {
  try {
    return read();
  } catch (error) {
    if (isBeltError(error)) throw error;
    throw new BeltError('usage', `Failed to read ${file}: ${(error as Error).message}`, {
      cause: error,
      hint: 'Check the path.',
    });
  }
}
