/**
 * The history of data, which decides which copy is current and which backup is `latest`. Pure.
 *
 * Each switch of a volume's current data has a stamp. The stamp names the data that the new copy continues, and a backup
 * carries the stamp of the copy that it saved. `latest` is the newest backup on the line of parents from the last switch.
 *
 * The cluster's state, per-node data, archives and everything from belt 0.5 have no stamps. Their restores are plain
 * marks, which abandon the backups between the restored moment and the restore. Every switch is such a mark too, so one
 * line can run through both.
 */
import * as v from 'valibot';

import { indexed } from '../volumes/indexed.ts';
import { type CatalogEntry, type DataVersion, StampId, timeOfId } from './manifest.ts';

const Time = v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15));
const Text = v.pipe(v.string(), v.maxLength(4096));

/** The name under which the cluster's own state has a history. */
export const STATE = '';

/** A change of a volume, a bind mount or the cluster's state. Times are ms since 1970. */
export const RestoreMark = v.object({
  name: Text,
  /** Set if each node has its own data under that name. */
  node: v.nullable(Text),
  at: Time,
  /** The moment of the data that continues. Zero if that is other data, so that no earlier backup is on its line. */
  from: Time,
});

/** How many earlier switches a stamp names. A witness can miss that many, and the others still agree on the order. */
export const REPLACED_MAX = 12;

/** A copy as the data record identifies it, or the key of its disk. */
const CopyPlace = v.object({
  node: Text,
  nodeId: Text,
  machine: v.nullable(Text),
  since: Time,
  disk: v.nullable(Text),
});
export type CopyPlace = v.InferOutput<typeof CopyPlace>;

const Stamp = v.object({
  id: StampId,
  /** The stamp of the data that the copy continues. Null if that data has none. */
  parent: v.nullable(StampId),
  /** For a restore: the ID of the parent's backup. Its later backups are abandoned. */
  backup: v.nullable(Text),
  /** The switches that were known before this one. Two switches that do not know each other are branches. */
  replaces: v.pipe(v.array(StampId), v.maxLength(REPLACED_MAX)),
  /** `found`: the data record named this copy, after a switch without a stamp or before the first one. */
  how: v.picklist(['found', 'moved', 'restored', 'chosen', 'started']),
  place: CopyPlace,
});
export type Stamp = v.InferOutput<typeof Stamp>;

export const DataSwitch = v.object({ ...RestoreMark.entries, stamp: Stamp });
export type DataSwitch = v.InferOutput<typeof DataSwitch>;
export type RestoreMark = v.InferOutput<typeof RestoreMark> & { readonly stamp?: Stamp | undefined };

/** Newest first. */
export type DataHistory = readonly RestoreMark[];

const LIMITS = { marks: 5_000, switches: 30_000, switchesOfOne: 50 } as const;

export const markKey = ({ name, node, at }: RestoreMark): string => `${at} ${node} ${name}`;
export const hasStamp = (mark: RestoreMark): mark is DataSwitch => mark.stamp !== undefined;

/** Whether a mark changes which backups count. A move does not. */
export const changesLine = ({ at, from, stamp }: RestoreMark): boolean => stamp === undefined || from !== at;

const unique = <T extends RestoreMark>(marks: readonly T[], keyOf: (mark: T) => string): T[] =>
  [...new Map(marks.map((mark) => [keyOf(mark), mark])).values()].toSorted((a, b) => b.at - a.at);

/** The two lists that are stored. belt 0.5 reads and rewrites the first, which therefore has no stamps. */
export function splitHistory(history: DataHistory): { marks: RestoreMark[]; switches: DataSwitch[] } {
  const marks = history.filter(changesLine).map(({ name, node, at, from }) => ({ name, node, at, from }));
  const switches = unique(history.filter(hasStamp), ({ stamp }) => stamp.id);
  const recent = new Set(
    [...Map.groupBy(switches, ({ name }) => name).values()].flatMap((own) => own.slice(0, LIMITS.switchesOfOne)),
  );
  return {
    marks: unique(marks, markKey).slice(0, LIMITS.marks),
    switches: switches.filter((one) => recent.has(one)).slice(0, LIMITS.switches),
  };
}

export function mergeHistories(...histories: readonly DataHistory[]): RestoreMark[] {
  const { marks, switches } = splitHistory(histories.flat());
  const stamped = new Set(switches.map(markKey));
  return [...switches, ...marks.filter((mark) => !stamped.has(markKey(mark)))].toSorted((a, b) => b.at - a.at);
}

export type DataMoment = Pick<DataVersion, 'name' | 'node' | 'savedAt'> & Partial<Pick<DataVersion, 'id' | 'stamp'>>;

const marksNamed = indexed(({ name }: RestoreMark) => [name]);

export const marksOf = ({ name, node }: Pick<DataMoment, 'name' | 'node'>, history: DataHistory): RestoreMark[] =>
  marksNamed(history, name).filter((mark) => (mark.node ?? node) === node);

/** The marks that the present data descends from, beginning with the last one. */
function lineOf(marks: DataHistory): RestoreMark[] {
  const line: RestoreMark[] = [];
  for (let mark = marks[0]; mark !== undefined;) {
    line.push(mark);

    const { at, from, stamp } = mark;
    const earlier = marks.filter((one) => one.at < at);
    mark =
      earlier.find((one) => hasStamp(one) && one.stamp.id === stamp?.parent) ?? earlier.find((one) => one.at < from);
  }
  return line;
}

/** Whether the present data descends from `moment`. No clock takes part if the backup and the next switch have stamps. */
export function isOnLine(moment: DataMoment, history: DataHistory): boolean {
  const { savedAt, stamp, id = '' } = moment;
  const marks = marksOf(moment, history);
  const line = lineOf(marks);
  const isUntil = (next: RestoreMark | undefined): boolean => next === undefined || savedAt <= next.from;

  if (stamp === undefined || !marks.some((mark) => mark.stamp?.id === stamp)) {
    const own = line.findIndex(({ at }) => at < savedAt);
    return isUntil(own < 0 ? line.at(-1) : line[own - 1]);
  }

  const own = line.findIndex((mark) => mark.stamp?.id === stamp);
  const next = line[own - 1];
  if (own < 0) return false;
  return next?.stamp?.parent === stamp ? id <= (next.stamp.backup ?? id) : isUntil(next);
}

/** Whether `latest` skips the backup although no switch has followed it. Only the other side of a split causes that. */
export const wasBornUndone = (moment: DataMoment, history: DataHistory): boolean =>
  !isOnLine(moment, history) && marksOf(moment, history).every(({ at }) => at < moment.savedAt);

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
