/** Looks up machines in the local cache and the cluster's lists, before certificates are signed for them. */
import type { RecordedIdentity } from '../../bootstrap/recorded-identity.ts';
import { failureIn } from '../../errors.ts';
import type { CallResult } from '../../swarm-agent/protocol/calls.ts';
import type { Swarm } from './swarm.ts';

interface Lists {
  readonly nodes: CallResult<'cluster.nodes'>['nodes'];
  readonly certificates: CallResult<'certs.list'>['certificates'];
}

/**
 * Returns each machine's recorded identity, from the cache if there is no quorum.
 * `searchManagers`: search for unknown managers.
 */
export async function readRecordedIdentities(
  swarm: Swarm,
  searchManagers: boolean,
): Promise<(machine: string) => RecordedIdentity> {
  const { cache } = swarm;
  const lists = searchManagers || cache.managers.length > 0 ? await listsOf(swarm) : null;
  const nodes = new Map(lists?.nodes.map((node) => [node.name, node]));
  const valid = new Set(
    lists?.certificates.flatMap(({ serial, nodeId, revokedAt, caDropped }) =>
      revokedAt === null && !caDropped && nodeId !== null ? [`${serial}/${nodeId}`] : [],
    ),
  );
  const revoked = new Set(lists?.certificates.flatMap((one) => (one.revokedAt === null ? [] : [one.serial])));
  return (machine) => ({
    pinnedKey: cache.keyOf(machine),
    node: lists === null ? 'unknown' : (nodes.get(machine) ?? null),
    rememberedManager: cache.managers.find(({ name }) => name === machine)?.id ?? null,
    ownerOf: (key) => cache.bootstrapped.find((other) => other !== machine && cache.keyOf(other) === key) ?? null,
    isRevoked: (serial) => revoked.has(serial) || cache.isRevoked(serial),
    isListed: (serial, nodeId) => valid.has(`${serial}/${nodeId}`),
  });
}

/** Returns null if no quorum is available. */
async function listsOf(swarm: Swarm): Promise<Lists | null> {
  try {
    if (!(await swarm.formed())) return null;
    const [{ nodes }, { certificates }] = await Promise.all([
      swarm.cluster('cluster.nodes', {}),
      swarm.cluster('certs.list', {}),
    ]);
    return { nodes, certificates };
  } catch (error) {
    failureIn(error);
    return null;
  }
}
