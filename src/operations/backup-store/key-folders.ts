/**
 * A destination's folder has one key, because its passwords and signatures are derived from that. After a change of the
 * key, new backups go to `DESTINATION/key-ID`. `backup.key` keeps the earlier keys, which open the earlier folders.
 */
import { gather } from '../../concurrency/fan-out.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import { REQUEST_CONCURRENCY } from '../../swarm/backups/catalog.ts';
import { writerKeysOf } from '../../swarm/backups/keys.ts';
import { clusterFolderName, readOwner } from '../../swarm/backups/ownership.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { identitiesFor } from './backup-files.ts';
import { baseOf, type DestinationChoice, keyLocation, type OpenDestination, openDestination } from './destination.ts';
import { filesAt, isStoreUrl, storeAccess } from './store-access.ts';

/** Another location in the same store, without new questions about its endpoint or credentials. */
export const beside = ({ access }: OpenDestination, location: string, identity?: string): DestinationChoice => ({
  ...access,
  location,
  identity,
});

/** The folders of later keys, newest first. */
async function laterLocations(ws: WorkspaceView, { to, access }: OpenDestination, cluster: string): Promise<string[]> {
  const root = await filesAt(ws, baseOf(to), access ?? {});
  const names = (await root.list('')).flatMap(({ name }) => /^(key-[0-9a-f]{16})\/$/.exec(name)?.[1] ?? []);

  const dated = await gather(names, REQUEST_CONCURRENCY, async (name) => {
    const owners = await root.list(`${name}/${cluster}/owners`);
    return owners.length === 0 ? [] : [{ name, since: Math.min(...owners.map(({ storedAt }) => storedAt)) }];
  });
  return dated.toSorted((a, b) => b.since - a.since).map(({ name }) => `${baseOf(to)}/${name}`);
}

/** The folders of this destination that the key file opens, newest key first. They include `opened`. */
export async function foldersOfKeys(
  ws: WorkspaceView,
  opened: OpenDestination,
  { identity, location }: DestinationChoice,
): Promise<OpenDestination[]> {
  const { keys } = identitiesFor(ws, identity);
  // A recipient's own key opens each folder through a copy of that folder's key.
  const isRecipient = !keys.includes(opened.identities.keys[0] ?? '');
  if ((keys.length === 1 && !isRecipient) || /\/cluster-[0-9a-f]{32}\/?$/.test(location ?? '')) return [opened];

  const own = isRecipient
    ? await laterLocations(ws, opened, opened.store.location.split('/').at(-1) ?? '').catch(
        // A bucket's policy may only allow the cluster's folder.
        (error: unknown) => failureIn(error) && [],
      )
    : await gather(keys, 1, async (key) => [keyLocation(opened.to, await writerKeysOf(key))]);
  const open = async (to: string): Promise<OpenDestination[]> => {
    if (to === opened.to) return [opened];
    try {
      const folder = await openDestination(ws, beside(opened, to, identity));
      // Without this folder's key, the location leads to a later one.
      return folder.to === to ? [folder] : [];
    } catch (error) {
      if (isNotFound(error) || isBeltError(error, 'config')) return [];
      throw error;
    }
  };

  const found = await gather([...own, baseOf(opened.to)], REQUEST_CONCURRENCY, open);
  return found.includes(opened) ? found : [...found, opened];
}

export interface KeyFolder {
  readonly to: string;
  readonly keyId: string;
  readonly hasBackups: boolean;
  /** Who has a copy of the folder's key. */
  readonly recipients: readonly { readonly id: string; readonly storedAt: number }[];
}

/** Lists the cluster's folders of all keys in a destination. It requires no key. */
export async function listKeyFolders(
  ws: WorkspaceView,
  { location = '', shared }: DestinationChoice,
): Promise<KeyFolder[]> {
  const base = baseOf(location);
  const access = isStoreUrl(base) ? await storeAccess(ws, location, { shared }) : {};
  const root = await filesAt(ws, base, access);
  const cluster = clusterFolderName(ws.cluster().tag.clusterId);
  // A bucket's policy may only allow the cluster's folder.
  const listed = await root.list('').catch((error: unknown) => failureIn(error) && []);
  const names = listed.flatMap(({ name }) => /^(key-[0-9a-f]{16})\/$/.exec(name)?.[1] ?? []);

  return gather(
    [...new Set([location, base, ...names.map((name) => `${base}/${name}`)])],
    REQUEST_CONCURRENCY,
    async (to) => {
      const store = root.within(to === base ? cluster : `${to.slice(base.length + 1)}/${cluster}`);
      const [owner, keys, catalog] = await Promise.all([readOwner(store), store.list('keys'), store.list('catalog')]);
      const recipients = keys.map(({ name, storedAt }) => ({ id: name.replace(/\.age$/, ''), storedAt }));
      return owner === undefined ? [] : [{ to, keyId: owner.keyId, hasBackups: catalog.length > 0, recipients }];
    },
  );
}
