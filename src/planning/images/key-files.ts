/** Decides which of an application's files hold a cluster's keys, and what must be replaced after a leak. Pure. */
import { type KeyKind, keyKinds } from '../../input/secret-kinds.ts';

/** What a check keeps of a file. It depends on no cluster, so it stays valid after a rotation. */
export interface FileFacts {
  readonly path: string;
  /** The digests of the private keys in the file. */
  readonly keys: readonly string[];
  /** Whether the file is encrypted with age, as exports and backups are. */
  readonly isEncrypted: boolean;
  /** The SHA-256 digest of an env file. */
  readonly digest?: string | undefined;
}

export interface OwnKey {
  readonly kind: KeyKind;
  /** The cluster that uses the key now. Null for a key that was replaced, or whose cluster was removed. */
  readonly cluster: string | null;
}

/** The keys of this project's clusters, by digest. */
export type OwnKeys = ReadonlyMap<string, OwnKey>;

export interface KeyFile extends OwnKey {
  readonly path: string;
}

const KINDS = keyKinds();
const SHOWN_MAX = 5;

const folderOf = (file: string): string => file.slice(0, file.lastIndexOf('/') + 1);

/** What a file of this name holds if it is in a cluster folder. */
export function kindOfName(file: string): KeyKind | null {
  const name = file.slice(folderOf(file).length);
  return KINDS.find(([, { files }]) => files?.test(name))?.[0] ?? null;
}

/** Whether the file is named like an env file of the application itself, and not like a template for one. */
export const isEnvFile = (file: string): boolean =>
  /\/(\.env(\.[\w.-]+)?|\w[\w.-]*\.env)$/.test(file) &&
  !/(example|sample|template|dist|defaults?)(\.env)?$|\/(node_modules|site-packages|vendor|gems)\/|^\/(etc|lib|usr\/(lib|share|local))\//.test(
    file,
  );

/** The files that contain one of `own`, and the private files of any cluster folder, even a renamed one. */
export function findKeyFiles(files: readonly FileFacts[], own: OwnKeys): KeyFile[] {
  const paths = new Set(files.map(({ path }) => path));
  const isInClusterFolder = (file: string): boolean =>
    /(^|\/)\.belt\/(?!hooks\/)[^/]+\//.test(file) ||
    ['state.json', 'operator.key'].every((name) => paths.has(folderOf(file) + name));

  return files.flatMap(({ path, keys }): KeyFile[] => {
    const known = keys.flatMap((digest) => own.get(digest) ?? []);
    if (known.length > 0) return known.map((key) => ({ ...key, path }));
    // A backup key is often kept outside its folder, and still opens old backups after it was replaced.
    if (keys.length > 0 && /backup\.key[^/]*$/.test(path)) return [{ path, kind: 'backup', cluster: null }];
    const kind = kindOfName(path);
    return kind !== null && isInClusterFolder(path) ? [{ path, kind, cluster: null }] : [];
  });
}

/** Lists the first paths. They are quoted, because an image chooses them. */
export function listPaths(files: readonly { readonly path: string }[]): string {
  const paths = [...new Set(files.map(({ path }) => JSON.stringify(path)))];
  const more = paths.length > SHOWN_MAX ? ` and ${paths.length - SHOWN_MAX} more` : '';
  return paths.slice(0, SHOWN_MAX).join(', ') + more;
}

/** The kinds of leaked keys that may still work. A key counts as replaced only if `cluster` has a different one here. */
export function kindsToReplace(found: readonly KeyFile[], own: OwnKeys, cluster: string): KeyKind[] {
  const kinds = new Set(found.map(({ kind }) => kind));
  const isReplaced = (kind: KeyKind): boolean =>
    kinds.has(kind) &&
    [...own.values()].some((key) => key.kind === kind && key.cluster === cluster) &&
    !found.some((key) => key.kind === kind && key.cluster !== null);

  // An operator's earlier certificate works until the CA changes. Nothing shows whether credentials were replaced.
  return [...kinds].filter((kind) => !isReplaced(kind === 'operator' || kind === 'settings' ? 'ca' : kind));
}
