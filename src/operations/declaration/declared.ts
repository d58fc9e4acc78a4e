/** Finds and reads the cluster file. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { clusterFileIn, misnamedFiles } from '../../state/find-home.ts';
import { CLUSTER_FILE, needOwnHome } from '../../state/home.ts';
import { clusterNamedIn, configOf, type Declaration, placeOfKey, readClusterFile } from '../../config/cluster-file.ts';
import { reportGroupImages } from '../../workspace/consent.ts';
import { readConfig } from '../../workspace/read-config.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { configData } from '../../config/config-file.ts';
import { declaredDrivers, groupDrivers, namesDriver } from '../../planning/groups/providers.ts';
import { findDriver } from '../../../drivers/registry.ts';
import { readPiped } from './piped-file.ts';
import type { FileInFolder } from '../../workspace/key-store-port.ts';

export interface Declared extends Declaration {
  /** A workspace for the declared cluster. Only flags and environment variables override the file's keys. */
  readonly ws: Workspace;
  /** The absolute path of the file. */
  readonly path: string;
  /** The edited file, or null if it is unchanged. */
  readonly edited: { readonly path: string; readonly before: string; readonly content: string } | null;
  /** The declaration before the edit. Null if the file is unchanged, or was invalid. */
  readonly unedited: Declaration | null;
  /** Returns the line and column of a key, such as `groups.web.size`. */
  readonly placeOf: (key: string) => string;
}

/** The path of a key, and what is wrong with it. */
export type Conflict = readonly [path: string, why: string];

/** Edits the text of a cluster file. Throws `usage` if the file lacks what is to be edited. */
export type Edit = (content: string) => string;

const unchanged: Edit = (content) => content;

/** Whether this folder has met the managers of its cluster. */
const knowsSwarm = ({ home, clusterName }: Workspace): boolean =>
  clusterExists(home, clusterName) && agentCacheIn(clusterFiles(home, clusterName).folder).managers.length > 0;

/**
 * Reads the named cluster file, or else `belt.cluster.yml` in this or the nearest parent directory, and applies `edit`
 * to its text. Throws `config` with all its errors, and `failed` if there is no file.
 */
export async function readDeclared(
  ws: Workspace,
  fileArg: string | undefined,
  edit: Edit = unchanged,
): Promise<Declared> {
  const piped = fileArg === undefined ? null : await readPiped(ws.ports, fileArg);
  if (piped !== null && edit !== unchanged)
    throw new BeltError('usage', 'This command edits the cluster file, so it cannot read the file from a pipe', {
      hint: 'Change the source of the file, and pipe the result to belt apply.',
    });

  // The relative paths in a piped file start at the current directory.
  const named = piped === null ? fileArg : '-';
  const found = named === undefined ? findUpward(ws.ports.cwd) : path.resolve(ws.ports.cwd, named);
  const read = piped ?? (found === null ? null : readConfig(found, ws.ports.cwd));
  if (found === null) for (const warning of misnamedFiles(ws.ports.cwd, ws.home)) ws.tell('file_ignored', warning);
  if (found === null || read === null)
    throw new BeltError(
      'failed',
      fileArg === undefined ? `No ${CLUSTER_FILE} found in this or any parent directory` : `${fileArg} not found`,
      { hint: knowsSwarm(ws) ? cmd`belt init --from-cluster` : cmd`belt init` },
    );
  needOwnHome({ folder: ws.home.folder, projectFile: found });
  // Syntax errors are reported with the file's name before anything is edited.
  if (edit !== unchanged) configData({ ...read, columns: true });
  const file = { ...read, content: edit(read.content) };
  const declaration = readClusterFile(file, await ws.blocks());
  const { cluster } = declaration;
  const requested = selectedCluster(ws);
  if (cluster !== null && requested !== null && requested.name !== cluster)
    throw new BeltError(
      'usage',
      `${file.name} declares cluster ${cluster}, but ${requested.by} selects ${requested.name}`,
      {
        hint: requested.without,
      },
    );
  await openDeclaredStore(ws.with({ cluster: cluster ?? ws.clusterName }), declaration, {
    file,
    folder: path.dirname(found),
  });
  reportSelection(ws, cluster, fileArg);
  const edited = file.content === read.content ? null : { path: found, before: read.content, content: file.content };
  const unedited = edited === null ? null : await readIfValid(ws, read);
  const choice = { ...ws.choice, cluster: cluster ?? ws.clusterName, declared: configOf(file) };
  const implied = { driver: impliedDriver(ws, declaration.groups) };
  const scoped = await withGroupDrivers(
    new Workspace(ws.ports, ws.listener, { ...choice, implied }, ws.command),
    declaration.groups,
  );
  reportGroupImages(scoped, declaration.groups, file.name);
  return {
    ...declaration,
    ws: scoped,
    path: found,
    edited,
    unedited,
    placeOf: (key) => placeOfKey(file, key.split('.')),
  };
}

