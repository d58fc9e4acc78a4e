/**
 * Finds a project and its clusters. Shell completion uses this module without loading the validation and write code.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../errors.ts';

/** The name of the cluster that is created if none exists yet. */
export const DEFAULT_CLUSTER = 'default';

export const CLUSTER_NAME = /^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/;
const PROJECT_FILES = ['.belt.yml', '.belt.yaml'] as const;
/** The file that declares a cluster. It also marks its directory as a project. */
export const CLUSTER_FILE = 'belt.cluster.yml';
const CLUSTER_FILES = [CLUSTER_FILE, 'belt.cluster.yaml'] as const;

/** Names that look like one of belt's files, and the name that belt reads. */
const MISNAMED_FILES: readonly (readonly [RegExp, string])[] = [
  [/^(belt\.ya?ml|\.?belt\.ya?ml\.txt|\.beltrc)$/i, '.belt.yml'],
  [/^(\.belt[._-]cluster\.ya?ml|belt[_-]cluster\.ya?ml|belt\.cluster\.ya?ml\.txt)$/i, CLUSTER_FILE],
];

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** Warnings about files in the working directory or the project that belt ignores because of their names. */
export function misnamedFiles(cwd: string, home: Home): string[] {
  const names = [...new Set([cwd, path.dirname(home.folder)])].flatMap(namesIn);
  return MISNAMED_FILES.flatMap(([pattern, right]) =>
    names.filter((name) => pattern.test(name)).map((name) => `${name} is ignored. Rename it to ${right}.`),
  );
}

/** The cluster file in `folder`, or null. Throws `config` when both spellings exist. */
export const clusterFileIn = (folder: string): string | null => oneOf(folder, CLUSTER_FILES);

function oneOf(folder: string, names: readonly [string, string]): string | null {
  const [first = null, second] = names.map((name) => path.join(folder, name)).filter((file) => existsSync(file));
  if (second === undefined) return first;
  throw new BeltError('config', `${folder} contains both ${names.join(' and ')}`, {
    hint: { commands: [cmd`mv ${second} ${second}.old`], text: 'Keep only one of them.' },
  });
}

export interface Home {
  /** The `.belt` folder; it may not exist yet. */
  readonly folder: string;
  /** Where the clusters' folders are, if not in `folder`. */
  readonly clusters?: string;
  /** The project's configuration, null when there is none. */
  readonly projectFile: string | null;
}

/**
 * Finds the nearest directory with `.belt/`, `.belt.yml` or `belt.cluster.yml`, else `cwd`. Throws `config` if a
 * project has both spellings of its file.
 */
export function findHome(cwd: string): Home {
  for (let folder = path.resolve(cwd); ; folder = path.dirname(folder)) {
    const isProject =
      isFolder(path.join(folder, '.belt')) ||
      [...PROJECT_FILES, ...CLUSTER_FILES].some((name) => existsSync(path.join(folder, name)));
    if (isProject) return { folder: path.join(folder, '.belt'), projectFile: findProjectFile(folder) };
    if (folder === path.dirname(folder)) return { folder: path.join(path.resolve(cwd), '.belt'), projectFile: null };
  }
}

/** The names that Compose looks for, in its order of preference. */
export const COMPOSE_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];

/** The nearest directory with a Compose file, or null. */
export function findComposeFolder(cwd: string): string | null {
  for (let folder = cwd; folder !== path.dirname(folder); folder = path.dirname(folder))
    if (COMPOSE_FILES.some((name) => existsSync(path.join(folder, name)))) return folder;
  return null;
}

function findProjectFile(from: string): string | null {
  for (let folder = from; ; folder = path.dirname(folder)) {
    const found = oneOf(folder, PROJECT_FILES);
    if (found !== null) return found;
    if (folder === path.dirname(folder)) return null;
  }
}

export function isFolder(file: string): boolean {
  return statSync(file, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** The names of the clusters here, sorted: the folders with a state file. */
export function listClusters(home: Home): string[] {
  if (!isFolder(home.folder)) return [];
  return readdirSync(home.folder)
    .filter((name) => CLUSTER_NAME.test(name) && existsSync(path.join(home.folder, name, 'state.json')))
    .sort();
}
