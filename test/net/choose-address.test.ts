/** Resolves address selectors on a machine. */
import { expect, test } from 'vitest';

import { chooseAddress } from '../../src/net/choose-address.ts';
import { addressesOf, poolsOf } from '../../src/swarm-agent/engine/docker-network.ts';

const KNOWN = { privateIpv4: '10.0.0.5', publicIpv4: null };
const INTERFACES = [
  { name: 'eth0', address: '10.0.0.5' },
  { name: 'wg0', address: '10.8.0.2' },
];

test.each([
  ['private', '10.0.0.5'],
  ['public', null],
  ['wg0', '10.8.0.2'],
  ['10.8.0.0/16', '10.8.0.2'],
  ['eth9', null],
  ['192.168.0.0/16', null],
])('%s is %s', (chosen, address) => {
  expect(chooseAddress(chosen, KNOWN, INTERFACES)).toBe(address);
});

test('passes only the configured options to Docker', () => {
  expect(addressesOf({ advertise: '10.0.0.5' })).toEqual({ ListenAddr: '0.0.0.0:2377', AdvertiseAddr: '10.0.0.5' });
  expect(poolsOf()).toEqual({});
  const network = { listen: '10.8.0.2', dataPath: '10.8.0.2', dataPathPort: 5789, pools: ['10.210.0.0/16 26'] };
  expect({ ...addressesOf({ advertise: '10.8.0.2', network }), ...poolsOf(network) }).toEqual({
    ListenAddr: '10.8.0.2:2377',
    AdvertiseAddr: '10.8.0.2',
    DataPathAddr: '10.8.0.2',
    DataPathPort: 5789,
    DefaultAddrPool: ['10.210.0.0/16'],
    SubnetSize: 26,
  });
});
