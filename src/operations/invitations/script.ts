/** The command that an invited machine runs. */
import { gzipSync } from 'node:zlib';

import { renderFile, renderShell } from '../../files/template.ts';
import { INVITATION_PORT } from '../../net/ports.ts';
import type { Invitation } from '../../planning/invitations/invitation.ts';

/** One line for any POSIX shell. gzip's checksum keeps a damaged copy from running. */
export function invitationCommand(
  { pin, hash, expiresAt }: Invitation,
  token: string,
  addresses: readonly string[],
): string {
  const authorize = renderFile('adoption/authorize.sh', { line: '$cluster_key', action: '$1' });
  const main = renderShell('adoption/invitation.sh', {
    managers: addresses.map((address) => `${address}:${INVITATION_PORT}`).join(' '),
    pin,
    check: hash.slice(0, 8),
    expires: Math.ceil(expiresAt / 1000),
  });
  const packed = gzipSync(`authorize() (\n${authorize})\n${main}`).toString('base64');
  return `script=$(echo ${packed} | base64 -d | gunzip) && BELT_INVITATION=${token} sh -c "$script"`;
}

export const cloudInitOf = (command: string): string => `#cloud-config\nruncmd:\n  - ${JSON.stringify(command)}`;
