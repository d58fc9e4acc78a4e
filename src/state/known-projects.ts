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
    const link = path.join(links, `${path.basename(project).slice(0, 40)}-${crc32(project).toString(16)}`);
    if (existsSync(link)) return;

    needOwnHome(home);
    mkdirSync(links, { recursive: true, mode: 0o700 });
    for (const other of linksIn(links)) if (!existsSync(other)) rmSync(other, { force: true });
    symlinkSync(path.join(project, '.belt'), link);
  } catch {
    // The home directory may be read-only.
  }
}

function clustersAt(link: string): KnownCluster[] {
  const home = findHome(path.dirname(readlinkSync(link)));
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
    .flatMap((link) => orNone(() => clustersAt(link)))
    .sort((a, b) => a.folder.localeCompare(b.folder));
}
