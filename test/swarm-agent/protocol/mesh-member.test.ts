import * as v from 'valibot';
import { expect, test } from 'vitest';

import {
  byNetwork,
  isGoneAt,
  MEMBER_BYTES,
  memberAt,
  type MeshMember,
  PackedByNetwork,
  packMember,
  unpacked,
} from '../../../src/swarm-agent/protocol/mesh-member.ts';

const key = Buffer.alloc(32, 'a').toString('base64');
const members: MeshMember[] = [
  { address: '100.71.0.1', key, network: 'ec2:a', privateIpv4: '172.31.0.1', publicIpv4: '198.51.100.1' },
  { address: '100.71.255.3', key, network: 'an office', privateIpv4: null, publicIpv4: '255.255.255.255' },
  { address: '100.71.0.2', key, network: 'ec2:a', privateIpv4: '172.31.0.2', publicIpv4: 'two words' },
  { address: '100.71.0.4', key: null, network: null, privateIpv4: null, publicIpv4: null },
];

test('packs members by network', () => {
  const networks = byNetwork(members.map(packMember));
  expect(v.parse(PackedByNetwork, JSON.parse(JSON.stringify(networks)))).toEqual(networks);
  expect(networks.map(({ network }) => network)).toEqual(['ec2:a', 'an office', null]);
  const [near, office, gone] = networks.map(unpacked) as [Buffer, Buffer, Buffer];
  expect(memberAt(near, 0)).toEqual({
    address: '100.71.0.1',
    key,
    privateIpv4: '172.31.0.1',
    publicIpv4: '198.51.100.1',
  });
  expect(memberAt(near, MEMBER_BYTES)).toMatchObject({ address: '100.71.0.2', publicIpv4: null });
  expect(memberAt(office, 0)).toMatchObject({ privateIpv4: null, publicIpv4: '255.255.255.255' });
  expect([near, office, gone].map((bytes) => isGoneAt(bytes, 0))).toEqual([false, false, true]);
});

test.each([
  ['half a member', Buffer.alloc(21).toString('base64')],
  ['a byte more', Buffer.alloc(MEMBER_BYTES + 1).toString('base64')],
  ['no text', null],
])('rejects an invalid list: %s', (_what, packed) => {
  expect(v.is(PackedByNetwork, [{ network: null, packed }])).toBe(false);
});

test.each([['\nEndpoint = 198.51.100.1:1'], [`${'A'.repeat(58)}==`], ['AAAA=AAA']])(
  'decodes any text to complete members: %j',
  (text) => {
    const packed = text.padEnd(60, '=');
    expect(v.is(PackedByNetwork, [{ network: null, packed }])).toBe(true);
    const bytes = unpacked({ network: null, packed });
    expect(bytes.length).toBe(MEMBER_BYTES);
    expect(memberAt(bytes, 0).key).toMatch(/^[\w+/]{43}=$/);
  },
);
