/** Compares the settings that Docker fixes when it creates a swarm. Pure. */
import { canonicalCidr } from '../../net/cidr.ts';

/** The fields of Docker's `/swarm`. */
export interface SwarmPools {
  readonly DefaultAddrPool: readonly string[];
  readonly SubnetSize: number;
  readonly DataPathPort: number;
}

export interface FixedSettings {
  /** Each is a network, optionally followed by the size of its subnets. Undefined if the key is not set. */
  readonly pools: readonly string[] | undefined;
  readonly dataPathPort: number | undefined;
}

export interface FixedDifference {
  readonly key: string;
  readonly wanted: string;
  /** As the value of a setting. */
  readonly actual: string;
}

const SUBNET_SIZE = 24;

/** All pools use the first one's subnet size. */
function poolsText(pools: readonly string[], size: number): string {
  return pools.map((pool) => (size === SUBNET_SIZE ? pool : `${pool} ${size}`)).join();
}

export function fixedDifferences({ pools = [], dataPathPort }: FixedSettings, swarm: SwarmPools): FixedDifference[] {
  const all: FixedDifference[] = [];
  if (pools.length > 0) {
    const blocks = pools.map((pool) => canonicalCidr(pool.split(' ')[0] ?? ''));
    all.push({
      key: 'default_address_pool',
      wanted: poolsText(blocks, Number(pools[0]?.split(' ')[1] ?? SUBNET_SIZE)),
      actual: poolsText(swarm.DefaultAddrPool.map(canonicalCidr), swarm.SubnetSize),
    });
  }
  if (dataPathPort !== undefined)
    all.push({ key: 'data_path_port', wanted: String(dataPathPort), actual: String(swarm.DataPathPort) });
  return all.filter(({ wanted, actual }) => wanted !== actual);
}
