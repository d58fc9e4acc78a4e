import { describe, expect, test } from 'vitest';
import {
  groupByNetwork,
  areConnected,
  type Peerings,
  peersOf,
  type Place,
} from '../../../src/planning/network/place.ts';
import { operatorAddress, ownAddress, reach } from '../../../src/planning/network/reach.ts';
import { dialAddress } from '../../../src/swarm-agent/protocol/endpoint.ts';
import { placed, PRIVATE_ONLY } from './places.ts';

const NAMED = { publicIpv4: null, privateIpv4: null, hostName: 'host.example' };
const ALONE = { network: null, privateIpv4: null };

/** Source, target and expected result: `via address` or a reason. `to` has 10.0.0.2 and 198.51.100.2. */
const PAIRS: readonly (readonly [what: string, from: Place, to: Place, expected: string])[] = [
  ['one VPC', placed('ec2:eu-west-1', 1), placed('ec2:eu-west-1', 2), 'private 10.0.0.2'],
  [
    'one VPC, private only',
    placed('ec2:eu-west-1', 1),
    placed('ec2:eu-west-1', 2, 'worker', PRIVATE_ONLY),
    'private 10.0.0.2',
  ],
  [
    'one VPC, both private only',
    placed('ec2:eu-west-1', 1, 'worker', PRIVATE_ONLY),
    placed('ec2:eu-west-1', 2, 'worker', PRIVATE_ONLY),
    'private 10.0.0.2',
  ],
  ['one VPC of DigitalOcean', placed('digitalocean:sgp1', 1), placed('digitalocean:sgp1', 2), 'private 10.0.0.2'],
  ['one VNet', placed('azure:westeurope', 1), placed('azure:westeurope', 2), 'private 10.0.0.2'],
  ['two regions of EC2', placed('ec2:eu-west-1', 1), placed('ec2:us-east-1', 2), 'public 198.51.100.2'],
  [
    'two regions of DigitalOcean',
    placed('digitalocean:sgp1', 1),
    placed('digitalocean:nyc3', 2),
    'public 198.51.100.2',
  ],
  ['two clouds', placed('ec2:eu-west-1', 1), placed('azure:westeurope', 2), 'public 198.51.100.2'],
  ['cloud and host', placed('azure:westeurope', 1), placed('generic:default', 2), 'public 198.51.100.2'],
  [
    'NAT to public',
    placed('generic:office', 1, 'worker', PRIVATE_ONLY),
    placed('ec2:eu-west-1', 2),
    'public 198.51.100.2',
  ],
  ['public to NAT', placed('ec2:eu-west-1', 1), placed('generic:office', 2, 'worker', PRIVATE_ONLY), 'no_path'],
  [
    'NAT to another NAT',
    placed('generic:office', 1, 'worker', PRIVATE_ONLY),
    placed('generic:home', 2, 'worker', PRIVATE_ONLY),
    'both_behind_nat',
  ],
  [
    'private only over regions',
    placed('ec2:eu-west-1', 1, 'worker', PRIVATE_ONLY),
    placed('ec2:us-east-1', 2, 'worker', PRIVATE_ONLY),
    'both_behind_nat',
  ],
  ['generic, one network', placed('generic:default', 1), placed('generic:default', 2), 'private 10.0.0.2'],
  [
    'generic, one network without a private address',
    placed('generic:default', 1),
    placed('generic:default', 2, 'worker', { privateIpv4: null }),
    'private 198.51.100.2',
  ],
  [
    'generic by name, one network',
    placed('generic:default', 1),
    placed('generic:default', 2, 'worker', NAMED),
    'name host.example',
  ],
  [
    'generic by name, from elsewhere',
    placed('ec2:eu-west-1', 1),
    placed('generic:default', 2, 'worker', NAMED),
    'name host.example',
  ],
  [
    'no network at all',
    placed('generic:x', 1, 'worker', ALONE),
    placed('generic:x', 2, 'worker', ALONE),
    'public 198.51.100.2',
  ],
  [
    'no address yet',
    placed('ec2:eu-west-1', 1),
    placed('ec2:eu-west-1', 2, 'worker', { privateIpv4: null, publicIpv4: null }),
    'no_address',
  ],
  [
    'no address yet, elsewhere',
    placed('ec2:eu-west-1', 1),
    placed('ec2:us-east-1', 2, 'worker', { privateIpv4: null, publicIpv4: null }),
    'no_address',
  ],
];

