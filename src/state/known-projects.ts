/** The projects in which this user has clusters. Each is a link to its `.belt` folder, so no lock is needed. */
import { existsSync, mkdirSync, readdirSync, readlinkSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';

import { requireOwnFolder } from '../files/own-folder.ts';
import { userFolder } from '../files/user-folders.ts';
import { viewCluster } from './cluster.ts';
import { clusterFolder, findHome, type Home, listClusters, needOwnHome } from './home.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export interface KnownCluster {
  readonly name: string;
  readonly id: string;
  /** The cluster's folder, in `home`. */
  readonly folder: string;
  readonly home: Home;
}

/** The list is a convenience, so an unusable entry or directory fails no command. */
function orNone<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

function linksFolder(env: Environment): string | null {
  const state = userFolder('state', env);
  return state === null ? null : path.join(state, 'projects');
}

const linkName = (project: string): string => `${path.basename(project).slice(0, 40)}-${crc32(project).toString(16)}`;

function linksIn(folder: string): string[] {
  requireOwnFolder(folder);
  return readdirSync(folder).map((name) => path.join(folder, name));
}

/** Adds the project around `cwd` if it has a cluster, and then drops the projects that no longer exist. */
export function rememberProject(cwd: string, env: Environment): void {
  const links = linksFolder(env);
  try {
    const home = findHome(cwd);
    if (links === null || listClusters(home).length === 0) return;
    const project = realpathSync(path.dirname(home.folder));
    const link = path.join(links, linkName(project));
    if (existsSync(link)) return;

    needOwnHome(home);
    mkdirSync(links, { recursive: true, mode: 0o700 });
    for (const other of linksIn(links)) if (!existsSync(other)) rmSync(other, { force: true });
    symlinkSync(path.join(project, '.belt'), link);
  } catch {
    // The home directory may be read-only.
  }
}

function clustersIn(beltFolder: string): KnownCluster[] {
  const home = findHome(path.dirname(beltFolder));
  needOwnHome(home);
  return listClusters(home).flatMap((name) =>
    orNone(() => [{ name, home, folder: clusterFolder(home, name), id: viewCluster(home, name).cluster.id }]),
  );
}

/** The clusters of all remembered projects, by folder. */
export function knownClusters(env: Environment): KnownCluster[] {
  const links = linksFolder(env);
  if (links === null) return [];

  return orNone(() => linksIn(links))
    .filter(existsSync)
    .flatMap((link) => orNone(() => clustersIn(readlinkSync(link))))
    .sort((a, b) => a.folder.localeCompare(b.folder));
}

/** The cluster in `PROJECT/.belt/NAME`, whether or not belt remembers that project. */
export const clusterAt = (folder: string): KnownCluster | undefined =>
  clustersIn(path.dirname(folder)).find((cluster) => cluster.folder === folder);

/** The link from a Compose project without a cluster to the one that it was first deployed to. */
function targetLink(project: string, env: Environment): string | null {
  const state = userFolder('state', env);
  return state === null ? null : path.join(state, 'targets', linkName(realpathSync(project)));
}

export function deploymentTarget(project: string, env: Environment): KnownCluster | undefined {
  const link = targetLink(project, env);
  if (link === null || !existsSync(link)) return undefined;

  requireOwnFolder(path.dirname(link));
  return clusterAt(readlinkSync(link));
}

/** Returns the new link. Returns null if the project has one already, or if none can be stored. */
export function rememberTarget(project: string, folder: string, env: Environment): string | null {
  try {
    const link = targetLink(project, env);
    if (link === null || existsSync(link)) return null;

    mkdirSync(path.dirname(link), { recursive: true, mode: 0o700 });
    rmSync(link, { force: true });
    symlinkSync(folder, link);
    return link;
  } catch {
    // The home directory may be read-only.
    return null;
  }
}
