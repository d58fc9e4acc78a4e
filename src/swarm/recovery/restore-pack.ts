/** Packs a backup so that it fits in the single call that restores it. */
import { PACKED_MAX, packBackup } from '../../swarm-agent/protocol/backup.ts';
import type { Backup } from '../../schemas/backup-state.ts';

/**
 * Packs the whole backup if it fits. Otherwise drops the journal and the certificates that are only listed, which grow
 * with every renewal and removed node.
 */
export async function packForRestore(backup: Backup): Promise<string> {
  const whole = await packBackup(backup);
  return whole.length <= PACKED_MAX
    ? whole
    : packBackup({ ...backup, certificates: requiredCertificates(backup), journal: undefined });
}

/**
 * Returns the certificates that a restore requires. A node's record holds its current certificate, one certificate of a
 * removed node is enough to revoke all of them, and nothing reads fingerprints.
 */
function requiredCertificates({ nodes, certificates }: Backup): Backup['certificates'] {
  const [known, gone] = [new Set(nodes.map(({ id }) => id)), new Set<string>()];
  const needed = certificates.filter(({ name, role, revokedAt }) => {
    if (name === null || (role !== 'manager' && role !== 'worker')) return true;
    if (known.has(name)) return revokedAt !== null;
    return !gone.has(name) && gone.add(name);
  });
  return needed.map((certificate) => ({ ...certificate, fingerprint: null }));
}
