import { expect, test } from 'vitest';
import * as fc from '../property.ts';
import { chooseMeshSubnet, meshAddressAt, meshNumberOf } from '../../src/net/mesh-subnet.ts';
import { contains, requireCidr, overlaps } from '../../src/net/cidr.ts';

test('derives the subnet from the cluster ID and avoids well-known ranges', async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.property(fc.uuid(), (id) => {
      const subnet = chooseMeshSubnet(id, ['10.0.0.0/8', '172.31.0.0/16']);
      expect(subnet).toBe(chooseMeshSubnet(id, []));
      expect(contains(requireCidr('100.64.0.0/10'), requireCidr(subnet ?? ''))).toBe(true);
      expect(subnet).not.toBe('100.100.0.0/16');
      seen.add(subnet ?? '');
    }),
    { numRuns: 500 },
  );
  expect(seen.size).toBeGreaterThan(55);
});

test('falls back to an unrouted part of 10.0.0.0/8 if another VPN is present', async () => {
  const tailscale = '100.101.102.103/32';
  await fc.assert(
    fc.property(fc.uuid(), fc.array(fc.integer({ min: 0, max: 255 }), { maxLength: 40 }), (id, parts) => {
      const taken = parts.map((part) => `10.${part}.0.0/16`);
      const block = requireCidr(chooseMeshSubnet(id, [tailscale, ...taken]) ?? '');
      expect(contains(requireCidr('10.0.0.0/8'), block)).toBe(true);
      expect(taken.some((route) => overlaps(requireCidr(route), block))).toBe(false);
    }),
  );
  expect(chooseMeshSubnet('a', [tailscale, '10.0.0.0/8'])).toBeNull();
});

test('numbers addresses from the start of the subnet', () => {
  expect([1, 256, 65_534].map((number) => meshAddressAt('100.71.0.0/16', number))).toEqual([
    '100.71.0.1',
    '100.71.1.0',
    '100.71.255.254',
  ]);
  expect([0, 65_535, 70_000].map((number) => meshAddressAt('100.71.0.0/16', number))).toEqual([null, null, null]);
  expect(meshNumberOf('100.71.0.0/16', '100.71.1.0')).toBe(256);
  expect(meshNumberOf('100.71.0.0/16', '100.72.1.0')).toBeNull();
  expect(meshNumberOf('100.71.0.0/16', 'mg0')).toBeNull();
});
