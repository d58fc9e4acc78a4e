/** Looks up names, and finds out whether they lead to this cluster's proxy. */
import { fanOut, gather } from '../../concurrency/fan-out.ts';
import { isPrivate } from '../../net/cidr.ts';
import type { DomainHealth, NameLookup } from '../../planning/domains/health.ts';
import { INTERNET, NameResolver, type Network } from './name-resolver.ts';
import type { ProxyState, StoredProxy } from './records.ts';
import { targetsOf } from './routes.ts';
import { type Visit, visitAddress } from './visit-address.ts';

const VISITED_MAX = 4;

export interface LookupOptions {
  /** The last verdicts. They show which names are known to exist, and may therefore be sent to a resolver. */
  readonly checked?: readonly DomainHealth[];
  readonly network?: Network;
}

function lookupFrom(visits: readonly (Visit & { readonly address: string })[], hasOwnAddress: boolean): NameLookup {
  const foreign = visits.filter(({ result }) => result === 'foreign');
  const rejected = visits.filter(({ result }) => result === 'rejected');
  // A CDN that forwards at one address may still throttle the check at another.
  const isForwarded = visits.some(({ result }) => result === 'forwards');
  const failing = isForwarded ? foreign : [...foreign, ...rejected];
  const seen = { addresses: failing.map(({ address }) => address), status: failing[0]?.status ?? null };

  if (hasOwnAddress || isForwarded) {
    const fault = visits.find((visit) => visit.fault !== undefined)?.fault;
    return { ...seen, reach: failing.length === 0 ? 'ours' : 'partly', fault };
  }
  if (foreign.length === 0 && rejected.length > 0) return { ...seen, reach: 'rejected' };
  return { ...seen, reach: 'elsewhere', addresses: visits.map(({ address }) => address) };
}

export async function lookUpNames(
  hosts: readonly string[],
  proxy: StoredProxy,
  state: ProxyState,
  { checked = [], network = INTERNET }: LookupOptions = {},
): Promise<Map<string, NameLookup>> {
  const resolver = new NameResolver(proxy, network);
  const targets = targetsOf(proxy, state);
  const ours = [...targets, ...state.nodes.flatMap(({ address, isServing }) => (isServing && address) || [])];
  const known = new Set<string>();
  for await (const address of fanOut(ours, 8, async (target) => (await resolver.addresses(target)) ?? []))
    known.add(address);

  const judge = async (host: string, addresses: readonly string[]): Promise<NameLookup> => {
    const unknown = addresses.filter((address) => !known.has(address));
    const visit = async (address: string) => [
      { address, ...(await visitAddress(host, address, state.thumbprint, network)) },
    ];
    const visits = await gather(unknown.slice(0, VISITED_MAX), VISITED_MAX, visit);
    return lookupFrom(visits, unknown.length < addresses.length);
  };

  const askResolver = async (host: string): Promise<NameLookup> => {
    const [four, six] = await Promise.all([resolver.addresses(host), resolver.addresses(host, 'AAAA')]);
    const all = [...(four ?? []), ...(six ?? [])];
    return all.length > 0 ? judge(host, all) : { reach: four === null ? 'unknown' : 'missing', addresses: [] };
  };

  const lastVerdicts = new Map(checked.map((domain) => [domain.host, domain]));
  // The names of a private site are often known only to the company's resolver.
  const isInternal = targets.length > 0 && targets.every(isPrivate);

  const lookUp = async (host: string): Promise<NameLookup> => {
    const last = lastVerdicts.get(host);
    // A working name is checked twice a minute, which is too often for servers that charge for each query.
    const cached = last?.status === 'healthy' ? await askResolver(host) : null;
    if (cached?.reach === 'ours') return cached;

    const answer = await resolver.askZone(host);
    if (answer.kind === 'no-servers') return cached ?? askResolver(host);

    const mayAskResolver = isInternal || (answer.kind === 'unanswered' && last?.expiresAt != null);
    const fromZone: NameLookup =
      answer.kind === 'found'
        ? await judge(host, answer.addresses)
        : { reach: answer.kind === 'missing' ? 'missing' : 'blocked', addresses: [], server: answer.server };
    return fromZone.reach !== 'ours' && mayAskResolver ? (cached ?? askResolver(host)) : fromZone;
  };

  const lookups = new Map<string, NameLookup>();
  for await (const [host, lookup] of fanOut(hosts, 32, async (name) => [[name, await lookUp(name)] as const]))
    lookups.set(host, lookup);
  return lookups;
}
