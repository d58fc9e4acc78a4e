/**
 * Decides when belt asks a cloud for single machines instead of listing the cluster. A list takes a request for each
 * page, and a lookup one for each machine. Pure.
 */
import type { Machine } from '../machines/machine.ts';
import type { NamedMachines } from './driver.ts';

/** The smallest page of any cloud. A cluster of up to this size is listed with one request. */
const ONE_PAGE = 50;
/** The typical page of a large list. */
const PAGE = 100;
/** This many lookups fit into every cloud's rate limit, even while belt polls. */
const ALWAYS_FEW = 5;

/** Whether a lookup of `count` machines is preferable to a list of `recorded` ones. */
export const isFew = (count: number, recorded: number): boolean =>
  recorded > ONE_PAGE && count <= Math.max(ALWAYS_FEW, recorded / PAGE);

/** What belt adds to the options of a driver, so that it can make the same choice. */
export type RecordedMachines = {
  /** The driver's machines that the folder records now. */
  readonly recordedMachines?: (() => readonly Machine[]) | undefined;
};

/**
 * The records of these IDs if they are few, so that other machines remain when they are gone. Null if the driver should
 * list its machines. With `region`, only that region's machines count.
 */
export function fewRecords(options: RecordedMachines, ids: readonly string[], region?: string): Machine[] | null {
  const recorded = (options.recordedMachines?.() ?? []).filter((one) => (region ?? one.region) === one.region);
  if (!isFew(ids.length, recorded.length)) return null;

  const wanted = new Set(ids);
  const records = recorded.filter(({ id }) => wanted.has(id));
  return records.length === wanted.size ? records : null;
}

/** The lookup of these names among the `recorded` machines, or undefined if a list is preferable. */
export function lookupOf(
  recorded: Readonly<Record<string, Machine>>,
  names: readonly string[],
): NamedMachines | undefined {
  if (!isFew(names.length, Object.keys(recorded).length)) return undefined;

  const records = names.flatMap((name) => recorded[name] ?? []);
  return { names, records, includesUnnamed: records.length < names.length };
}
