/** The user's personal age key, which opens exports and stores. */
import { mkdirSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import { userFolder } from '../../files/user-folders.ts';
import { type Identities, ownIdentities, readIdentities, recipientsOf } from '../../swarm/recovery/backup-keys.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** The keys of `--identity`, by command. */
const added = new WeakMap<object, Identities>();

/** Lets the rest of the command use these keys too. */
export function addIdentities(ws: WorkspaceView, identities: Identities): void {
  added.set(ws.grants, identities);
}

/** Throws `config` and `failed`. */
export async function personalIdentities(ws: WorkspaceView): Promise<Identities> {
  const own = await configuredIdentities(ws);
  return { ...own, keys: [...own.keys, ...(added.get(ws.grants)?.keys ?? [])] };
}

/** From `BELT_IDENTITY`, or else from the user's file, which is created if necessary. */
function configuredIdentities({ ports: { env } }: WorkspaceView): Promise<Identities> {
  const given = env['BELT_IDENTITY'];
  if (given) return Promise.resolve(readIdentities(given, '$BELT_IDENTITY'));

  const folder = userFolder('config', env);
  if (folder === null)
    throw new BeltError('failed', 'Cannot store your key because HOME is not set', {
      hint: cmd`export ${{ shell: 'HOME=~' }}`,
    });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  return ownIdentities(path.join(folder, 'identity'));
}

/** The public half of the user's key. */
export async function ownRecipient(ws: WorkspaceView): Promise<string> {
  const [recipient = ''] = await recipientsOf(await personalIdentities(ws));
  return recipient;
}
