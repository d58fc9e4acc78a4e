/** The user's personal age key, which opens exports and stores. */
import { mkdirSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { readUserText } from '../../files/user-text.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import { userFolder } from '../../files/user-folders.ts';
import {
  type Identities,
  newIdentityText,
  ownIdentities,
  readIdentities,
  recipientsOf,
} from '../../swarm/recovery/backup-keys.ts';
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
function configuredIdentities(ws: WorkspaceView): Promise<Identities> {
  const given = ws.ports.env['BELT_IDENTITY'];
  return given ? Promise.resolve(readIdentities(given, '$BELT_IDENTITY')) : ownIdentities(requireOwnKeyFile(ws));
}

/** The path of the user's key. Throws `refused` if a variable takes its place. */
export function requireOwnKeyFile({ ports: { env } }: WorkspaceView): string {
  if (env['BELT_IDENTITY'])
    throw new BeltError('refused', 'belt cannot replace your key, because it comes from BELT_IDENTITY', {
      hint: 'Create a key with age-keygen, put it on the first line of that variable, and rerun the command.',
    });

  const folder = userFolder('config', env);
  if (folder === null)
    throw new BeltError('failed', 'Cannot store your key because HOME is not set', {
      hint: cmd`export ${{ shell: 'HOME=~' }}`,
    });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  return path.join(folder, 'identity');
}

/** Gives the user a new key, and returns its public half. The earlier keys stay, because other clusters may list them. */
export async function addOwnKey(ws: WorkspaceView): Promise<string> {
  const file = requireOwnKeyFile(ws);
  replaceFileSync(file, `${await newIdentityText()}${readUserText(file)}`);
  ws.tell('member_left', `Added a new key to ${file}. Replace your saved copies of that file.`);
  return ownRecipient(ws);
}

/** The public half of the user's key. */
export async function ownRecipient(ws: WorkspaceView): Promise<string> {
  const [recipient = ''] = await recipientsOf(await personalIdentities(ws));
  return recipient;
}
