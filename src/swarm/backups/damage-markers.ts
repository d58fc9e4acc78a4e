/** Records the results of checksum tests in a destination, so that listings, retention and later backups use them. */
import { type FileStore, readWhole } from '../../files/file-store.ts';
import { type BackupCatalog, damageMarker } from './catalog.ts';
import type { CheckedFile, Damage } from './stored-files.ts';

const MARKER_BYTES_MAX = 65_536;

export async function markDamage(store: FileStore, damage: readonly Damage[]): Promise<void> {
  for (const [place, why] of new Map(damage.map((one) => [one.place, one.why])))
    await store.put(damageMarker(place), Buffer.from(`${why}\n`));
}

/**
 * Removes the markers of files that were repaired, for example from an earlier version of the object. `checked` must
 * have all files of a backup. Returns whether a marker was removed.
 */
export async function unmarkRepaired(
  store: FileStore,
  listed: BackupCatalog['files'],
  checked: readonly CheckedFile[],
  damage: readonly Damage[],
): Promise<boolean> {
  let isChanged = false;
  for (const [place, files] of Map.groupBy(checked, (one) => one.place)) {
    const marker = damageMarker(place);
    if (!listed.has(marker) || damage.some((one) => one.place === place)) continue;
    // The marker may be about another backup's snapshot in the same repository.
    const why = String(await readWhole(store, marker, MARKER_BYTES_MAX));
    if (!files.some(({ file }) => why.includes(file))) continue;
    await store.remove(marker);
    isChanged = true;
  }
  return isChanged;
}
