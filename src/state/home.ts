/**
 * Where belt keeps things: the folder `.belt/`, looked for upward from where the operator stands, and the `.belt.yml`
 * beside it or above.
 */
import { existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import * as v from 'valibot';

import { BeltError, cmd } from '../errors.ts';
import { refuseNewerJson } from '../files/format-version.ts';
import { replaceFileSync } from '../files/atomic-file.ts';
import { requireOwnFolder } from '../files/own-folder.ts';
import { CLUSTER_NAME, DEFAULT_CLUSTER, type Home, isFolder } from './find-home.ts';

export { CLUSTER_FILE, DEFAULT_CLUSTER, findHome, type Home, listClusters } from './find-home.ts';

/** What `.belt/current` says. */
export interface Current {
  readonly cluster: string;
  /** The machine that docker lines go to, by cluster. */
  readonly active: Readonly<Record<string, string>>;
  /** What was removed from this directory (`removals.ts`). */
  readonly removed: readonly string[];
}

const CurrentFile = v.object({
  version: v.literal(1),
  cluster: v.string(),
  active: v.record(v.string(), v.string()),
  removed: v.optional(v.array(v.string()), []),
});

/**
 * Refuses (`refused`) a project that others may write: its files say where credentials go, and where belt connects to.
 * They are looked for upward, and so may lie in a folder of another user, such as /tmp.
 */
export function needOwnHome({ folder, projectFile }: Home): void {
  if (!isFolder(folder) && lstatSync(folder, { throwIfNoEntry: false }) !== undefined)
    throw new BeltError('config', `${folder} is not a directory, so belt cannot store clusters in it`, {
      hint: cmd`ls -ld ${folder}`,
    });
  for (const file of [folder, projectFile])
    if (file !== null && existsSync(file)) requireOwnFolder(file, 'belt does not read configuration from there');
}

/** Makes `.belt/` with a `.gitignore` that keeps all of it, keys among it, out of any repository. */
export function ensureHome(home: Home): void {
  mkdirSync(home.folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(home.folder);
  const ignore = path.join(home.folder, '.gitignore');
  if (!existsSync(ignore)) replaceFileSync(ignore, '*\n');
}

/** The current cluster and active machines; `default` and none where nothing was chosen. Throws `state_damaged`. */
export function readCurrent(home: Home): Current {
  const file = path.join(home.folder, 'current');
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT')
      return { cluster: DEFAULT_CLUSTER, active: {}, removed: [] };
    throw error;
  }
  refuseNewerJson(text, 1, file);
  try {
    const { cluster, active, removed } = v.parse(CurrentFile, JSON.parse(text));
    return { cluster, active, removed };
  } catch (error) {
    throw new BeltError('state_damaged', `Failed to read ${file}`, {
      cause: error,
      hint: {
        commands: [cmd`rm ${file} && belt use <cluster>`],
        text: 'The file only records the current cluster and the active machine.',
      },
    });
  }
}

export function writeCurrent(home: Home, current: Current): void {
  ensureHome(home);
  replaceFileSync(path.join(home.folder, 'current'), `${JSON.stringify({ version: 1, ...current })}\n`);
}

/**
 * The folder of a cluster. Throws `usage` for a name that is none: it becomes a folder, a tag of clouds and part of
 * certificates.
 */
export function clusterFolder(home: Home, name: string): string {
  if (!CLUSTER_NAME.test(name)) {
    const plain = name.toLowerCase().replace(/[^a-z0-9]+/g, '-');
    throw new BeltError('usage', `Invalid cluster name '${name}'`, {
      hint: 'Use up to 40 lower-case letters, digits and hyphens, starting and ending with a letter or digit.',
      slip: CLUSTER_NAME.test(plain) ? { typed: name, meant: plain } : undefined,
    });
  }
  return path.join(home.clusters ?? home.folder, name);
}
