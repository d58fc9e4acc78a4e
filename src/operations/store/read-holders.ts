/** Reads who can open a cluster's store, from the store itself. */
import { BeltError, cmd } from '../../errors.ts';
import { certificateName, type Member } from '../../planning/members/members.ts';
import type { IssuedCertificate } from '../../schemas/key-store.ts';
import { readStoreFile } from '../../state/store-file.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { sharedStore } from '../../workspace/write-keys.ts';
import { readNewestOf } from './save-store.ts';
import { STORE_WAIT_MS, withStore } from './store-client.ts';

export interface StoreHolder extends Member {
  readonly name: string;
  readonly certificates: readonly IssuedCertificate[];
}

export interface StoreHolders {
  /** An `s3://` URL or an absolute path. */
  readonly to: string;
  readonly members: readonly StoreHolder[];
  /** The certificates of former members that are not revoked yet. */
  readonly former: readonly IssuedCertificate[];
  /** The names of readers' certificates that may exist although the store does not list them. */
  readonly unlisted: readonly string[];
}

/** Null if the cluster has no store. Works for a reader. Throws if the newest revision cannot be read or trusted. */
export async function readStoreHolders(ws: WorkspaceView): Promise<StoreHolders | null> {
  const cached = readStoreFile(ws.cluster().files);
  if (cached === null) {
    const shared = sharedStore(ws);
    if (shared === null) return null;
    throw new BeltError('refused', `This folder has not opened the store ${shared.to}`, {
      hint: { commands: [cmd`belt plan`], text: 'Run the command as a member, with the current cluster file.' },
    });
  }

  const head = await withStore(ws, cached.to, STORE_WAIT_MS.required, (store) => readNewestOf(store, cached));
  const members = Object.entries(head.members).map(([name, member]) => ({
    name,
    ...member,
    certificates: head.issued.filter((one) => one.name === certificateName(name, member)),
  }));
  const held = members.flatMap(({ certificates }) => certificates);
  return {
    to: cached.to,
    members,
    former: head.issued.filter((one) => !held.includes(one)),
    unlisted: head.unlisted.map(({ name }) => name),
  };
}
