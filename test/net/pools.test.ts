import { expect, test } from 'vitest';

import { choosePool } from '../../src/net/pools.ts';

test.each([
  ['EC2: 10.0.0.0/8 is unused', ['172.31.0.0/20', '172.17.0.0/16'], ['172.31.4.5'], null],
  ['Azure: the network overlaps Docker’s default pool', ['10.0.0.0/24'], ['10.0.0.4'], '10.16.0.0/12'],
  ['a machine that is known by its address only', [], ['10.20.0.7'], '10.0.0.0/12'],
  ['an office behind a VPN of one member', ['10.0.0.0/9'], [], '10.128.0.0/12'],
  [
    'little free address space',
    ['10.0.0.0/9', '10.128.0.0/10', '10.192.0.0/11', '10.224.0.0/12', '10.240.5.0/24'],
    [],
    '10.244.0.0/14',
  ],
  ['a route to all of 10.0.0.0/8', ['10.0.0.0/8'], [], undefined],
  ['ignores values that are not IPv4 blocks', ['default', 'fd00::/8'], ['mg0'], null],
])('%s', (_what, routes, addresses, pool) => {
  expect(choosePool(routes, addresses)).toBe(pool);
});
