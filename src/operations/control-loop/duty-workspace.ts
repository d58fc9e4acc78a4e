/** The duties' copy of the controller's project. Healing locks the original, and has changes that are not shared yet. */
import { cpSync, readFileSync } from 'node:fs';

import { replaceFileSync } from '../../files/atomic-file.ts';
import { SharedLock } from '../../state/shared-lock.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import { dutiesFolder } from '../controller/manager-workspace.ts';

/** Copies the project, which must not be locked. Returns a function that opens a new workspace in the copy. */
export function copyProject({ ports, listener, command, consents }: Workspace): () => Workspace {
  const cwd = dutiesFolder(ports.cwd);
  cpSync(ports.cwd, cwd, { recursive: true });
  const choice = { sharedLock: new SharedLock() };
  return () => new Workspace({ ...ports, cwd }, listener, choice, command, consents);
}

/** Gives the copy the original's renewed certificate, and the cluster's current configuration and machines. */
export async function refreshCopy(copy: Workspace, original: Workspace): Promise<null> {
  const [to, from] = [copy.cluster().files, original.cluster().files];
  const update = (file: string, text: string): void => {
    if (readFileSync(file, 'utf8') !== text) replaceFileSync(file, text);
  };
  for (const file of ['operatorKey', 'operatorCertificate'] as const)
    update(to[file], readFileSync(from[file], 'utf8'));
  const installation = await withSwarm(original, copy.cluster(), readInstallation);
  if (installation !== null) update(to.config, installation.config);
  await refreshInventory(copy);
  return null;
}
