/** Lookup tables for immutable lists, so that planning stays linear with thousands of nodes and volumes. Pure. */

/** Returns a function that finds the members of a list by key. Each list is indexed once. */
export function indexed<T>(
  keysOf: (member: T) => readonly string[],
): (list: readonly T[], key: string) => readonly T[] {
  const indexes = new WeakMap<readonly T[], Map<string, T[]>>();
  return (list, key) => {
    const index = indexes.get(list) ?? indexBy(list, keysOf);
    indexes.set(list, index);
    return index.get(key) ?? [];
  };
}

/** Like `Map.groupBy`, for members with any number of keys. */
export function indexBy<T>(list: readonly T[], keysOf: (member: T) => readonly string[]): Map<string, T[]> {
  const index = new Map<string, T[]>();
  for (const member of list)
    for (const key of keysOf(member)) {
      const group = index.get(key) ?? [];
      group.push(member);
      index.set(key, group);
    }
  return index;
}
