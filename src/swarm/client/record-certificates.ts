/** Records locally signed certificates in the cluster, if the cluster is reachable. */
import { isBeltError } from '../../errors.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { Swarm } from './swarm.ts';

export interface RecordContext {
  readonly swarm: Swarm;
  readonly signal: AbortSignal;
  /** The maximum number of concurrent calls. */
  readonly limit: number;
}

/**
 * Records certificates so that they can be listed and revoked, and a removed machine can rejoin. Without quorum they
 * are still valid, and a node's next renewal or join records them.
 */
export async function recordCertificates(
  { swarm, signal, limit }: RecordContext,
  certificates: readonly string[],
): Promise<void> {
  try {
    if (!(await swarm.formed())) return;
  } catch (error) {
    if (isBeltError(error)) return;
    throw error;
  }
  await runAll(certificates, (certificate) => swarm.cluster('certs.record', { certificate }), {
    limit,
    signal,
    nameOf: () => 'certificate',
  });
}
