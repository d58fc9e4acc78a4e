/** `journal/`: this folder's journal entries that the managers do not have yet. Each command has a file of its own. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';

import { isUnwritable, replaceFileSync } from '../files/atomic-file.ts';
import { INTERRUPTED } from '../schemas/journal-actions.ts';
import { JournalEntry } from '../schemas/journal-entry.ts';
import { isStale, type ProcessId, processStartTime } from '../state/lock.ts';

const PendingRun = v.object({
  version: v.literal(1),
  id: v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/)),
  process: v.object({ pid: v.number(), startTime: v.string(), hostname: v.string() }),
  /** Several if the names do not fit into one. */
  entries: v.array(JournalEntry),
});
export type PendingRun = v.InferOutput<typeof PendingRun>;

const directoryIn = (folder: string): string => path.join(folder, 'journal');
const fileOf = (folder: string, id: string): string => path.join(directoryIn(folder), `${id}.json`);

export const thisProcess = (): ProcessId => ({
  pid: process.pid,
  startTime: processStartTime(process.pid) ?? '0',
  hostname: hostname(),
});

export const hasEnded = ({ entries }: PendingRun): boolean => entries.every(({ state }) => state !== 'intended');

export function endRun(run: PendingRun, end: Pick<JournalEntry, 'state' | 'says' | 'endedAt'>): PendingRun {
  return { ...run, entries: run.entries.map((entry) => ({ ...entry, ...end })) };
}

/** The oldest first. A run whose process has died is returned as interrupted. Files of another format are skipped. */
export function readPendingRuns(folder: string): PendingRun[] {
  const directory = directoryIn(folder);
  if (!existsSync(directory)) return [];

  const startOf = ({ entries }: PendingRun): number => Date.parse(entries[0]?.intendedAt ?? '');
  return readdirSync(directory)
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => readRun(path.join(directory, name)) ?? [])
    .toSorted((a, b) => startOf(a) - startOf(b));
}

function readRun(file: string): PendingRun | null {
  let run: PendingRun;
  try {
    run = v.parse(PendingRun, JSON.parse(readFileSync(file, 'utf8')));
  } catch {
    // Another command may have sent and deleted the file just now.
    return null;
  }

  const wasKilled = !hasEnded(run) && isStale(run.process, hostname(), processStartTime);
  return wasKilled ? endRun(run, { state: 'failed', says: INTERRUPTED, endedAt: null }) : run;
}

/** A full or read-only disk must not block a recovery, so it only costs the local copy. */
function ifWritable(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
}

export function writePendingRun(folder: string, run: PendingRun): void {
  ifWritable(() => {
    mkdirSync(directoryIn(folder), { recursive: true, mode: 0o700 });
    replaceFileSync(fileOf(folder, run.id), `${JSON.stringify(run)}\n`);
  });
}

export function deletePendingRun(folder: string, { id }: PendingRun): void {
  ifWritable(() => rmSync(fileOf(folder, id), { force: true }));
}
