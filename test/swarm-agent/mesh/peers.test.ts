import { expect, test } from 'vitest';
import { MeshPeers, type NetworkPosition, wireguardText } from '../../../src/swarm-agent/mesh/peers.ts';
import type { MeshMember } from '../../../src/swarm-agent/protocol/mesh-member.ts';
import type { MeshChange } from '../../../src/swarm-agent/protocol/mesh-report.ts';
import { keyOf } from './memory-link.ts';

const member = (last: number, overrides: Partial<MeshMember> = {}): MeshMember => ({
  address: `100.71.0.${last}`,
  key: keyOf(`key-${last}`),
  network: 'ec2:a',
  privateIpv4: `172.31.0.${last}`,
  publicIpv4: `198.51.100.${last}`,
  ...overrides,
});
const localPosition = { networks: ['ec2:a', 'vpn'], publicIpv4: '198.51.100.1' };
const OWN = '100.71.0.1';
const change = (after: number, upTo: number, members: MeshMember[], epoch = 1): MeshChange => ({
  epoch,
  after,
  upTo,
  members,
});
const peersWith = (members: MeshMember[], from: NetworkPosition = localPosition): MeshPeers => {
  const peers = new MeshPeers();
  peers.applyUpdate(change(0, 5, members), OWN, from);
  return peers;
};

test.each([
  ['in the same network', member(2), localPosition, '172.31.0.2:51820', false],
  ['in one that is peered', member(2, { network: 'vpn' }), localPosition, '172.31.0.2:51820', false],
  [
    'elsewhere, with the same private block',
    member(2, { network: 'ec2:b' }),
    localPosition,
    '198.51.100.2:51820',
    false,
  ],
  [
    'behind NAT, which initiates the connection',
    member(2, { network: 'home', publicIpv4: null }),
    localPosition,
    null,
    false,
  ],
  ['seen from behind NAT', member(2), { networks: ['home'], publicIpv4: null }, '198.51.100.2:51820', true],
  ['in no network', member(2, { network: null, privateIpv4: null }), localPosition, '198.51.100.2:51820', false],
])('a peer %s', (_where, peer, from, endpoint, keepsAlive) => {
  expect([...peersWith([member(1), peer], from)].map((one) => [one.endpoint, one.keepsAlive])).toEqual([
    [endpoint, keepsAlive],
  ]);
});

test('a delta replaces the entries of its addresses, and a full list replaces everything', () => {
  const peers = peersWith([member(1), member(2), member(3)]);
  peers.applyUpdate(
    change(5, 7, [member(2, { key: null }), member(3, { key: keyOf('new'), network: 'ec2:b' })]),
    OWN,
    localPosition,
  );
  expect([...peers]).toMatchObject([{ key: keyOf('new') }]);
  peers.applyUpdate(change(0, 8, [member(4)]), OWN, localPosition);
  expect([...peers]).toMatchObject([{ address: '100.71.0.4' }]);
});

test('keeps the last of many changes to each address', () => {
  const peers = peersWith([member(2), member(3)]);
  for (let at = 6; at < 1000; at += 1) {
    const near = member(2 + (at % 3), { key: at % 7 === 0 ? null : keyOf(`key ${at}`) });
    peers.applyUpdate(
      change(at - 1, at, [near, member(9, { network: 'ec2:b', key: keyOf(`far ${at}`) })]),
      OWN,
      localPosition,
    );
  }
  expect([...peers].map(({ address, key, endpoint }) => [address, key, endpoint]).toSorted()).toEqual([
    ['100.71.0.2', keyOf('key 999'), '172.31.0.2:51820'],
    ['100.71.0.3', keyOf('key 997'), '172.31.0.3:51820'],
    ['100.71.0.4', keyOf('key 998'), '172.31.0.4:51820'],
    ['100.71.0.9', keyOf('far 999'), '198.51.100.9:51820'],
  ]);
});

test.each<[string, MeshChange, boolean]>([
  ['the next delta', change(5, 7, [member(3)]), true],
  ['an overlapping delta', change(2, 7, [member(3)]), true],
  ['an already applied delta', change(2, 5, [member(3)]), false],
  ['a delta after a gap', change(6, 7, [member(3)]), false],
  ['a delta from another epoch', change(5, 7, [member(3)], 2), false],
])('a node that receives %s', (_what, received, isApplied) => {
  const peers = peersWith([member(2)]);
  peers.receiveChange(received, OWN, localPosition);
  expect([peers.size, peers.upTo]).toEqual(isApplied ? [2, 7] : [1, 5]);
});

test('renders the configuration in the format of wg', () => {
  const peers = peersWith([member(2)], { networks: [], publicIpv4: null });
  expect(wireguardText('secret', peers)).toBe(
    '[Interface]\nPrivateKey = secret\nListenPort = 51820\n\n' +
      '[Peer]\nPublicKey = ' +
      `${keyOf('key-2')}\n` +
      'AllowedIPs = 100.71.0.2/32\nEndpoint = 198.51.100.2:51820\nPersistentKeepalive = 25\n',
  );
});
