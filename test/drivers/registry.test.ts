/** Host and zone names in the notation of other tools are normalized up front, so that they do not fail later. */
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { GenericOptions } from '../../drivers/generic/options.ts';
import { DRIVERS } from '../../drivers/registry.ts';

test.each([
  ['Web1', 'web1'],
  ['db-MAIN', 'db-main'],
  ['web1', 'web1'],
])('normalizes the host name %s to the machine name %s', (name, machine) => {
  const { hosts } = v.parse(GenericOptions, { hosts: [{ address: '203.0.113.7', name }] });
  expect(hosts.map((host) => host.name)).toEqual([machine]);
});

test.each([
  ['us-east-1a', 'us-east-1'],
  ['ap-southeast-2c', 'ap-southeast-2'],
  ['us-gov-west-1b', 'us-gov-west-1'],
  ['us-east-1', null],
  ['nyc3', null],
])('on EC2 the region of %s is %s', (text, region) => {
  expect(DRIVERS['ec2']?.regionOfZone?.(text)).toBe(region);
});