async function readIfValid(ws: Workspace, file: Parameters<typeof readClusterFile>[0]): Promise<Declaration | null> {
  try {
    return readClusterFile(file, await ws.blocks());
  } catch (error) {
    failureIn(error);
    return null;
  }
}

/** A file that omits `store` keeps the one that the folder knows. */
async function openDeclaredStore(ws: Workspace, { sections }: Declaration, found: FileInFolder): Promise<void> {
  const hasStore = sections.store !== undefined || existsSync(clusterFiles(ws.home, ws.clusterName).storeCache);
  if (hasStore && ws.choice.grant === undefined) await (await ws.ports.keyStore?.())?.open(ws, found);
}

/** A cluster that does not exist yet is left out, because `apply` makes it the current one. */
function reportSelection(ws: Workspace, cluster: string | null, file?: string): void {
  const isOther = cluster !== null && cluster !== ws.clusterName && clusterExists(ws.home, cluster);
  ws.choice.onSelect?.({ ...(isOther && { cluster }), ...(file !== undefined && { file }) });
}

/** The first driver of the managers, if no group depends on a configured driver. */
function impliedDriver(ws: Workspace, groups: Declaration['groups']): string | undefined {
  const [first = ''] = groupDrivers(Object.values(groups).find(({ role }) => role === 'manager') ?? {}, '');
  return declaredDrivers(groups, '').includes('') || findDriver(first, ws.ports.env) === undefined ? undefined : first;
}

/** A workspace that knows the drivers of the groups, if any group selects its own. */
export async function withGroupDrivers(ws: Workspace, groups: Declaration['groups']): Promise<Workspace> {
  if (!Object.values(groups).some(namesDriver)) return ws;
  return ws.with({ drivers: declaredDrivers(groups, (await ws.settings()).driver) });
}

/** The cluster that a flag or the environment selects, with a hint on how to deselect it. Null if neither does. */
function selectedCluster({ choice, ports }: Workspace) {
  if (choice.cluster !== undefined)
    return { name: choice.cluster, by: '--cluster', without: 'Remove --cluster from the command.' } as const;
  const name = ports.env['BELT_CLUSTER'];
  return name ? ({ name, by: '$BELT_CLUSTER', without: cmd`unset BELT_CLUSTER` } as const) : null;
}

/**
 * A workspace for the cluster that the cluster file names. With `withKeys` it also uses the file's configuration keys,
 * which may never have been applied.
 */
export function onDeclared(ws: Workspace, withKeys = false): Workspace {
  const file = selectedCluster(ws) === null ? findUpward(ws.ports.cwd) : null;
  const read = file === null ? null : readConfig(file, ws.ports.cwd);
  if (read === null) return ws;
  needOwnHome({ folder: ws.home.folder, projectFile: file });
  const declared = withKeys ? configOf(read) : undefined;
  const choice = { ...ws.choice, cluster: clusterNamedIn(read.content), declared };
  reportSelection(ws, choice.cluster ?? null);
  return new Workspace(ws.ports, ws.listener, choice, ws.command, ws.consents);
}

/** The cluster that the nearest cluster file applies to, or null without such a file. */
export function declaredName(ws: Workspace): string | null {
  const file = findUpward(ws.ports.cwd);
  const read = file === null ? null : readConfig(file, ws.ports.cwd);
  return read === null ? null : (clusterNamedIn(read.content) ?? ws.clusterName);
}

/** The cluster file in this or the nearest parent directory. */
export function findUpward(from: string): string | null {
  for (let folder = path.resolve(from); ; folder = path.dirname(folder)) {
    const file = clusterFileIn(folder);
    if (file !== null) return file;
    if (folder === path.dirname(folder)) return null;
  }
}
