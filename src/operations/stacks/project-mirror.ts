/**
 * Replaces a project's `.env` for Compose, which has no option for that in `env_file`. Compose gets a temporary project
 * directory, in which `.env` has the stored variables and every other entry is a link to the real one. The same
 * applies to the directories above it.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { forInterpolation, formatEnvFile } from '../../planning/variables/env-file.ts';
import type { Values } from '../../planning/variables/store.ts';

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

export function mirrorProject(folder: string, values: Values): ProjectMirror {
  const temporary = mkdtempSync(path.join(tmpdir(), 'belt-'));
  const remove = (): void => rmSync(temporary, { recursive: true, force: true });
  const root = path.join(temporary, 'root');
  const mirror = (parent: string, names: readonly string[]): void => {
    const linked = names.filter((name) => name !== '.env');
    for (const name of linked) symlinkSync(path.join(parent, name), path.join(root, parent, name));
    writeFileSync(path.join(root, parent, '.env'), formatEnvFile(values), { mode: 0o600 });
  };

  try {
    mkdirSync(path.join(root, folder), { recursive: true });
    mirror(folder, entriesOf(folder));
    for (let inner = folder; inner !== path.dirname(inner); inner = path.dirname(inner)) {
      const siblings = entriesOf(path.dirname(inner)).filter((name) => name !== path.basename(inner));
      mirror(path.dirname(inner), siblings.slice(0, PARENT_ENTRIES_MAX));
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
