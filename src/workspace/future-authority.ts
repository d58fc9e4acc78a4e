/** A cluster that was created while this computer's clock was ahead has a CA that no machine accepts yet. */
import { existsSync, readFileSync, rmSync } from 'node:fs';

import { issuedAt } from '../certs/identity.ts';
import { BACKDATE_MS } from '../certs/profiles.ts';
import type { ClusterFiles } from '../state/cluster.ts';
import type { ClusterState } from '../state/state.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';

/** Deletes such a CA if it has never signed for a machine, so that the caller creates one with the corrected time. */
export function discardFutureAuthority(files: ClusterFiles, state: Readonly<ClusterState>, nowMs: number): void {
  // A folder from an export may lack the key, and one from a backup or a store has the key that is there.
  if (![files.caCertificate, files.caKey].every(existsSync) || [files.backupKey, files.storeCache].some(existsSync))
    return;

  const validFrom = issuedAt(readFileSync(files.caCertificate, 'utf8'));
  const isFirst = Math.abs(validFrom + BACKDATE_MS - Date.parse(state.cluster.createdAt)) < 60_000;
  if (validFrom <= nowMs || !isFirst) return;

  const { bootstrapped, managers } = agentCacheIn(files.folder);
  if (bootstrapped.length + managers.length > 0) return;
  for (const file of [files.operatorCertificate, files.operatorKey, files.caCertificate, files.caKey])
    rmSync(file, { force: true });
}
