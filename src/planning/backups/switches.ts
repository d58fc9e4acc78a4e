/** Creates the stamp of a switch, and finds the switches that count. history.ts describes the stamps. Pure. */
import { currentDisk, type DiskEntry, type WithDisks } from '../disks/record.ts';
import { copiesIn, type DataCopy, type DataEntry, homeOf } from '../volumes/copies.ts';
import {
  type CopyPlace,
  type DataHistory,
  type DataMoment,
  type DataSwitch,
  hasStamp,
  marksOf,
  REPLACED_MAX,
  type RestoreMark,
  type Stamp,
} from './history.ts';

export function placeOf(name: string, { node, nodeId, machine, since }: DataCopy, disks: WithDisks): CopyPlace {
  return { node, nodeId, machine, since, disk: currentDisk(name, disks)?.key ?? null };
}

/** The place of the one current copy according to the records. Undefined if there is no such copy. */
export function recordedPlace(entry: DataEntry | undefined, disks: WithDisks): CopyPlace | undefined {
  const home = homeOf(entry);
  if (entry === undefined || home === undefined || entry.perNode || copiesIn(entry, 'undecided').length > 0)
    return undefined;
  return placeOf(entry.name, home, disks);
}

/** A disk is the same copy on any node. A node that rejoins gets a new ID, but its copy keeps its age. */
export function isSameCopy(a: CopyPlace, b: CopyPlace): boolean {
  if (a.disk !== null || b.disk !== null) return a.disk === b.disk;
  return a.nodeId === b.nodeId || (a.machine !== null && a.machine === b.machine && a.since === b.since);
}

/**
 * The switches that no other one has replaced. More than one are branches. A restore by belt 0.5 has no stamp, so it
 * only counts while it is the newest mark.
 */
export function lastSwitches(marks: DataHistory): RestoreMark[] {
  const [newest] = marks;
  if (newest !== undefined && !hasStamp(newest)) return [newest];

  const switches = marks.filter(hasStamp);
  const replaced = new Set(switches.flatMap(({ stamp }) => stamp.replaces));
  return switches.filter(({ stamp }) => !replaced.has(stamp.id));
}

/** The last switch, if it has made `place` current and has no rival. */
export function currentSwitch(name: string, place: CopyPlace, history: DataHistory): DataSwitch | undefined {
  const [last, rival] = lastSwitches(marksOf({ name, node: place.node }, history));
  return last && !rival && hasStamp(last) && isSameCopy(last.stamp.place, place) ? last : undefined;
}

/** Whether the last switch before that moment had made the node's copy current. An archive has no stamp of its own. */
export function wasCurrentAt({ name, node, savedAt }: DataMoment, history: DataHistory): boolean {
  return marksOf({ name, node }, history).find(({ at }) => at <= savedAt)?.stamp?.place.node === node;
}

/** When a disk stopped being the volume's current one. Undefined if it is current, or has no stamp. */
export function usedUntil(
  { volume, key }: Pick<DiskEntry, 'volume' | 'key'>,
  history: DataHistory,
): number | undefined {
  const marks = marksOf({ name: volume, node: '' }, history);
  return marks[marks.findIndex(({ stamp }) => stamp?.place.disk === key) - 1]?.at;
}

/** The backup that a copy was restored from. */
export interface SwitchSource {
  /** The moment of its data. Zero for a backup of other data. */
  readonly savedAt: number;
  readonly stamp?: string | undefined;
  readonly id?: string | undefined;
}

export interface SwitchRequest {
  readonly name: string;
  readonly place: CopyPlace;
  readonly how: Stamp['how'];
  readonly source?: SwitchSource | undefined;
  readonly id: string;
  /** The switch gets this time, or a later one than all others. */
  readonly notBefore: number;
}

/** Null if the history already has the copy as the current one. */
export function planSwitch(request: SwitchRequest, history: DataHistory): DataSwitch | null {
  const { name, place, how, id, notBefore } = request;
  const current = currentSwitch(name, place, history);
  const hasNewData = how === 'restored' || how === 'started';
  if (current !== undefined && !hasNewData && (how === 'found' || current.stamp.place.node === place.node)) return null;

  const marks = marksOf({ name, node: place.node }, history);
  const at = Math.max(notBefore, (marks[0]?.at ?? 0) + 1);
  const known = [...lastSwitches(marks), ...marks].flatMap(({ stamp }) => stamp?.id ?? []);
  const replaces = [...new Set(known)].slice(0, REPLACED_MAX);
  const { from, parent, backup = null } = originOf(request, marks, at);
  return { name, node: null, at, from, stamp: { id, parent, backup, replaces, how, place } };
}

interface Origin {
  readonly from: number;
  readonly parent: string | null;
  readonly backup?: string | null;
}

/** Which data the copy continues. */
function originOf(request: SwitchRequest, marks: DataHistory, at: number): Origin {
  const { how, source } = request;
  if (source !== undefined) {
    const parent = marks.find((mark) => hasStamp(mark) && mark.stamp.id === source.stamp)?.stamp?.id ?? null;
    return { from: source.savedAt, parent, backup: parent && (source.id ?? null) };
  }

  const earlier = earlierUse(request, marks);
  if (earlier !== undefined) return { from: earlier.until ?? at, parent: earlier.id };

  // belt 0.5 has not recorded which copy its restore replaced, so any backup since may be of the rejected data.
  if (how === 'chosen' && marks.some((mark) => !hasStamp(mark))) return { from: 0, parent: null };
  return { from: at, parent: marks[0]?.stamp?.id ?? null };
}

/** After a cluster restore, the record may know a surviving copy by another node ID and age than its stamp does. */
const isOnSameMachine = (a: CopyPlace, b: CopyPlace): boolean =>
  a.disk === null && b.disk === null && a.machine !== null && a.machine === b.machine;

/** The stamp that the copy's data already has, because it was current before. `until` is when that ended. */
function earlierUse({ place, how }: SwitchRequest, marks: DataHistory): { id: string; until?: number } | undefined {
  const isOwn = (one: CopyPlace): boolean =>
    isSameCopy(one, place) || (how === 'chosen' && isOnSameMachine(one, place));
  const at = marks.findIndex(({ stamp }) => stamp !== undefined && isOwn(stamp.place));
  const own = marks[at]?.stamp;
  const next = marks[at - 1];
  if (own === undefined || how === 'started') return undefined;
  if (next === undefined) return { id: own.id };
  if (place.disk !== null) return { id: own.id, until: next.at };

  // A move takes the data away from a node, and a restore by belt 0.5 may have replaced it there.
  const hasKeptData = hasStamp(next) && next.stamp.how !== 'moved';
  const returns = how === 'chosen' || (how === 'found' && own.place.since === place.since);
  return hasKeptData && returns ? { id: own.id, until: next.at } : undefined;
}
