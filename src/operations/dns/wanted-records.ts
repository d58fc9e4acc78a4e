/** Reads which names belt publishes, and with which addresses. */
import { cmd, BeltError } from '../../errors.ts';
import { isInZone, type DnsEntry } from '../../planning/domains/settings.ts';
import type { DnsState } from '../../swarm/domains/records.ts';
import { NameResolver } from '../../swarm/domains/name-resolver.ts';
import { proxyAddresses, type ZoneRequest, type Withdrawal } from '../../planning/domains/dns-records.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { proxyStateRecord, proxyRecord, dnsStateRecord, dnsRecord } from '../../swarm/domains/records.ts';
import { type RouteClient, jsonDigest, readRouteTable, frontsOf } from '../../swarm/domains/routes.ts';
import { routedHosts } from '../../planning/domains/routes.ts';

const DEFAULT_TTL = 60;

async function wantedNames(swarm: RouteClient, { zone, names = [] }: DnsEntry): Promise<string[]> {
  const routed = (await proxyRecord.value(swarm)).isEnabled ? routedHosts((await readRouteTable(swarm)).routes) : [];
  return [...new Set([...names, ...routed.filter((host) => isInZone(host, zone))])].sort();
}

/** A balancer's name is resolved, because a CNAME is invalid at the zone's apex. Throws `failed`. */
async function wantedAddresses(swarm: RouteClient, withdrawn: readonly Withdrawal[]): Promise<string[]> {
  const [proxy, state] = await Promise.all([proxyRecord.value(swarm), proxyStateRecord.value(swarm)]);
  const fronts = frontsOf(proxy, state);
  const resolver = new NameResolver(proxy);

  const addresses = new Set<string>();
  for (const target of fronts.length > 0 ? fronts : proxyAddresses(state.nodes, withdrawn)) {
    const found = (await resolver.addresses(target))?.filter((address) => !address.includes(':')) ?? [];
    if (found.length === 0)
      throw new BeltError('failed', `Failed to find an IPv4 address of ${target}`, { hint: cmd`belt lb ls` });
    for (const address of found) addresses.add(address);
  }
  return [...addresses].sort();
}

export interface WantedZone {
  readonly entry: DnsEntry;
  readonly request: ZoneRequest;
  readonly digest: string;
  readonly state: DnsState;
  /** The leader's time. */
  readonly now: number;
}

/** Null unless belt manages a zone. */
export async function readWantedZone(ws: WorkspaceView, swarm: RouteClient): Promise<WantedZone | null> {
  const stored = await dnsRecord.read(swarm);
  if (stored.value.entry == null) return null;

  const { entry, takeovers, isHeld, generation } = stored.value;
  const now = stored.now ?? ws.ports.now();
  const state = await dnsStateRecord.value(swarm);
  const [names, addresses] = await Promise.all([
    wantedNames(swarm, entry),
    wantedAddresses(
      swarm,
      state.withdrawn.filter(({ until }) => until > now),
    ),
  ]);

  const request = {
    clusterId: ws.cluster().tag.clusterId,
    names,
    addresses,
    ttl: entry.ttl ?? DEFAULT_TTL,
    takeovers,
    isHeld,
    generation,
  };
  return { entry, request, digest: jsonDigest([entry, request]), state, now };
}
