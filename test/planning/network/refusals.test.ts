import { describe, expect, test } from 'vitest';
import { chooseKind } from '../../../src/planning/network/kind.ts';
import type { Peerings, Place } from '../../../src/planning/network/place.ts';
import { type NetworkKind, refusals } from '../../../src/planning/network/refusals.ts';
import { placed, PRIVATE_ONLY } from './places.ts';

const refusalsFor = (places: readonly Place[], kind: NetworkKind, peerings: Peerings = []): string[] =>
  refusals(places, kind, peerings).map(({ code, from, to }) => `${code} ${from} ${to}`);

const NO_ENGINE = { hasEngine: false };
const ec2 = (n: number, role: 'manager' | 'worker', overrides: Partial<Place> = {}): Place =>
  placed('ec2:eu-west-1', n, role, overrides);
const otherRegion = (n: number, role: 'manager' | 'worker', overrides: Partial<Place> = {}): Place =>
  placed('ec2:us-east-1', n, role, overrides);
const office = (n: number, role: 'manager' | 'worker', overrides: Partial<Place> = {}): Place =>
  placed('generic:office', n, role, { ...PRIVATE_ONLY, ...overrides });

const TABLE: readonly (readonly [what: string, places: readonly Place[], privately: string[], mesh: string[]])[] = [
  ['nothing', [], [], []],
  ['one network', [ec2(0, 'manager'), ec2(1, 'manager'), ec2(2, 'worker')], [], []],
  ['one network, private only', [ec2(0, 'manager', PRIVATE_ONLY), ec2(1, 'worker', PRIVATE_ONLY)], [], []],
  ['two regions', [ec2(0, 'manager'), otherRegion(1, 'worker')], ['spans_networks mg0 node1'], []],
  ['two regions without engines', [ec2(0, 'manager', NO_ENGINE), otherRegion(1, 'worker', NO_ENGINE)], [], []],
  [
    'three networks',
    [ec2(0, 'manager'), otherRegion(1, 'worker'), placed('azure:westeurope', 2)],
    ['spans_networks mg0 node1', 'spans_networks mg0 node2'],
    [],
  ],
  ['only one machine has an engine', [ec2(0, 'manager'), otherRegion(1, 'worker', NO_ENGINE)], [], []],
  [
    'a manager on the local driver',
    [placed('local', 0, 'manager', { ...NO_ENGINE, publicIpv4: '127.112.1.1' }), ec2(1, 'worker')],
    ['no_path node1 mg0'],
    ['no_path node1 mg0'],
  ],
  [
    'in no network',
    [ec2(0, 'manager'), otherRegion(1, 'worker', { network: null, privateIpv4: null })],
    ['no_network mg0 node1'],
    [],
  ],
  ['a worker behind NAT', [ec2(0, 'manager'), office(1, 'worker')], ['spans_networks mg0 node1'], []],
  ['a manager behind NAT', [ec2(0, 'manager'), office(1, 'manager')], ['no_path mg0 mg1'], ['no_path mg0 mg1']],
  [
    'both behind NAT, elsewhere',
    [office(0, 'manager'), placed('generic:home', 1, 'worker', PRIVATE_ONLY)],
    ['both_behind_nat node1 mg0'],
    ['both_behind_nat node1 mg0'],
  ],
  [
    'workers behind two NATs, no engines',
    [
      ec2(0, 'manager', NO_ENGINE),
      office(1, 'worker', NO_ENGINE),
      placed('generic:home', 2, 'worker', { ...PRIVATE_ONLY, ...NO_ENGINE }),
    ],
    [],
    [],
  ],
  [
    'workers behind two NATs',
    [ec2(0, 'manager'), office(1, 'worker'), placed('generic:home', 2, 'worker', PRIVATE_ONLY)],
    ['spans_networks mg0 node1', 'spans_networks mg0 node2'],
    ['both_behind_nat node1 node2'],
  ],
];

describe('refusals', () => {
  test.each(TABLE)('%s', (_what, places, privately, mesh) => {
    expect({ private: refusalsFor(places, 'private'), mesh: refusalsFor(places, 'mesh') }).toEqual({
      private: privately,
      mesh,
    });
  });

  test('treats peered networks as one', () => {
    expect(refusalsFor([ec2(0, 'manager'), otherRegion(1, 'worker')], 'private', [['ec2:vpc-1', 'ec2:vpc-2']])).toEqual(
      [],
    );
  });

  test('peering is not transitive, regardless of machine order', () => {
    const [a, b, c] = [ec2(0, 'manager'), otherRegion(1, 'worker'), placed('azure:westeurope', 2)] as const;
    const peerings: Peerings = [
      ['ec2:vpc-1', 'ec2:vpc-2'],
      ['ec2:vpc-1', 'azure:*'],
    ];
    const disconnected = ['spans_networks node1 node2'];
    for (const places of [
      [a, b, c],
      [b, a, c],
    ]) {
      expect(refusalsFor(places, 'private', peerings)).toEqual(disconnected);
      const machines = places.map((one) => ({ ...one, datacenter: `${one.driver}:${one.region}` }));
      const { kind, why } = chooseKind('auto', machines, peerings);
      expect(`${kind}: ${why}`).toBe(`mesh: ${b.network} and ${c.network} cannot reach each other by private address`);
    }
  });

  test('reports both machines, their networks and a command that fixes the problem', () => {
    const [one] = refusals([ec2(0, 'manager'), otherRegion(1, 'worker')], 'private', []);
    expect(one?.message).toContain('mg0 (ec2:vpc-1) and node1 (ec2:vpc-2)');
    expect(one?.hint).toHaveProperty('commands.0', [
      'belt',
      'cluster',
      'update',
      'peered_networks=ec2:vpc-1+ec2:vpc-2',
    ]);
  });

  test('reports one refusal per pair of networks, even for thousands of machines', () => {
    const places = [ec2(0, 'manager'), ...Array.from({ length: 10_000 }, (_, n) => otherRegion(n + 1, 'worker'))];
    expect(refusalsFor(places, 'private')).toEqual(['spans_networks mg0 node1']);
  });
});
