/** Keeps track of the secrets that are stored outside `.belt`, such as a site's key or a deploy token. */
import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { isUnwritable, replaceFileSync } from '../../files/atomic-file.ts';
import { readUserText } from '../../files/user-text.ts';
import { isKeyKind, type KeyKind, keyKinds } from '../../input/secret-kinds.ts';
import { readYaml, toData } from '../../input/yaml.ts';
import { clusterFileIn } from '../../state/find-home.ts';
import type { Home } from '../../state/home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { keyDigests } from './key-digests.ts';

const FILE = 'secret-digests.json';
const LIMITS = { entries: 2_000, fileBytes: 1 << 20 } as const;

/** `file` is relative to the project. The secrets are random and long, so a digest reveals nothing. */
const Remembered = v.object({ kind: v.string(), digest: v.string(), file: v.optional(v.string()) });
type Remembered = v.InferOutput<typeof Remembered>;
const Stored = v.object({ version: v.literal(1), secrets: v.array(Remembered) });

const rootOf = (home: Home): string => path.dirname(home.folder);

/** Null if the file is missing or invalid. The command that depends on the file reports that. */
function tryReading(file: string, parse: (text: string) => unknown): unknown {
  try {
    return statSync(file).size > LIMITS.fileBytes ? null : parse(readUserText(file));
  } catch {
    return null;
  }
}

/** The secrets that a cluster's folder has seen, oldest first. */
export function rememberedIn(folder: string): (Remembered & { readonly kind: KeyKind })[] {
  const stored = tryReading(path.join(folder, FILE), JSON.parse);
  return v.is(Stored, stored)
    ? stored.secrets.flatMap((one) => (isKeyKind(one.kind) ? { ...one, kind: one.kind } : []))
    : [];
}

/** Lets the check of images recognize the secrets in `content`. `file` is where the project stores them. */
export function rememberSecret(ws: WorkspaceView, kind: KeyKind, content: string, file?: string): void {
  if (ws.choice.dryRun === true || ws.choice.grant !== undefined) return;

  const { folder } = ws.cluster().files;
  const digests = keyDigests(Buffer.from(content));
  const relative = file === undefined ? undefined : path.relative(rootOf(ws.home), file);
  const secrets = [
    ...rememberedIn(folder).filter(({ digest }) => !digests.includes(digest)),
    ...digests.map((digest) => ({ kind, digest, file: relative })),
  ].slice(-LIMITS.entries);

  try {
    replaceFileSync(path.join(folder, FILE), `${JSON.stringify({ version: 1, secrets })}\n`);
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
}

const valueAt = (data: unknown, keys: readonly string[]): unknown =>
  keys.reduce((inner, key) => (inner as Record<string, unknown> | null | undefined)?.[key], data);

export interface SecretFile {
  readonly kind: KeyKind;
  /** The absolute path. */
  readonly file: string;
}

/**
 * The existing files that a setting names: in the cluster file, which may not be applied yet, or in the facts of one of
 * the `clusters`. Also the files that were remembered with a secret.
 */
export function secretFiles(home: Home, clusters: readonly string[]): SecretFile[] {
  const root = rootOf(home);
  const clusterFile = clusterFileIn(root);
  const declared = clusterFile === null ? null : tryReading(clusterFile, (text) => toData(readYaml(text).root));
  const cached = clusters.map((folder) => tryReading(path.join(folder, 'facts.json'), JSON.parse));

  const named = keyKinds().flatMap(([kind, { setting }]) => {
    if (setting === undefined) return [];

    const [section, key] = setting;
    const values = [
      valueAt(declared, setting),
      ...cached.map((data) => valueAt(data, ['facts', section, 'value', key])),
    ];
    return values.map((file) => ({ kind, file }));
  });

  return [...named, ...clusters.flatMap(rememberedIn)]
    .flatMap(({ kind, file }) =>
      typeof file === 'string' && file !== '' ? { kind, file: path.resolve(root, file) } : [],
    )
    .filter(({ file }) => existsSync(file));
}
