/** `store.json`: the store whose cache a folder is, and the revision that the folder has. */
import { existsSync, readFileSync } from 'node:fs';
import * as v from 'valibot';

import { BeltError, cmd } from '../errors.ts';
import { replaceFileSync } from '../files/atomic-file.ts';
import { refuseNewerJson } from '../files/format-version.ts';
import { STORE_HEADER, unlistedAmong } from '../schemas/key-store.ts';
import type { ClusterFiles } from './cluster.ts';

const StoreFile = v.object({
  version: v.picklist([1, 2]),
  /** An `s3://` URL or an absolute path. */
  to: v.string(),
  ...STORE_HEADER,
  /** The SHA-256 of that revision, the newest that the folder has seen. belt 0.9 kept none. */
  hash: v.optional(v.nullable(v.string()), null),
  /** False if the folder has appended that revision to others that it has not applied. */
  isMerged: v.optional(v.boolean(), true),
  /** The digests of the folder's content when it last agreed with the store. Null if that is unknown. */
  synced: v.object({
    keys: v.string(),
    location: v.string(),
    managers: v.nullable(v.string()),
    restore: v.optional(v.nullable(v.string()), null),
  }),
});
export type StoreFile = v.InferOutput<typeof StoreFile>;

function migrated(file: StoreFile): StoreFile {
  return { ...file, unlisted: unlistedAmong(file.members), synced: { ...file.synced, managers: null } };
}

/** Null for a folder without a store. Throws `state_damaged` and `state_newer`. */
export function readStoreFile({ storeCache: file }: ClusterFiles): StoreFile | null {
  if (!existsSync(file)) return null;

  const text = readFileSync(file, 'utf8');
  refuseNewerJson(text, 2, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), StoreFile), text);
  if (parsed.success) return parsed.output.version === 1 ? migrated(parsed.output) : parsed.output;
  throw new BeltError('state_damaged', `${file} is corrupt`, {
    hint: { commands: [cmd`rm ${file}`], text: 'The next command reads the store again.' },
  });
}

export function writeStoreFile({ storeCache: file }: ClusterFiles, content: Omit<StoreFile, 'version'>): void {
  replaceFileSync(file, `${JSON.stringify(v.parse(StoreFile, { ...content, version: 2 }))}\n`);
}
