/** Decides which stored env file an edit belongs to, and what each file can refer to. Pure. */
import { formatEnvFile } from './env-file.ts';
import { assignedIn } from './statements.ts';
import { DOT_ENV, type StackStore, type StoredFile, storedPaths, type Values, valuesOf } from './store.ts';

export const importedFile = ({ files }: StackStore, file: string): StoredFile | undefined =>
  files.find(({ path }) => path === file);

/** Values that were only set, or that belt 0.6 has stored, are literal. */
export function storedFile(store: StackStore, path: string): StoredFile {
  const text = formatEnvFile(valuesOf(store, path));
  return importedFile(store, path) ?? { path, text, isRaw: false, follows: [], inherited: [], sources: [] };
}

/** The values outside a file that its references find. As in Compose, those of `.env` win over the file's own. */
export function surroundingsOf(store: StackStore, file: StoredFile): Values {
  if (file.path === DOT_ENV) return new Map(file.inherited);

  const own = new Set(assignedIn(file));
  const earlier = file.follows.flatMap((other) => [...valuesOf(store, other)]).filter(([name]) => !own.has(name));
  return new Map([...file.inherited, ...earlier, ...valuesOf(store)]);
}

/** Sorts files after those that they can refer to. */
export function inReferenceOrder<F extends Pick<StoredFile, 'path' | 'follows'>>(files: readonly F[]): F[] {
  const rank = ({ path, follows }: F): number => (path === DOT_ENV ? -1 : follows.length);
  return files.toSorted((a, b) => rank(a) - rank(b));
}

/** The files in which `set` or `unset` changes a variable. Null if the operator must choose one. */
export function filesToEdit(store: StackStore, name: string, value: string | null): string[] | null {
  const paths = storedPaths(store);
  const holders = paths.filter((file) => valuesOf(store, file).has(name));
  if (holders.length > 0)
    return new Set(holders.map((file) => valuesOf(store, file).get(name))).size > 1 ? null : holders;

  const [first = DOT_ENV] = paths;
  return first === DOT_ENV || paths.length === 1 || value === null ? [first] : null;
}

/** The values that all of these files agree on, among those that have them. */
export function agreedValues(store: StackStore, files: readonly string[]): Values {
  const byName = Map.groupBy(
    files.flatMap((file) => [...valuesOf(store, file)]),
    ([name]) => name,
  );
  return new Map([...byName.values()].filter((all) => all.every(([, value]) => value === all[0]?.[1])).flat());
}
