/** Judges a route by what the proxies and DNS answer. Everything that shows a domain uses this verdict. Pure. */
import * as v from 'valibot';

import type { ProxyRoute } from './routes.ts';
import { siteOf } from './label.ts';
import { judgeProbe, type ProbeVerdict, type RouteProbe } from './probe-verdict.ts';
import { CLOCK_SKEW_MS, usedShare } from './renewal.ts';

export interface NameLookup {
  /**
   * `partly`: only some addresses lead to the proxy. `rejected`: the addresses turn belt's request away, as a CDN may.
   * `blocked`: the zone's servers do not answer. `unknown`: the resolver's lookup failed.
   */
  readonly reach: 'ours' | 'partly' | 'elsewhere' | 'rejected' | 'missing' | 'blocked' | 'unknown';
  /** The addresses that do not lead to the proxy. */
  readonly addresses: readonly string[];
  /** What the first of them has answered. Null without a response. */
  readonly status?: number | null;
  /** The zone's server that lacks the name, or those that do not answer. */
  readonly server?: string;
  /** Why HTTPS fails through a CDN that forwards to the proxy. */
  readonly fault?: string | undefined;
}

export const DomainHealth = v.object({
  url: v.string(),
  host: v.string(),
  path: v.string(),
  stack: v.string(),
  service: v.string(),
  port: v.number(),
  status: v.picklist([
    ...['healthy', 'stopped', 'unrouted', 'unreachable', 'error'],
    ...['no-dns', 'no-certificate', 'expiring'],
  ] as const),
  problem: v.nullable(v.string()),
  /** What the probe saw and who sent it, also if there is no problem. */
  check: v.nullish(v.string(), null),
  /** Why the last order of a missing or expiring certificate failed. */
  orderError: v.nullish(v.string(), null),
  /** When the served certificate expires, in ISO format. */
  expiresAt: v.nullable(v.string()),
});
export type DomainHealth = v.InferOutput<typeof DomainHealth>;

export interface RouteFacts {
  /** By node, from the proxies that have the route. */
  readonly probes: ReadonlyMap<string, RouteProbe>;
  readonly lookup: NameLookup;
  /** Where the name should point. */
  readonly targets: readonly string[];
  /** Whether belt writes the name's record. */
  readonly isManaged: boolean;
  /** Why the last order failed. */
  readonly orderError: string | null;
  readonly now: number;
}

type Verdict = readonly [status: DomainHealth['status'], problem: string];

/** Each proxy's verdict, the worst first. */
function probeVerdicts(route: ProxyRoute, { probes }: RouteFacts): (ProbeVerdict & { readonly node: string })[] {
  const rank = ({ level }: ProbeVerdict): number => ['down', 'faulty', 'ok'].indexOf(level);
  return [...probes].map(([node, probe]) => ({ node, ...judgeProbe(route, probe) })).sort((a, b) => rank(a) - rank(b));
}

function backendVerdict({ service, port }: ProxyRoute, verdicts: ReturnType<typeof probeVerdicts>): Verdict | null {
  const [worst] = verdicts;
  if (worst === undefined) return ['unrouted', 'no proxy serves it'];
  if (worst.level === 'ok') return null;

  const detail = [`on ${worst.node}, ${worst.seen}`, worst.remedy ?? []].flat().join('. ');
  if (verdicts.every(({ level }) => level === 'down'))
    return ['unreachable', `service ${service} does not answer HTTP on port ${port}: ${detail}`];
  return ['error', `service ${service} fails its probe: ${detail}`];
}

/** Why belt cannot tell where the name leads, or null if it can. */
function whyUnconfirmed({ reach, server, addresses, status }: NameLookup): string | null {
  if (reach === 'blocked') return `the DNS lookup got no answer from ${server}`;
  return reach === 'rejected' ? `${addresses[0]} answers belt's check of the name with status ${status}` : null;
}

const orderCause = ({ orderError }: RouteFacts): string =>
  orderError === null ? '' : `. The last order failed: ${orderError}`;

/** Setting an A record leaves the name's other records in place. */
function recordAdvice(host: string, { reach, addresses }: NameLookup, records: string): string {
  const stale = addresses
    .filter((address) => reach === 'partly' || address.includes(':'))
    .slice(0, 4)
    .map((address) => `${host} ${address.includes(':') ? 'AAAA' : 'A'} ${address}`)
    .join(', ');
  if (reach === 'partly') return `Delete the DNS record: ${stale}`;
  return `Set the DNS record: ${records}${stale === '' ? '' : `. Delete ${stale}`}`;
}

