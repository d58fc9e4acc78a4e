/** The one way to change the keys of an existing cluster. With a store, a new key is there before anything uses it. */
import { existsSync, rmSync } from 'node:fs';
import * as v from 'valibot';

import { BeltError, cmd } from '../errors.ts';
import { replaceFileSync } from '../files/atomic-file.ts';
import { Members } from '../planning/members/members.ts';
import { clusterFiles } from '../state/cluster.ts';
import { readFactsCache } from './facts/cache.ts';
import type { KeyChanges } from './key-store-port.ts';
import type { WorkspaceView } from './workspace.ts';
import type { Facts } from '../planning/facts/fact.ts';

/** The fact that tells every folder about the store, also one whose cluster file is too old to name it. */
export const STORE_FACT = 'key-store';
const SharedStore = v.object({ to: v.string(), members: Members });

export const hasStore = (ws: WorkspaceView): boolean => existsSync(clusterFiles(ws.home, ws.clusterName).storeCache);

export function storeIn(facts: Facts): v.InferOutput<typeof SharedStore> | null {
  const value = facts[STORE_FACT]?.value;
  return v.is(SharedStore, value) ? value : null;
}

export const sharedStore = (ws: WorkspaceView): ReturnType<typeof storeIn> => storeIn(readFactsCache(ws).facts);

/** Uploads the changes if the cluster has a store. Throws `refused` if the other members would not get them. */
export async function storeKeys(ws: WorkspaceView, changes: KeyChanges): Promise<void> {
  if (hasStore(ws)) return (await ws.ports.keyStore?.())?.saveKeys(ws, changes);

  const shared = sharedStore(ws);
  if (shared === null) return;
  throw new BeltError(
    'refused',
    `The keys of cluster ${ws.clusterName} are stored in ${shared.to}, which this folder has not opened. No key was changed.`,
    { hint: { commands: [cmd`belt plan`], text: 'Run the command as a member, with the current cluster file.' } },
  );
}

/** Changes the files in the given order, after the store. */
export async function writeKeys(ws: WorkspaceView, changes: KeyChanges): Promise<void> {
  await storeKeys(ws, changes);
  await ws.choice.saveKeys?.(changes);

  for (const [file, text] of Object.entries(changes)) {
    if (text === null) rmSync(file, { force: true });
    else replaceFileSync(file, text);
  }
}
