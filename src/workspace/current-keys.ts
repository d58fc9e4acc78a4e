/** Keeps a folder with a retired SSH key from giving that key to a machine, the controller or a backup. */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../errors.ts';
import { factsOfChange, inUseIn, PERSONAL_KEYS, personalKeyId, retiredIn } from '../planning/facts/withdrawals.ts';
import { clusterFiles, clusterPublicKey } from '../state/cluster.ts';
import { readFactsCache } from './facts/cache.ts';
import { isOperator } from './facts/learn.ts';
import { noteFacts } from './facts/publish.ts';
import type { WorkspaceView } from './workspace.ts';
import { hasStore } from './write-keys.ts';

/** The ID of the withdrawal of the cluster's SSH keys. */
export const SSH_KEYS = 'ssh-keys';

/** `blob` is a public key in base64. */
export const sshKeyId = (blob: string): string => hash('sha256', blob).slice(0, 16);

const ownKeyId = (ws: WorkspaceView): string =>
  sshKeyId(clusterPublicKey(clusterFiles(ws.home, ws.clusterName)).split(' ')[1] ?? '');

/**
 * A retired key stays in use until a rotation replaces it, and only then is its folder outdated. Every command learns
 * the facts with the machines, so this check costs no request.
 */
export function hasRetiredSshKey(ws: WorkspaceView): boolean {
  if (!existsSync(clusterFiles(ws.home, ws.clusterName).sshPublicKey)) return false;

  const { facts } = readFactsCache(ws);
  const id = ownKeyId(ws);
  return retiredIn(facts, SSH_KEYS).includes(id) && inUseIn(facts)[SSH_KEYS]?.includes(id) !== true;
}

/** A restore gives the new machines this folder's key, even a retired one. It replaces that once the services run. */
export function noteKeyInUse(ws: WorkspaceView): void {
  if (!hasRetiredSshKey(ws)) return;
  const change = { inUse: { [SSH_KEYS]: [ownKeyId(ws)] } };
  noteFacts(ws, factsOfChange(readFactsCache(ws).facts, change, ws.ports.now()));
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

/** Remembers the personal keys that machines get before `ssh_keys` is a fact, so that belt can remove them later. */
export function notePersonalKeys(ws: WorkspaceView, lines: readonly string[]): void {
  if (lines.length === 0 || !isOperator(ws) || ws.choice.dryRun === true) return;

  const { facts } = readFactsCache(ws);
  if ('ssh_keys' in facts) return;

  const ids = [...new Set([...(inUseIn(facts)[PERSONAL_KEYS] ?? []), ...lines.map(personalKeyId)])];
  noteFacts(ws, factsOfChange(facts, { inUse: { [PERSONAL_KEYS]: ids } }, ws.ports.now()));
}
