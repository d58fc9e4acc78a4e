/** Reads `store` and `members` from a cluster file. A mistake elsewhere in the file must not lock anyone out. */
import path from 'node:path';
import * as v from 'valibot';

import { classOfKey } from '../../config/classes.ts';
import { CLUSTER_KEYS, declaredConfig, readClusterFile } from '../../config/cluster-file.ts';
import { configData, readConfigFile } from '../../config/config-file.ts';
import { dottedKey } from '../../config/settings.ts';
import { TOP_LEVEL } from '../../config/top-level-keys.ts';
import { editYaml } from '../../input/yaml-edit.ts';
import type { Facts } from '../../planning/facts/fact.ts';
import { MemberEntries, type Members, membersOf, StoreEntry } from '../../planning/members/members.ts';
import { validateRecipients } from '../../swarm/recovery/backup-keys.ts';
import type { FileInFolder } from '../../workspace/key-store-port.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { isStoreUrl } from '../backup-store/store-access.ts';

export interface DeclaredStore extends FileInFolder {
  /** An `s3://` URL or an absolute path. */
  readonly to: string;
  readonly members: Members;
}

export const resolveStore = (entry: string, folder: string): string =>
  isStoreUrl(entry) ? entry.replace(/\/+$/, '') : path.resolve(folder, entry);

const Keys = v.object({ store: StoreEntry, members: MemberEntries });

/** Null if the file names no store. Throws `config` if one of the two keys is invalid. */
export async function readDeclaredStore(ws: WorkspaceView, found: FileInFolder): Promise<DeclaredStore | null> {
  const data = configData({ ...found.file, columns: true });
  if ((data['store'] ?? 'off') === 'off') return null;

  const parsed = v.safeParse(Keys, data);
  const { store, members } = parsed.success ? parsed.output : readClusterFile(found.file, await ws.blocks()).sections;
  // `plan` and `apply` report a store without members.
  if (store === undefined || members === undefined) return null;

  const declared = { ...found, to: resolveStore(store, found.folder), members: membersOf(members) };
  await validateRecipients(Object.values(declared.members).map(({ key }) => key));
  return declared;
}

/**
 * The `config.yml` of a new folder. The cluster's facts come from the store, so that an edit of the file only takes
 * effect when it is applied. The file supplies the preferences, such as `ssh_proxy`, and everything before a swarm exists.
 */
export async function initialConfig(ws: WorkspaceView, { file }: FileInFolder, facts: Facts): Promise<string> {
  const { values } = readConfigFile({ ...file, foreign: Object.keys(CLUSTER_KEYS) }, TOP_LEVEL, await ws.blocks());
  const driver = facts['driver']?.value;
  const local = values.filter((entry) => driver === undefined || classOfKey(dottedKey(entry)) !== 'fact');

  const { content } = declaredConfig('', local);
  return driver === undefined ? content : editYaml(content, ['driver'], driver);
}
