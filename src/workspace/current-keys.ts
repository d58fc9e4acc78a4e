/** Keeps a folder with a retired SSH key from giving that key to a machine, the controller or a backup. */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../errors.ts';
import { clusterFiles, clusterPublicKey } from '../state/cluster.ts';
import { readFactsCache } from './facts/cache.ts';
import { noteFacts } from './facts/publish.ts';
import type { WorkspaceView } from './workspace.ts';
import { hasStore } from './write-keys.ts';

/** Every command learns the facts with the machines, so this check costs no request. */
export const RETIRED_FACT = 'retired-ssh-keys';
const RETIRED_MAX = 200;

const idOf = (blob: string): string => hash('sha256', blob).slice(0, 16);

function retiredIds(ws: WorkspaceView): string[] {
  const value = readFactsCache(ws).facts[RETIRED_FACT]?.value;
  return Array.isArray(value) ? value : [];
}

/** `blobs` are public keys in base64. The next publication of the facts tells the other folders. */
export function noteRetiredKeys(ws: WorkspaceView, blobs: readonly string[]): void {
  noteFacts(ws, { [RETIRED_FACT]: [...new Set([...retiredIds(ws), ...blobs.map(idOf)])].slice(-RETIRED_MAX) });
}

export function hasRetiredSshKey(ws: WorkspaceView): boolean {
  const files = clusterFiles(ws.home, ws.clusterName);
  if (!existsSync(files.sshPublicKey)) return false;
  return retiredIds(ws).includes(idOf(clusterPublicKey(files).split(' ')[1] ?? ''));
}

export function retiredKeyError(ws: WorkspaceView): BeltError {
  const message = "This folder's SSH key is not the cluster's current one";
  if (hasStore(ws))
    return new BeltError('refused', `${message}, so the store is unreachable or was rolled back`, {
      hint: 'Rerun the command when the store is back. If it has lost revisions, run belt apply in a current folder.',
    });
  return new BeltError('refused', message, {
    hint: { commands: [cmd`belt cluster import`], text: 'Import a new export from the operator who rotated it.' },
  });
}

/** Throws `refused`. The controller gets the next key from the rotation itself. */
export function requireCurrentSshKey(ws: WorkspaceView): void {
  if (!ws.ports.env['BELT_CONTROLLER'] && hasRetiredSshKey(ws)) throw retiredKeyError(ws);
}
