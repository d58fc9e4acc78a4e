import dns from 'node:dns/promises';

/** Returns the IPv4 address of a host name, or `host` itself if it has none. */
export async function lookUpIpv4(host: string): Promise<string> {
  return (await dns.lookup(host, 4).catch(() => ({ address: host }))).address;
}
