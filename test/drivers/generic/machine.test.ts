/** Classifies a host's addresses as public or private. */
import { expect, test } from 'vitest';

import { addressesOf } from '../../../drivers/generic/machine.ts';

test.each([
  ['with a public address', '203.0.113.7', null, '203.0.113.7', null],
  ['with a public and a private address', '203.0.113.7', '10.0.0.7', '203.0.113.7', '10.0.0.7'],
  ['with only a private address', '10.0.0.7', null, null, '10.0.0.7'],
  ['reached through a second private network', '10.8.0.7', '192.168.0.7', '10.8.0.7', '192.168.0.7'],
  ['with an unresolvable name', null, null, null, null],
])('a host %s', (_how, dialed, own, publicIpv4, privateIpv4) => {
  expect(addressesOf(dialed, own)).toEqual({ publicIpv4, privateIpv4 });
});
