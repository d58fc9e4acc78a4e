/** Parses the kernel's routing table. */
import { formatCidr } from './cidr.ts';

/** Docker's bridges. An administrator's bridge, such as `br-lan`, leads to an external network. */
export const DOCKER_BRIDGE = /^(docker0|docker_gwbridge|br-[0-9a-f]{12})$/;

/** Like {@link readRoutes}, without the routes into Docker's bridges, and the halves of a VPN's default route. */
export function readExternalRoutes(table: string): string[] {
  const rows = table.split('\n').filter((line) => !DOCKER_BRIDGE.test(line.split('\t')[0] ?? ''));
  return readRoutes(rows.join('\n')).filter((route) => !route.endsWith('/1'));
}

/** Returns the destinations in `/proc/net/route`, except the default route and loopback. */
export function readRoutes(table: string): string[] {
  const blocks = table
    .split('\n')
    .slice(1)
    .flatMap((line) => {
      const [name, destination, , flags, , , , mask] = line.split('\t');
      if (destination === undefined || mask === undefined || name === 'lo') return [];
      // RTF_UP; a mask of zero is the default route.
      const isUp = (Number.parseInt(flags ?? '', 16) & 1) === 1;
      const prefix = BigInt(`0x${mask.trim()}`).toString(2).replaceAll('0', '').length;
      return isUp && prefix > 0 ? [formatCidr({ family: 4, base: littleEndian(destination), prefix })] : [];
    });
  return [...new Set(blocks)];
}

/** The table uses host byte order, which is little-endian on all supported architectures. */
function littleEndian(hex: string): bigint {
  return BigInt(`0x${hex.match(/../g)?.toReversed().join('') ?? '0'}`);
}
