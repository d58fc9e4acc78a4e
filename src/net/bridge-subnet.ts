/** Chooses the subnet of a local Docker bridge. Docker avoids only on-link routes, and hides those through a gateway. Pure. */
import { type Cidr, formatCidr, freeBlocks, overlaps, parseCidr } from './cidr.ts';

/** A range from which Docker allocates local networks, and the prefix length of each. */
export interface LocalPool {
  readonly Base: string;
  readonly Size: number;
}

/** Docker's pools without `default-address-pools`: 172.17.0.0/16 to 172.31.0.0/16, and 192.168.0.0/16. */
const DEFAULT_POOLS: readonly LocalPool[] = [
  ...['172.17.0.0/16', '172.18.0.0/15', '172.20.0.0/14', '172.24.0.0/13'].map((Base) => ({ Base, Size: 16 })),
  { Base: '192.168.0.0/16', Size: 20 },
];

const parseAll = (blocks: readonly string[]): Cidr[] => blocks.flatMap((block) => parseCidr(block) ?? []);

/** The first of `routes` that a bridge with this subnet hides, in whole or in part. */
export function hiddenRoute(subnet: string, routes: readonly string[]): string | undefined {
  const bridge = parseCidr(subnet);
  const route = parseAll(routes).find((one) => bridge !== null && overlaps(one, bridge));
  return route && formatCidr(route);
}

export interface BridgeSurroundings {
  /** The machine's routes, without those into Docker's own bridges. */
  readonly routes: readonly string[];
  /** The subnets that Docker uses or will use for other networks. */
  readonly taken: readonly string[];
  /** Empty for Docker's defaults. */
  readonly pools: readonly LocalPool[];
}

/** Null if no route is in the way, so that Docker can choose, or if the routes cover every pool. */
export function chooseBridgeSubnet({ routes, taken, pools }: BridgeSurroundings): string | null {
  const candidates = pools.length === 0 ? DEFAULT_POOLS : pools;
  if (candidates.every(({ Base }) => hiddenRoute(Base, routes) === undefined)) return null;

  for (const { Base, Size } of candidates) {
    const pool = parseCidr(Base);
    if (pool?.family !== 4 || Size < pool.prefix) continue;

    const [free] = freeBlocks(pool, Size, parseAll([...routes, ...taken]));
    if (free !== undefined) return formatCidr(free);
  }
  return null;
}
