import { expect, test } from 'vitest';
import { chooseKind, decideNetwork, placedMachine } from '../../../src/planning/network/kind.ts';

const at = (network: string | null, hasEngine = true, datacenter = 'azure:west') => {
  const [driver = ''] = datacenter.split(':');
  return { name: `in-${network}`, network, hasEngine, datacenter, driver };
};
const inZone = (zone: string) => at('ec2:a', true, `ec2:eu/${zone}`);

test.each([
  ['auto', [at('ec2:a'), at('ec2:a')], 'private', 'all machines can reach each other by private address'],
  ['auto', [at('ec2:a'), at('ec2:b')], 'mesh', 'ec2:a and ec2:b cannot reach each other by private address'],
  ['auto', [at('ec2:a'), at('vpn')], 'private', 'all machines can reach each other by private address'],
  [
    'auto',
    [at('ec2:a'), at(null)],
    'mesh',
    'ec2:a and in-null (no private network) cannot reach each other by private address',
  ],
  ['auto', [at('ec2:a', false), at('ec2:b', false)], 'private', 'no machine has an engine'],
  ['auto', [at(null)], 'private', 'all machines can reach each other by private address'],
  ['auto', [inZone('a'), inZone('a')], 'private', 'all machines can reach each other by private address'],
  [
    'auto',
    [inZone('a'), inZone('b')],
    'mesh',
    'the machines span several zones, and ec2 private addresses cannot move between zones',
  ],
  [
    'auto',
    [at('do:a', true, 'digitalocean:sgp1')],
    'mesh',
    'digitalocean assigns a new private address to a recreated machine',
  ],
  ['auto', [at('site', true, 'generic:site')], 'private', 'all machines can reach each other by private address'],
  ['mesh', [at('ec2:a')], 'mesh', 'network: mesh'],
  ['private', [at('ec2:a'), at('ec2:b')], 'private', 'network: private'],
] as const)('%s over %j: %s', (requested, places, kind, reason) => {
  expect(chooseKind(requested, places, [['ec2:a', 'vpn']])).toEqual({ kind, why: reason });
});

const SELECTORS = { advertise: undefined, dataPath: undefined };
const server = (name, addresses, selectors = {}) => {
  const machine = { name, driver: 'generic', network: 'generic:default', datacenter: 'generic:generic' };
  const own = { publicIpv4: null, privateIpv4: null, ...addresses };
  return placedMachine({ ...machine, ...own }, true, { ...SELECTORS, ...selectors });
};
const rented = (name) => server(name, { publicIpv4: '203.0.113.1' });
const BOTH = { publicIpv4: '203.0.113.1', privateIpv4: '10.0.0.1' };
const inLan = (name) => server(name, BOTH);

test.each([
  ['one public server', { joiners: [rented('a')] }, 'private'],
  ['two public servers', { joiners: [rented('a'), rented('b')] }, 'mesh'],
  ['a public server beside a private one', { joiners: [inLan('a'), rented('b')] }, 'mesh'],
  ['servers with private addresses', { joiners: [inLan('a'), inLan('b')] }, 'private'],
  ['a private_address that is public', { joiners: [inLan('a'), server('b', { privateIpv4: '203.0.113.2' })] }, 'mesh'],
  ['advertise_address: public', { joiners: [inLan('a'), server('b', BOTH, { advertise: 'public' })] }, 'mesh'],
  ['data_path_address: public', { joiners: [inLan('a'), server('b', BOTH, { dataPath: 'public' })] }, 'mesh'],
  [
    "the user's own VPN",
    { joiners: ['a', 'b'].map((name) => server(name, { publicIpv4: '203.0.113.1' }, { advertise: 'wg0' })) },
    'private',
  ],
  ['network: private', { configured: 'private', joiners: [rented('a'), rented('b')] }, 'private'],
  ['a running public server alone', { current: 'private', nodes: [rented('a')] }, 'private'],
  ['its first joiner', { current: 'private', nodes: [rented('a')], joiners: [inLan('b')] }, 'migrates'],
  ['its invitation', { current: 'private', nodes: [rented('a')], unknownJoiners: 1 }, 'migrates'],
  ['a public joiner', { current: 'private', nodes: [inLan('a'), inLan('b')], joiners: [rented('c')] }, 'migrates'],
  ['an invitation to a private swarm', { current: 'private', nodes: [inLan('a')], unknownJoiners: 1 }, 'private'],
  ['an exposed swarm', { current: 'private', nodes: [rented('a'), rented('b')], joiners: [rented('c')] }, 'exposed'],
  ['the same by choice', { configured: 'private', current: 'private', nodes: [rented('a'), rented('b')] }, 'private'],
  ['a running mesh', { current: 'mesh', nodes: [inLan('a')], joiners: [inLan('b')] }, 'mesh'],
])('decides for %s', (_title, swarm, expected) => {
  const defaults = { configured: 'auto', current: null, nodes: [], joiners: [], peerings: [] };
  expect(decideNetwork({ ...defaults, ...swarm })).toMatchObject({
    kind: ['mesh', 'migrates'].includes(expected) ? 'mesh' : 'private',
    migrates: expected === 'migrates',
    isExposed: expected === 'exposed',
  });
});
