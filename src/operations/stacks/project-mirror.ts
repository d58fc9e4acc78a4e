/**
 * Replaces a project's env files for Compose, which has no option for that in `env_file`. Compose gets a temporary
 * project directory, in which those files have the stored variables and every other entry is a link to the real one.
 * The same applies to the directories above it.
 */
import {
  accessSync,
  constants,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { forInterpolation, formatEnvFile } from '../../planning/variables/env-file.ts';
import type { Values } from '../../planning/variables/store.ts';

export interface StoredVariables {
  /** The project's directory. */
  readonly folder: string;
  /** What Compose interpolates, instead of `.env` and `--env-file`. */
  readonly values: Values;
  /** The shell's variables that Compose must not see, because it would prefer them to `values`. */
  readonly hidden?: readonly string[];
  /** The replaced files by absolute path, with the text for Compose, and the text for a mount, secret or config. */
  readonly files?: ReadonlyMap<string, { readonly forCompose: string; readonly text: string }>;
}

export interface ProjectMirror extends Disposable {
  /** The prefix of every path in the mirror. Without it, a path is the real one. */
  readonly root: string;
  readonly flags: readonly string[];
}

/** The entries that are linked in a parent directory, which can be as large as /tmp. */
const PARENT_ENTRIES_MAX = 2_000;

function entriesOf(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** Linux has a directory in memory, which keeps the values off the disk. */
function privateParent(): string {
  try {
    accessSync('/dev/shm', constants.W_OK);
    return process.env['TMPDIR'] || '/dev/shm';
  } catch {
    return tmpdir();
  }
}

/** A directory, and all above it. */
export const withParents = (folder: string): string[] =>
  folder === path.dirname(folder) ? [folder] : [folder, ...withParents(path.dirname(folder))];

export function mirrorProject({ folder, values, files = new Map() }: StoredVariables): ProjectMirror {
  const temporary = mkdtempSync(path.join(privateParent(), 'belt-'));
  const remove = (): void => rmSync(temporary, { recursive: true, force: true });
  const root = path.join(temporary, 'root');
  const folders = new Set([folder, ...[...files.keys()].map((file) => path.dirname(file))].flatMap(withParents));

  try {
    // The links come last, so that nothing is written through one.
    for (const parent of folders) mkdirSync(path.join(root, parent), { recursive: true });
    for (const [file, { forCompose }] of files) writeFileSync(path.join(root, file), forCompose, { mode: 0o600 });
    for (const parent of folders) {
      const names = entriesOf(parent).slice(0, parent.startsWith(folder) ? undefined : PARENT_ENTRIES_MAX);
      for (const entry of names.map((name) => path.join(parent, name)))
        if (!folders.has(entry) && !files.has(entry)) symlinkSync(entry, path.join(root, entry));
    }

    const interpolated = path.join(temporary, 'variables');
    writeFileSync(interpolated, formatEnvFile(forInterpolation(values)), { mode: 0o600 });
    const flags = [`--project-directory=${path.join(root, folder)}`, `--env-file=${interpolated}`];
    return { root, flags, [Symbol.dispose]: remove };
  } catch (error) {
    remove();
    throw error;
  }
}
