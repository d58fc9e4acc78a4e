/**
 * The files of a cluster's folder on their way to another folder: in an export, in the store, or from a backup. A bundle
 * is a tar archive that is encrypted with age, so `age -d FILE | tar x` opens it without belt.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { replaceFileSync, temporaryName } from '../../files/atomic-file.ts';
import { refuseNewerFormat } from '../../files/format-version.ts';
import { clusterExists } from '../../state/cluster.ts';
import { clusterFolder, ensureHome, readCurrent, writeCurrent } from '../../state/home.ts';
import { forgetRemoval } from '../../state/removals.ts';
import { decrypt, encrypt, type Identities } from '../../swarm/recovery/backup-keys.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { protectProject } from './ignore-files.ts';

/** The content of each file, by its name in the folder. */
export type Bundle = ReadonlyMap<string, string>;

const withPublic = (name: string): string[] => [`${name}.pub`, name];

/** The keys that all operators share, with those of unfinished rotations. */
export const KEY_FILES: readonly string[] = [
  ...['ca.key.next', 'ca.crt.next', 'retired-cas.json', 'ca.key', 'ca.crt'],
  ...['ssh_key.new', 'ssh_key.old', 'ssh_key.retired', 'ssh_key'].flatMap(withPublic),
  ...['backup.key', 'store.key'],
];

const BUNDLED: ReadonlySet<string> = new Set([
  ...KEY_FILES,
  ...['operator.crt', 'operator.key', 'config.yml'],
  ...['state.json', 'agents.json', 'facts.json', 'deferred.json', 'restore.json'],
]);

/** The version is a PAX comment, which tar ignores. belt refuses an archive with a file that it does not know. */
const FORMAT = { key: 'comment', prefix: 'belt-export ', version: 1 } as const;

/** Those of the named files that the folder has. */
export function readBundle(folder: string, names: readonly string[]): Bundle {
  const present = names.filter((name) => existsSync(path.join(folder, name)));
  return new Map(present.map((name) => [name, readFileSync(path.join(folder, name), 'utf8')]));
}

export async function packBundle(bundle: Bundle, recipients: readonly string[], nowMs: number): Promise<Uint8Array> {
  const { packTar } = await import('modern-tar');
  const pax = { [FORMAT.key]: `${FORMAT.prefix}${FORMAT.version}` };
  const mtime = new Date(nowMs);
  const entries = [...bundle].map(([name, body]) => ({
    header: { name, size: Buffer.byteLength(body), mode: 0o600, mtime, pax },
    body,
  }));
  return encrypt(await packTar(entries), recipients);
}

export const notABundle = (file: string): BeltError =>
  new BeltError('state_damaged', `${file} does not contain a cluster export`, {
    hint: cmd`belt backup verify --from ${file}`,
  });

/** `file` is for messages. Throws `config` for the wrong key, `state_damaged` and `state_newer`. */
export async function unpackBundle(encrypted: Uint8Array, identities: Identities, file: string): Promise<Bundle> {
  const { unpackTar } = await import('modern-tar');
  const entries = await unpackTar(await decrypt(encrypted, identities, file), { strict: true });

  for (const { header } of entries)
    refuseNewerFormat({ version: Number(header.pax?.[FORMAT.key]?.replace(FORMAT.prefix, '')) }, FORMAT.version, file);
  if (entries.some(({ header }) => !BUNDLED.has(header.name))) throw notABundle(file);

  return new Map(entries.map(({ header, data }) => [header.name, Buffer.from(data ?? []).toString('utf8')]));
}

/** Creates a cluster's folder with these files. Unless `selects` is false, the cluster becomes the current one. */
export function createFolder(ws: Workspace, name: string, bundle: Bundle, { selects = true } = {}): void {
  const folder = clusterFolder(ws.home, name);
  ensureHome(ws.home);
  // A dry run may use a temporary project.
  if (ws.choice.home === undefined) protectProject(ws);

  const staging = temporaryName(folder);
  mkdirSync(staging, { mode: 0o700 });
  try {
    for (const [file, text] of bundle) replaceFileSync(path.join(staging, file), text);
    if (selects) writeCurrent(ws.home, { ...readCurrent(ws.home), cluster: name });
    forgetRemoval(ws.home, `cluster/${name}`);
    // Rename atomically as the last step, because a rerun would find the name taken.
    if (existsSync(folder) && !clusterExists(ws.home, name)) moveInto(folder, staging);
    else renameSync(staging, folder);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** For a directory that the user has created, such as for a copy of `backup.key`. The state makes it a cluster. */
function moveInto(folder: string, staging: string): void {
  const others = readdirSync(staging).filter((file) => file !== 'state.json');
  for (const file of [...others, 'state.json']) replaceInFolder(folder, file, readBundle(staging, [file]).get(file));
}

/** Copies a folder's file to `before-import`, unless it has this text. Returns whether the two differ. */
export function keepCopy(folder: string, name: string, text: string | undefined): boolean {
  const former = readBundle(folder, [name]).get(name);
  if (former === undefined || former === text) return former !== text;

  mkdirSync(path.join(folder, 'before-import'), { recursive: true, mode: 0o700 });
  replaceFileSync(path.join(folder, 'before-import', name), former);
  return true;
}

/** Replaces or removes one file of a folder, and keeps a copy. */
export function replaceInFolder(folder: string, name: string, text: string | undefined): void {
  if (!keepCopy(folder, name, text)) return;

  if (text === undefined) rmSync(path.join(folder, name), { force: true });
  else replaceFileSync(path.join(folder, name), text);
}
