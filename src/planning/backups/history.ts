/**
 * The history of data. A restore starts a new line at the backup that it used, and abandons the backups that were taken
 * between that backup and the restore. `latest` is the newest backup on the current line. Pure.
 */
import * as v from 'valibot';

import { type CatalogEntry, type DataVersion, timeOfId } from './manifest.ts';

const Time = v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15));
const Text = v.pipe(v.string(), v.maxLength(4096));

/** The name under which the cluster's own state has a history. */
export const STATE = '';

/** One finished restore of a volume, a bind mount or the cluster's state. Times are ms since 1970. */
export const RestoreMark = v.object({
  name: Text,
  /** Set if each node has its own data under that name. */
  node: v.nullable(Text),
  at: Time,
  /** The moment of the restored data. Zero if it came from other data, so that no earlier backup is on its line. */
  from: Time,
});
export type RestoreMark = v.InferOutput<typeof RestoreMark>;

/** Newest first. */
export type DataHistory = readonly RestoreMark[];

const MARKS_MAX = 5_000;

export const markKey = ({ name, node, at }: RestoreMark): string => `${at} ${node} ${name}`;

export function mergeHistories(...histories: readonly DataHistory[]): RestoreMark[] {
  const marks = new Map(histories.flat().map((mark) => [markKey(mark), mark]));
  return [...marks.values()].toSorted((a, b) => b.at - a.at).slice(0, MARKS_MAX);
}

export type DataMoment = Pick<DataVersion, 'name' | 'node' | 'savedAt'>;

export const marksOf = ({ name, node }: Omit<DataMoment, 'savedAt'>, history: DataHistory): RestoreMark[] =>
  history.filter((mark) => mark.name === name && (mark.node ?? node) === node);

/** Whether the present data descends from `moment`. */
export function isOnLine(moment: DataMoment, history: DataHistory): boolean {
  let end = Number.POSITIVE_INFINITY;
  for (const { at, from } of marksOf(moment, history)) {
    // A later restore has abandoned this one too.
    if (at >= end) continue;
    if (moment.savedAt > at) break;
    end = from;
  }
  return moment.savedAt <= end;
}

export const currentLine = <T extends DataMoment>(versions: readonly T[], history: DataHistory): T[] =>
  versions.filter((one) => isOnLine(one, history));

/** IDs increase even if a clock is wrong, so they date the cluster's state. */
export const stateMoment = ({ manifest }: CatalogEntry): DataMoment => ({
  name: STATE,
  node: '',
  savedAt: timeOfId(manifest.id),
});

export const currentEntries = (entries: readonly CatalogEntry[], history: DataHistory): CatalogEntry[] =>
  entries.filter((entry) => isOnLine(stateMoment(entry), history));