const describeReach = (from: Place, to: Place, peerings: Peerings = []): string => {
  const found = reach(from, to, peerings);
  return found.via === null ? found.why : `${found.via} ${found.address}`;
};

describe('reach', () => {
  test.each(PAIRS)('%s', (_what, from, to, expected) => {
    expect(describeReach(from, to)).toBe(expected);
  });

  test('peered networks use private addresses', () => {
    const [a, b] = [placed('ec2:eu-west-1', 1), placed('ec2:us-east-1', 2)];
    expect(describeReach(a, b, [['ec2:vpc-1', 'ec2:vpc-2']])).toBe('private 10.0.0.2');
    expect(describeReach(a, b, [['ec2:vpc-*']])).toBe('private 10.0.0.2');
    expect(describeReach(a, b, [['ec2:vpc-1', 'ec2:vpc-3']])).toBe('public 198.51.100.2');
  });

  test('always prefers the private address within a network', () => {
    for (const [, from, to] of PAIRS)
      if (from.network !== null && from.network === to.network && to.privateIpv4 !== null)
        expect(describeReach(from, to)).toBe(`private ${to.privateIpv4}`);
  });
});

describe('networks', () => {
  test('machines without a network are not connected', () => {
    expect(areConnected(null, null, [])).toBe(false);
    expect(areConnected('a', 'a', [])).toBe(true);
  });

  test.each<[Peerings]>([[[['ec2:vpc-1', 'ec2:vpc-2']]], [[['ec2:vpc-*']]]])(
    'an agent that predates a network in %j dials its managers at the address that the rules allow',
    (peerings) => {
      const [from, to] = [placed('ec2:eu-west-1', 1), placed('ec2:us-east-1', 2, 'manager')];
      const networks = [from.network ?? '', ...peersOf(from.network ?? '', peerings)];
      const near = { network: to.network ?? '', address: '10.0.0.2:2378' };
      const dialed = dialAddress(networks, { address: '198.51.100.2:2378', near });
      expect(`private ${dialed}`).toBe(`${describeReach(from, to, peerings)}:2378`);
      expect(peersOf('ec2:other', peerings)).toEqual([]);
    },
  );

  test('groups peered networks together, and each machine without a network alone', () => {
    const places = ['ec2:eu-west-1', 'ec2:us-east-1', 'azure:westeurope', 'ec2:eu-west-1'].map((where, n) =>
      placed(where, n),
    );
    const names = (peerings: Peerings): string[] =>
      groupByNetwork([...places, placed('x:y', 8, 'worker', ALONE), placed('x:y', 9, 'worker', ALONE)], peerings).map(
        (group) => group.map(({ name }) => name).join(' '),
      );
    expect(names([])).toEqual(['node0 node3', 'node1', 'node2', 'node8', 'node9']);
    expect(names([['ec2:vpc-1', 'ec2:vpc-2']])).toEqual(['node0 node1 node3', 'node2', 'node8', 'node9']);
  });
});

describe('addresses of one machine', () => {
  test.each([
    [placed('ec2:eu-west-1', 1), '198.51.100.1', '10.0.0.1'],
    [placed('ec2:eu-west-1', 1, 'worker', PRIVATE_ONLY), '10.0.0.1', '10.0.0.1'],
    [placed('generic:default', 1, 'worker', { privateIpv4: null }), '198.51.100.1', '198.51.100.1'],
    [placed('generic:default', 1, 'worker', NAMED), 'host.example', 'host.example'],
    [placed('generic:default', 1, 'worker', { privateIpv4: null, publicIpv4: null }), null, null],
  ])('%o', (place, operator, own) => {
    expect(operatorAddress(place)).toBe(operator);
    expect(ownAddress(place)).toBe(own);
  });
});
