/** Exports a cluster to one age-encrypted file for a colleague or CI. `age -d FILE | tar x` opens it without belt. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';
import { replaceFileSync, temporaryName } from '../../files/atomic-file.ts';
import { userFolder } from '../../files/user-folders.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import { clusterExists, clusterFiles, viewCluster } from '../../state/cluster.ts';
import { clusterFolder, ensureHome, readCurrent, writeCurrent } from '../../state/home.ts';
import { decodeState } from '../../state/state-file.ts';
import {
  type Identities,
  isEncrypted,
  ownIdentities,
  readIdentities,
  recipientsOf,
  encrypt,
  decrypt,
} from '../../swarm/recovery/backup-keys.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { readKeyFile, readNamed } from '../backup-store/backup-files.ts';
import { issueForOperator } from '../certs/operators.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { configText } from '../../config/config-text.ts';
import { settingsForExport } from '../hosts/shared-settings.ts';
import { forgetRemoval } from '../../state/removals.ts';

/** The files of a cluster folder that an export may contain. */
const MEMBERS: ReadonlySet<string> = new Set([
  ...['state.json', 'config.yml', 'agents.json', 'ca.crt', 'operator.crt', 'operator.key'],
  ...['ca.key', 'ssh_key', 'ssh_key.pub', 'backup.key'],
]);
/** The version is a PAX comment, which tar ignores. belt 0.2 refuses an archive with a member that it does not know. */
const FORMAT = { key: 'comment', prefix: 'belt-export ', version: 1 } as const;
/** The maximum size of an export, in bytes. A cluster of 10,000 machines needs a tenth of this. */
const FILE_MAX = 256 << 20;

export interface ExportRequest {
  /** The operator that the file's certificate is for. */
  readonly operator: string;
  /** The recipients' age public keys. */
  readonly recipients: readonly string[];
  /** Also include what cannot be revoked: the CA, SSH and backup keys, and the secrets in the configuration. */
  readonly withKeys: boolean;
}

export interface Exported {
  /** The encrypted archive. */
  readonly encrypted: Uint8Array;
  readonly operator: string;
  readonly serial: string;
  /** The certificate's expiry time in ISO 8601 format. */
  readonly notAfter: string;
  readonly machines: number;
  /** The configuration keys whose secrets were omitted. */
  readonly leftOut: readonly string[];
}

/** Issues a certificate for the operator, and encrypts it together with the local state. Throws `unknown_cluster`. */
export async function exportCluster(ws: Workspace, request: ExportRequest): Promise<Exported> {
  const { files, state } = ws.cluster();
  await confirmFacts(ws);
  const { text, leftOut } = await configText(settingsForExport(ws, await ws.settings()), request.withKeys);
  const {
    files: operatorFiles,
    name,
    serial,
    notAfter,
  } = await issueForOperator(ws, { name: request.operator, role: 'operator' });
  const keys = request.withKeys ? [files.caKey, files.sshKey, files.sshPublicKey, files.backupKey] : [];
  const members = new Map([...Object.entries(operatorFiles), ['config.yml', text] as const]);
  for (const file of keys.filter(existsSync)) members.set(path.basename(file), readFileSync(file, 'utf8'));
  const { packTar } = await import('modern-tar');
  const mtime = new Date(ws.ports.now());
  const archive = await packTar(
    [...members].map(([member, body]) => ({
      header: {
        name: member,
        size: Buffer.byteLength(body),
        mode: 0o600,
        mtime,
        pax: { [FORMAT.key]: `${FORMAT.prefix}${FORMAT.version}` },
      },
      body,
    })),
  );
  const machines = Object.keys(state.machines).length;
  return { encrypted: await encrypt(archive, request.recipients), operator: name, serial, notAfter, machines, leftOut };
}

export interface Imported {
  readonly cluster: string;
  readonly folder: string;
  readonly machines: number;
}

/**
 * Imports or updates a cluster and selects it. `identity` is the key file (`-` for stdin, default: the user's own).
 * Throws `usage` if a different cluster has the same name.
 */
