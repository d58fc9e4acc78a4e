/** Reads interface and path MTUs from the local kernel. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { tryProgram } from '../../concurrency/subprocess.ts';

/** Returns an interface's MTU in bytes, or null if the interface does not exist. */
export function interfaceMtu(name: string): number | null {
  try {
    return Number(readFileSync(`/sys/class/net/${name.split(':')[0]}/mtu`, 'utf8'));
  } catch {
    return null;
  }
}

/** Returns the MTU of the interface that has this address. */
export function mtuFrom(address: string): number | null {
  const [name] =
    Object.entries(networkInterfaces()).find(([, addresses = []]) =>
      addresses.some((one) => one.address === address),
    ) ?? [];
  return name === undefined ? null : interfaceMtu(name);
}

/** The timeout of `ip` in ms, and its maximum output in bytes. */
const IP = { timeoutMs: 5_000, maxBytes: 4 * 1024 * 1024, env: { PATH: '/usr/sbin:/sbin:/usr/bin:/bin', LC_ALL: 'C' } };

/** The kernel's cached path MTUs by destination. Empty if `ip` is missing or the kernel is older than 5.3. */
export async function cachedPathMtus(): Promise<Map<string, number>> {
  return parseRouteCache((await tryProgram('ip', ['-4', 'route', 'show', 'cache'], IP)).stdout);
}

/** Parses `ip route show cache`, which prints a line with the destination and then a line with the cached MTU. */
export function parseRouteCache(text: string): Map<string, number> {
  const found = text.matchAll(/^([\d.]+)\s[^\n]*\n\s+cache [^\n]*\bmtu (?:lock )?(\d+)/gm);
  return new Map([...found].map(([, to = '', mtu]) => [to, Number(mtu)]));
}
