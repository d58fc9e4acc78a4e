/** Exports a cluster to one age-encrypted file for a colleague or CI. `age -d FILE | tar x` opens it without belt. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { clusterExists, clusterFiles, viewCluster } from '../../state/cluster.ts';
import { clusterFolder, readCurrent, writeCurrent } from '../../state/home.ts';
import { decodeState } from '../../state/state-file.ts';
import { type Identities, isEncrypted, readIdentities } from '../../swarm/recovery/backup-keys.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { readKeyFile, readNamed } from '../backup-store/backup-files.ts';
import { issueForOperator } from '../certs/operators.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { configText } from '../../config/config-text.ts';
import { settingsForExport } from '../hosts/shared-settings.ts';
import { type Bundle, createFolder, notABundle, packBundle, unpackBundle } from '../keys/bundle.ts';
import { personalIdentities } from '../keys/own-identity.ts';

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
  } = await issueForOperator(ws, { name: request.operator, role: 'operator', getsKeys: request.withKeys });
  const keys = request.withKeys ? [files.caKey, files.sshKey, files.sshPublicKey, files.backupKey] : [];
  const members = new Map([...Object.entries(operatorFiles), ['config.yml', text] as const]);
  for (const file of keys.filter(existsSync)) members.set(path.basename(file), readFileSync(file, 'utf8'));
  const encrypted = await packBundle(members, request.recipients, ws.ports.now());
  const machines = Object.keys(state.machines).length;
  return { encrypted, operator: name, serial, notAfter, machines, leftOut };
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

async function identitiesFor(ws: WorkspaceView, fileArg: string | undefined): Promise<Identities> {
  if (fileArg === undefined) return personalIdentities(ws);
  if (fileArg === '-') return readIdentities((await ws.ports.readStdin?.(10_000)) ?? 'stdin', 'stdin');
  return readIdentities(readKeyFile(path.resolve(ws.ports.cwd, fileArg)), fileArg);
}

/** Returns an export's files. Throws `usage` (not an export), `config` (wrong key), `state_damaged`, `state_newer`. */
async function readArchive(file: string, identities: Identities): Promise<Bundle> {
  const encrypted = readNamed(file);
  if (!isEncrypted(encrypted) || encrypted.length > FILE_MAX)
    throw new BeltError('usage', `${file} is not a cluster export`, {
      hint: cmd`belt cluster export --help`,
    });

  const bundle = await unpackBundle(encrypted, identities, file);
  if (!bundle.has('state.json')) throw notABundle(file);
  return bundle;
}