export async function importCluster(ws: Workspace, fileArg: string, identity?: string): Promise<Imported> {
  const file = path.resolve(ws.ports.cwd, fileArg);
  const members = await readArchive(file, await identitiesFor(ws, identity));
  const state = decodeState(members.get('state.json') ?? '', fileArg);
  const { name } = state.cluster;
  const folder = clusterFolder(ws.home, name);
  const key = identity === undefined || identity === '-' ? identity : path.resolve(ws.ports.cwd, identity);
  const args = [file, ...(key === undefined ? [] : ['--identity', key])];
  const nameTakenError = new BeltError(
    'usage',
    `Cluster '${name}' already exists in this directory. Nothing was changed.`,
    {
      // A subdirectory without its own .belt would belong to this project.
      hint: cmd`mkdir -p another/.belt && cd another && belt cluster import ${args}`,
    },
  );
  const imported = { cluster: name, folder, machines: Object.keys(state.machines).length };
  if (existsSync(folder)) {
    const { isUpdateOf, updateImported } = await import('./update-imported.ts');
    const isSame = clusterExists(ws.home, name) && viewCluster(ws.home, name).cluster.id === state.cluster.id;
    if (!isSame || !isUpdateOf(clusterFiles(ws.home, name), members)) throw nameTakenError;
    await updateImported(ws, state, members);
    writeCurrent(ws.home, { ...readCurrent(ws.home), cluster: name });
    return imported;
  }
  try {
    createFolder(ws, name, members);
  } catch (error) {
    throw existsSync(folder) ? nameTakenError : error;
  }
  return imported;
}

/** Creates a cluster's folder with these files, and selects the cluster. */
export function createFolder(ws: Workspace, name: string, members: ReadonlyMap<string, string>): void {
  const folder = clusterFolder(ws.home, name);
  ensureHome(ws.home);
  protectProject(ws);
  const staging = temporaryName(folder);
  mkdirSync(staging, { mode: 0o700 });
  try {
    for (const [member, text] of members) replaceFileSync(path.join(staging, member), text);
    writeCurrent(ws.home, { ...readCurrent(ws.home), cluster: name });
    forgetRemoval(ws.home, `cluster/${name}`);
    // Rename atomically as the last step, because a rerun would find the name taken.
    renameSync(staging, folder);
  } catch (error) {
    rmSync(staging, { recursive: true, force: true });
    throw error;
  }
}

/** Returns the public key for receiving exports, creating it if needed. Throws `failed` without a home directory. */
export async function ownRecipient(ws: WorkspaceView): Promise<string> {
  const [recipient = ''] = await recipientsOf(await ownIdentities(await identityFile(ws)));
  return recipient;
}

async function identityFile({ ports: { env } }: WorkspaceView): Promise<string> {
  const folder = userFolder('config', env);
  if (folder === null)
    throw new BeltError('failed', 'Cannot store your key because HOME is not set', {
      hint: cmd`export ${{ shell: 'HOME=~' }}`,
    });
  const { mkdir } = await import('node:fs/promises');
  await mkdir(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  return path.join(folder, 'identity');
}

async function identitiesFor(ws: WorkspaceView, fileArg: string | undefined): Promise<Identities> {
  if (fileArg === undefined) return ownIdentities(await identityFile(ws));
  if (fileArg === '-') return readIdentities((await ws.ports.readStdin?.(10_000)) ?? 'stdin', 'stdin');
  return readIdentities(readKeyFile(path.resolve(ws.ports.cwd, fileArg)), fileArg);
}

/** Returns an export's files. Throws `usage` (not an export), `config` (wrong key), `state_damaged`, `state_newer`. */
async function readArchive(file: string, identities: Identities): Promise<ReadonlyMap<string, string>> {
  const encrypted = readNamed(file);
  if (!isEncrypted(encrypted) || encrypted.length > FILE_MAX)
    throw new BeltError('usage', `${file} is not a cluster export`, {
      hint: cmd`belt cluster export --help`,
    });
  const { unpackTar } = await import('modern-tar');
  const entries = await unpackTar(await decrypt(encrypted, identities, file), { strict: true });
  for (const { header } of entries)
    refuseNewerFormat({ version: Number(header.pax?.[FORMAT.key]?.replace(FORMAT.prefix, '')) }, FORMAT.version, file);
  const unexpected = entries.find(({ header }) => !MEMBERS.has(header.name));
  if (unexpected !== undefined || !entries.some(({ header }) => header.name === 'state.json'))
    throw new BeltError('state_damaged', `${file} does not contain a cluster export`, {
      hint: cmd`belt backup verify --from ${file}`,
    });
  return new Map(entries.map(({ header, data }) => [header.name, Buffer.from(data ?? []).toString('utf8')]));
}
