/** Reads the cluster's SSH key. A separate module, so that commands that only call managers load no SSH code. */
import { existsSync, readFileSync } from 'node:fs';

import { BeltError } from '../../errors.ts';
import { type ClusterFiles, noSshKey } from '../../state/cluster.ts';
import { loadPrivateKey, type SshPrivateKey } from '../../ssh/client.ts';

/** Reads the private key that machines accept. Throws `state_damaged`. */
export function readSshKey({ sshKey }: Pick<ClusterFiles, 'sshKey'>): SshPrivateKey {
  if (!existsSync(sshKey)) throw noSshKey(sshKey);
  try {
    return loadPrivateKey(readFileSync(sshKey, 'utf8'), sshKey);
  } catch (error) {
    throw new BeltError('state_damaged', (error as Error).message, {
      cause: error,
      hint: 'Restore the key from a copy, because the machines accept no other. Commands that only use the agents still work.',
    });
  }
}

/** The keys that a rotation has not removed from every machine yet, the oldest first. */
export function previousSshKeys({ sshKey }: Pick<ClusterFiles, 'sshKey'>): SshPrivateKey[] {
  const file = `${sshKey}.old`;
  if (!existsSync(file)) return [];
  return readFileSync(file, 'utf8')
    .split(/^(?=-----BEGIN )/m)
    .map((text) => loadPrivateKey(text, file));
}
