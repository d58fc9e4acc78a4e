/**
 * Remembers what was removed from a project. A rerun and a typo both name something that does not exist, but only the
 * rerun may succeed.
 */
import { isUnwritable } from '../files/atomic-file.ts';
import { type Home, readCurrent, writeCurrent } from './home.ts';

export type RemovalKey = `${'cluster' | 'machine' | 'stack' | 'snapshot'}/${string}`;

const REMEMBERED_MAX = 200;

export const wasRemoved = (home: Home, key: RemovalKey): boolean => readCurrent(home).removed.includes(key);

/** Call it before the removal. A full or read-only disk is ignored, because it must not block the removal. */
export function noteRemovals(home: Home, keys: readonly RemovalKey[]): void {
  const current = readCurrent(home);
  const added = [...new Set(keys)].filter((key) => !current.removed.includes(key));
  if (added.length === 0) return;

  try {
    writeCurrent(home, { ...current, removed: [...current.removed, ...added].slice(-REMEMBERED_MAX) });
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
}

/** Call it when the name is used again. */
export function forgetRemoval(home: Home, key: RemovalKey): void {
  const current = readCurrent(home);
  if (current.removed.includes(key))
    writeCurrent(home, { ...current, removed: current.removed.filter((one) => one !== key) });
}
