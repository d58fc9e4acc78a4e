import type { Revoked } from '../../schemas/revoked.ts';
import { revokedText, signAsCa } from '../../swarm-agent/protocol/ca-signature.ts';
import type { SwarmAccess } from '../client/access.ts';

/** Revokes certificates on a machine that is about to restore a backup. The restored state then includes them. */
export async function sendRevocations(
  { swarm, authority, cluster }: SwarmAccess,
  machine: string,
  revoked: readonly Revoked[],
): Promise<void> {
  if (revoked.length === 0) return;

  const text = revokedText(cluster.id, revoked);
  await swarm.node(machine, 'node.revoked', { text, word: signAsCa(authority.key, 'revoked', text) });
}
