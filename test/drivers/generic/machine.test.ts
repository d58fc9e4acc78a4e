/** Classifies a host's addresses as public or private. */
import { expect, test } from 'vitest';

import { addressesOf } from '../../../drivers/generic/machine.ts';

test.each([
  ['dialed from anywhere', '203.0.113.7', null, '203.0.113.7', null],
  ['with another address among the hosts', '203.0.113.7', '10.0.0.7', '203.0.113.7', '10.0.0.7'],
  ['dialed inside its network', '10.0.0.7', null, null, '10.0.0.7'],
  ['dialed inside another network than the hosts have', '10.8.0.7', '192.168.0.7', '10.8.0.7', '192.168.0.7'],
  ['with a name that nobody knows', null, null, null, null],
])('a host %s', (_how, dialed, own, publicIpv4, privateIpv4) => {
  expect(addressesOf(dialed, own)).toEqual({ publicIpv4, privateIpv4 });
});
