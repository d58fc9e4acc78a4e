/** Converts a swarm's network settings to Docker API fields. Pure. */
import { SWARM_PORT } from '../../net/ports.ts';
import type { Engine, EngineNetwork } from './engine.ts';

/** Returns the address fields for `init` and `join`. */
export function addressesOf({ advertise, network = {} }: Pick<Parameters<Engine['join']>[0], 'advertise' | 'network'>) {
  return {
    ListenAddr: `${network.listen ?? '0.0.0.0'}:${SWARM_PORT}`,
    AdvertiseAddr: advertise,
    ...(network.dataPath === undefined ? {} : { DataPathAddr: network.dataPath }),
  };
}

/** Returns the swarm-wide fields that only the first manager sets. All pools use the first pool's subnet size. */
export function poolsOf({ dataPathPort, pools = [] }: EngineNetwork = {}) {
  const [first] = pools;
  return {
    ...(dataPathPort === undefined ? {} : { DataPathPort: dataPathPort }),
    ...(first === undefined
      ? {}
      : { DefaultAddrPool: pools.map((pool) => pool.split(' ')[0]), SubnetSize: Number(first.split(' ')[1] ?? 24) }),
  };
}
