/** The schemas of `proxy:` and `dns:` in a cluster file. */
import * as v from 'valibot';

import { parseDomainName, parseHostPattern } from './label.ts';

export const LETS_ENCRYPT = 'https://acme-v02.api.letsencrypt.org/directory';
export const DNS_PROVIDERS = ['cloudflare', 'route53', 'digitalocean', 'hetzner', 'command'] as const;

const matching = (pattern: RegExp, message: string) => v.pipe(v.string(message), v.regex(pattern, message));
const key = <S extends v.GenericSchema>(schema: S, description: string) =>
  v.pipe(v.optional(schema), v.description(description));

const File = matching(/\S/, 'must be a path');
const Address = v.pipe(v.string(), v.ipv4('must be an IPv4 address'));
const Block = v.pipe(
  v.string(),
  v.check((text) => {
    const [, address = '', bits = '0'] = /^([^/]*)(?:\/(\d+))?$/.exec(text) ?? [];
    return v.is(v.pipe(v.string(), v.ip()), address) && Number(bits) <= (address.includes(':') ? 128 : 32);
  }, 'must be an address range such as 10.0.0.0/8'),
);
const Resolver = v.pipe(
  v.string(),
  v.check((text) => {
    const [, address, port = '53'] = /^([^:]*)(?::([1-9]\d*))?$/.exec(text) ?? [];
    return v.is(Address, address) && Number(port) <= 65_535;
  }, 'must be an IPv4 address with an optional port'),
);

export const ProxyEntry = v.pipe(
  v.strictObject({
    nodes: key(
      matching(/\S/, 'must be a group or a range'),
      "Group or range of nodes that run the proxy (default: the load balancer's group, or up to three nodes)",
    ),
    image: key(matching(/^[a-z0-9][\w./:@-]*$/i, 'must be an image'), 'Image of Traefik 3 (default: traefik:v3.7)'),
    email: key(matching(/^[^\s@,]+@[^\s@,]+\.[^\s@,]+$/, 'must be an email address'), 'Contact for the ACME account'),
    acme_server: key(
      matching(/^https:\/\/[\w.-]+(:\d{1,5})?(\/\S*)?$/, 'must be an https URL'),
      "ACME directory URL (default: Let's Encrypt)",
    ),
    acme_ca: key(File, "PEM file with the CA of a private ACME server's own certificate"),
    certificate: key(File, 'PEM file with your own certificate chain, for the names that it covers'),
    key: key(File, 'PEM file with the private key of that certificate'),
    addresses: key(v.array(Address), 'Public addresses that forward to the proxy, such as those of a NAT gateway'),
    trusted_ips: key(v.array(Block), "Sources that may pass on a client's address, such as a CDN"),
    resolvers: key(v.array(Resolver), "DNS resolvers that belt finds a name's servers with (default: the system's)"),
  }),
  v.check(
    (entry) => (entry.certificate === undefined) === (entry.key === undefined),
    'requires certificate and key together',
  ),
);
export type ProxyEntry = v.InferOutput<typeof ProxyEntry>;

const named = (parse: (text: string) => string | null) =>
  v.pipe(
    v.string('must be a domain name'),
    v.check((text) => parse(text) !== null, 'must be a domain name'),
    v.transform((text) => parse(text) ?? ''),
  );

export const isInZone = (name: string, zone: string): boolean => name === zone || name.endsWith(`.${zone}`);

/** Whether belt writes the records of a routed name. */
export const isManagedName = (name: string, { zone }: { readonly zone?: string | undefined }): boolean =>
  zone !== undefined && isInZone(name, zone);

const TTL = 'must be 30 to 600 seconds';

export const DnsEntry = v.pipe(
  v.strictObject({
    provider: v.pipe(
      v.picklist(DNS_PROVIDERS, `must be one of ${DNS_PROVIDERS.join(', ')}`),
      v.description('DNS provider'),
    ),
    zone: v.pipe(named(parseDomainName), v.description('Existing zone, such as example.com')),
    names: key(v.array(named(parseHostPattern)), 'Further names that point at the cluster, such as *.example.com'),
    ttl: key(
      v.pipe(v.number(TTL), v.integer(TTL), v.minValue(30, TTL), v.maxValue(600, TTL)),
      'TTL of the records in seconds (default: 60)',
    ),
    command: key(File, 'Script that reads and writes records, for the provider command'),
    env: key(
      v.array(matching(/^[A-Za-z_]\w*$/, 'must be the name of a variable')),
      'Variables that the script requires',
    ),
  }),
  v.check(
    ({ provider, command }) => (provider === 'command') === (command !== undefined),
    'requires provider: command and the key command together',
  ),
  v.check(({ zone, names = [] }) => names.every((name) => isInZone(name, zone)), 'has names outside its zone'),
  v.check(
    ({ provider, ttl = 60 }) => ttl >= 60 || (provider !== 'cloudflare' && provider !== 'hetzner'),
    'requires a ttl of at least 60 with this provider',
  ),
);
export type DnsEntry = v.InferOutput<typeof DnsEntry>;