function dnsVerdict({ host }: ProxyRoute, facts: RouteFacts): Verdict | null {
  const { lookup, targets, probes, isManaged } = facts;
  const records = targets.map((target) => `${host} ${/^[\d.]+$/.test(target) ? 'A' : 'CNAME'} ${target}`).join(', ');
  const hasCertificate = [...probes.values()].some(({ certificate }) => certificate !== null);

  if (lookup.reach === 'ours') return null;
  if (lookup.reach === 'missing') {
    const where = lookup.server === undefined ? '' : ` at ${lookup.server}`;
    const advice = isManaged ? ' yet. The controller manages its DNS record' : `. Create the DNS record: ${records}`;
    return ['no-dns', `the name does not resolve${where}${advice}`];
  }

  if (lookup.reach === 'elsewhere' || lookup.reach === 'partly') {
    const found = lookup.addresses.slice(0, 4).join(', ');
    const seen =
      lookup.status == null
        ? 'where the proxy does not answer'
        : `where another server answers with status ${lookup.status}`;
    const advice = isManaged
      ? `The controller manages its DNS record, which should be ${records}`
      : recordAdvice(host, lookup, records);
    return ['no-dns', `the name resolves to ${found}, ${seen}. ${advice}`];
  }

  if (hasCertificate) return null;
  const required = isManaged ? '' : `. The name requires the record: ${records}`;
  if (lookup.reach === 'unknown') return ['no-dns', `the DNS lookup failed${required}`];

  const advice = lookup.reach === 'rejected' ? `. Unless that is your CDN, set the DNS record: ${records}` : required;
  return [
    'no-certificate',
    `it has no certificate yet, and ${whyUnconfirmed(lookup)}. belt orders one anyway${advice}${orderCause(facts)}`,
  ];
}

function certificateVerdict(facts: RouteFacts): Verdict | null {
  const { probes, now } = facts;
  const cause = orderCause(facts);
  for (const { certificate } of probes.values()) {
    if (certificate === null) return ['no-certificate', `it has no certificate yet${cause}`];
    if (certificate.notBefore > now + CLOCK_SKEW_MS)
      return ['no-certificate', `its certificate is not valid before ${new Date(certificate.notBefore).toISOString()}`];

    const date = new Date(certificate.notAfter).toISOString().slice(0, 10);
    if (certificate.notAfter <= now) return ['no-certificate', `its certificate expired on ${date}${cause}`];
    if (usedShare(certificate, now) > 0.8 && certificate.notAfter - now < 30 * 86_400_000)
      return ['expiring', `its certificate expires on ${date}${cause}`];
  }
  return null;
}

/** A CDN's error is only the cause once the proxy has a certificate that the CDN could accept. */
function outerVerdict(facts: RouteFacts): Verdict | null {
  const certificate = certificateVerdict(facts);
  if (certificate?.[0] === 'no-certificate' || facts.lookup.fault === undefined) return certificate;
  return ['error', facts.lookup.fault];
}

function describeCheck([worst]: ReturnType<typeof probeVerdicts>, { probes, lookup }: RouteFacts): string | null {
  if (worst === undefined) return null;

  const parts = [`on ${worst.node}, ${worst.seen}`, whyUnconfirmed(lookup) ?? []].flat();
  if (probes.get(worst.node)?.certificate?.isTrusted === false) parts.push('the certificate has no known root');
  return parts.join('; ');
}

export function judgeRoute(route: ProxyRoute, facts: RouteFacts): DomainHealth {
  const { host, path, port, service, stack, isStopped } = route;
  const verdicts = probeVerdicts(route, facts);
  const verdict = backendVerdict(route, verdicts) ?? dnsVerdict(route, facts) ?? outerVerdict(facts);
  const [status, problem] = isStopped ? (['stopped', null] as const) : (verdict ?? (['healthy', null] as const));

  const ends = [...facts.probes.values()].flatMap(({ certificate }) => certificate?.notAfter ?? []);
  return {
    ...{ url: `https://${siteOf(route)}`, host, path, port, service, stack, status, problem },
    check: describeCheck(verdicts, facts),
    orderError: facts.orderError,
    expiresAt: ends.length === 0 ? null : new Date(Math.min(...ends)).toISOString(),
  };
}
