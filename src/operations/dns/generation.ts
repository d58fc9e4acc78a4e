/** A restored cluster has the ID of its original, so the markers of its names also have the time of the restore. */
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { dnsRecord } from '../../swarm/domains/records.ts';
import { publishFacts, noteFacts } from '../../workspace/facts/publish.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';

const FACT = 'dns-generation';

/** `after` is the newest generation in the zone, which another clock has set. */
export async function startGeneration(
  ws: WorkspaceView,
  swarm: Swarm,
  { isHeld, after = 0 }: { isHeld: boolean; after?: number },
): Promise<void> {
  const stored = await dnsRecord.merge(
    swarm,
    (dns, now) => ({ ...dns, takeovers: [], isHeld, generation: Math.max(now, after + 1, (dns.generation ?? 0) + 1) }),
    ws.signal,
  );
  noteFacts(ws, { [FACT]: stored.generation });
  await publishFacts(ws, swarm);
}

/** The generation as this folder last learned it, for when the managers are down. */
export const knownGeneration = (ws: WorkspaceView): number => Number(readFactsCache(ws).facts[FACT]?.value) || 0;
