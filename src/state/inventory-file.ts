/** `inventory.json`: how far a folder and the cluster's shared machine records are known to agree. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { replaceFile, isUnwritable, replaceFileSync } from '../files/atomic-file.ts';
import { refuseNewerJson } from '../files/format-version.ts';
import { machineUid } from '../machines/identity.ts';
import type { ClusterState } from './state.ts';
import { StopEntry } from './stop-entry.ts';

const REMOVED_MAX = 2_000;

const InventoryFile = v.object({
  version: v.literal(1),
  /** A checksum of both sides when they were last merged. */
  merged: v.string(),
  /** The UIDs of the machines that were removed here. The cluster misses a removal while it has no quorum. */
  removed: v.array(v.string()),
  /** The stops and starts that the cluster has not recorded yet. */
  stops: v.optional(v.array(StopEntry)),
  /** The drivers whose records have a configured `ssh_user`, in place of the user of each machine's image. */
  driversWithUser: v.optional(v.array(v.string())),
});
type InventoryFile = v.InferOutput<typeof InventoryFile>;

const EMPTY: InventoryFile = { version: 1, merged: '', removed: [] };
const fileIn = (folder: string): string => path.join(folder, 'inventory.json');

/** A missing or damaged file is empty, because the records are then merged again. Throws `state_newer`. */
export function readInventoryFile(folder: string): InventoryFile {
  let text = '';
  try {
    text = readFileSync(fileIn(folder), 'utf8');
    return v.parse(InventoryFile, JSON.parse(text));
  } catch {
    refuseNewerJson(text, EMPTY.version, fileIn(folder));
    return EMPTY;
  }
}

/** Does nothing in a folder that is read-only, full or deleted. */
export function updateInventoryFile(folder: string, change: Partial<InventoryFile>): void {
  if (!existsSync(folder)) return;
  try {
    replaceFileSync(fileIn(folder), `${JSON.stringify({ ...readInventoryFile(folder), ...change })}\n`);
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
}

/** Remembers the machines whose names a change has dropped, and forgets those that it has recorded again. */
function noteRemovals(folder: string, before: ClusterState['machines'], after: ClusterState['machines']): void {
  const onlyIn = (these: typeof before, others: typeof before): string[] =>
    Object.values(these).flatMap((machine) => (others[machine.name] === undefined ? machineUid(machine) : []));
  const dropped = onlyIn(before, after);
  const added = new Set(onlyIn(after, before));
  if (dropped.length + added.size === 0) return;

  const { removed } = readInventoryFile(folder);
  const kept = removed.filter((uid) => !added.has(uid));
  if (dropped.length > 0 || kept.length < removed.length)
    updateInventoryFile(folder, { removed: [...new Set([...kept, ...dropped])].slice(-REMOVED_MAX) });
}

/**
 * Returns a function that writes `state.json`. It notes removals first, or a crash would let the cluster's records
 * bring those machines back. Throws `state_newer` at once.
 */
export function writerNotingRemovals(
  folder: string,
  state: ClusterState,
): (file: string, text: string) => Promise<void> {
  readInventoryFile(folder);
  let written = { ...state.machines };

  return (file, text) => {
    noteRemovals(folder, written, state.machines);
    written = { ...state.machines };
    return replaceFile(file, text);
  };
}
