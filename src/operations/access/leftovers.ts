/** What a former operator still has after belt has replaced its own keys. */
import { failureIn, isBeltError } from '../../errors.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { hasStore } from '../../workspace/write-keys.ts';
import { hasBackups } from '../backup-store/save-access.ts';
import { readDockerSwarm } from './docker-keys.ts';

const UNLOCK_KEY = "Docker's unlock key: belt docker swarm unlock-key --rotate";

/** The credentials that only the operator can replace, one phrase each. */
export async function outsideCredentials(ws: Workspace): Promise<string[]> {
  const docker = await withSwarm(ws, ws.cluster(), readDockerSwarm).catch(failureIn);
  const lines = [
    'The credentials of the cloud, the buckets, DNS, registries and webhooks',
    'Personal SSH keys, which belt access lists',
    "Your applications' secrets",
  ];
  if (isBeltError(docker)) lines.push(`If autolock is enabled, ${UNLOCK_KEY}`);
  else if (docker?.Spec.EncryptionConfig.AutoLockManagers) lines.push(UNLOCK_KEY);
  return lines;
}

export async function describeLeftovers(ws: Workspace): Promise<string> {
  const lines = ['Only you can replace:', ...(await outsideCredentials(ws)).map((line) => `  ${line}`)];
  if (ws.cluster().state.hasController === true)
    lines.push(
      'Then give the controller the new credentials. Rerun those that you use of belt controller install, backup schedule, dns enable, notify enable and log-store enable.',
    );

  lines.push(`Earlier ${hasBackups(ws) ? 'backups and ' : ''}stored logs stay readable with their own keys.`);
  lines.push(`Pipelines need new deploy tokens${hasStore(ws) ? '' : ', and colleagues a new export or certificate'}.`);
  return lines.join('\n');
}
