/** Which of the recorded volume backups say something about current data. Pure. */
import { type BackupRef, type DataEntry, homeOf } from './copies.ts';

/** One entry for each copy. That of a superseded copy is dropped, unless the current copy was restored from it. */
export function currentBackups<T extends BackupRef & { readonly volume: string }>(
  last: readonly T[],
  entries: readonly DataEntry[],
): T[] {
  const homes = new Map(entries.map((entry) => [entry.name, entry.perNode ? undefined : homeOf(entry)]));
  const current = last
    .toSorted((a, b) => b.at - a.at)
    .flatMap((one): T[] => {
      const home = homes.get(one.volume);
      if (home === undefined || home.node === one.node) return [one];
      return home.backup?.at === one.at && home.backup.node === one.node ? [{ ...one, node: home.node }] : [];
    });
  return [...Map.groupBy(current, ({ volume, node }) => `${volume} ${node}`).values()].flatMap((same) =>
    same.slice(0, 1),
  );
}
