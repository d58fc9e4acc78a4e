import { describe, expect, test } from 'vitest';
import { countRules, overflows, remainingRuleCapacity } from '../../../src/planning/network/limits.ts';
import { parsePorts } from '../../../src/planning/network/open-ports.ts';
import type { Place } from '../../../src/planning/network/place.ts';
import { mtuOf, type PlanInput, planNetwork } from '../../../src/planning/network/plan.ts';
import { baseRules, DEFAULT_RULES, type Rule, rulesOf } from '../../../src/planning/network/rules.ts';
import { placed, PRIVATE_ONLY } from './places.ts';

const formatRule = ({ to, protocol, first, last, sources }: Rule): string =>
  `${to} ${protocol} ${first}${last === first ? '' : `-${last}`} ${sources
    .map((source) => (source.kind === 'block' ? source.cidr : source.kind))
    .join(' ')}`;
const MEMBERS = [
  'members tcp 2377 members',
  'members tcp 7946 members',
  'members udp 7946 members',
  'members udp 4789 members',
  'members esp 0 members',
  'members icmp 0 members',
  'managers tcp 2378 members',
];
const OFFICE = { ...DEFAULT_RULES, allowFrom: ['203.0.113.7'] };

describe('firewall rules for every machine', () => {
  test.each([
    [['203.0.113.7'], ['22', '2376', '2378'].map((port) => `members tcp ${port} 203.0.113.7/32`)],
    [
      ['203.0.113.0/24', '192.0.2.9'],
      ['22', '2376', '2378'].map((port) => `members tcp ${port} 203.0.113.0/24 192.0.2.9/32`),
    ],
    [['anywhere'], ['22', '2378'].map((port) => `members tcp ${port} 0.0.0.0/0`)],
    [[], []],
  ])('allow_from %j', (allowFrom, operators) => {
    expect(baseRules({ ...DEFAULT_RULES, allowFrom }).map(formatRule)).toEqual([...operators, ...MEMBERS]);
  });

  test('port 2378 on workers is open to operators only', () => {
    const to2378 = baseRules(OFFICE).filter(({ first }) => first === 2378);
    expect(to2378.map(formatRule)).toEqual(['members tcp 2378 203.0.113.7/32', 'managers tcp 2378 members']);
  });

  test('service ports are open to the sources in open_from', () => {
    const open = ['80', '443/tcp', '5000:5010/udp'].map((text) => parsePorts(text));
    const services = (openFrom: readonly string[]): string[] =>
      baseRules({ ...DEFAULT_RULES, open, openFrom })
        .map(formatRule)
        .slice(MEMBERS.length);
    expect(services(['anywhere'])).toEqual([
      'members tcp 80 0.0.0.0/0',
      'members tcp 443 0.0.0.0/0',
      'members udp 5000-5010 0.0.0.0/0',
    ]);
    expect(services(['192.0.2.0/24'])[0]).toBe('members tcp 80 192.0.2.0/24');
  });

  test('open_on limits service ports to nodes with the label', () => {
    const settings = { ...DEFAULT_RULES, open: [parsePorts('80')], openOn: 'tier=web' };
    expect(baseRules(settings).map(formatRule)).toEqual(MEMBERS);
    const rules = rulesOf('docker:one', [placed('docker:one', 1)], settings, []);
    expect(rules.filter(({ set }) => set === 'services').map(formatRule)).toEqual(['labelled tcp 80 0.0.0.0/0']);
  });
});

describe('open', () => {
  test.each([
    ['80', { first: 80, last: 80, protocol: 'tcp' }],
    ['443/tcp', { first: 443, last: 443, protocol: 'tcp' }],
    ['5000:5010/udp', { first: 5000, last: 5010, protocol: 'udp' }],
    ['2378/udp', { first: 2378, last: 2378, protocol: 'udp' }],
    ['4789/tcp', { first: 4789, last: 4789, protocol: 'tcp' }],
  ])('%s', (text, ports) => expect(parsePorts(text)).toEqual(ports));

  test.each([
    '',
    'http',
    '0',
    '65536',
    '90:80',
    '80/sctp',
    '22',
    '2370:2380',
    '2375',
    '2377/tcp',
    '7946/udp',
    '4789/udp',
    '1:65535/udp',
    '51820/udp',
  ])('%j is refused', (text) => {
    expect(() => parsePorts(text)).toThrow(`'${text}'`);
  });

  test('reserves a custom overlay port for members', () => {
    expect(() => parsePorts('5000:5010/udp', 5005)).toThrow('5005/udp is reserved');
    expect(parsePorts('5000:5010/tcp', 5005)).toMatchObject({ first: 5000, last: 5010 });
  });
});

describe('rules for other networks', () => {
  const places = [
    placed('ec2:eu-west-1', 1, 'manager'),
    placed('ec2:us-east-1', 2, 'manager'),
    placed('ec2:eu-west-1', 3),
    placed('ec2:us-east-1', 4),
    placed('azure:westeurope', 5),
  ];
  const extra = (
    network: string,
    overrides: Partial<typeof OFFICE> = {},
    peerings: readonly string[][] = [],
  ): string[] =>
    rulesOf(network, places, { ...OFFICE, ...overrides }, peerings)
      .map(formatRule)
      .slice(3 + MEMBERS.length);

  test('managers allow managers and members in other networks by address', () => {
    expect(extra('ec2:vpc-1')).toEqual([
      'managers tcp 2378 198.51.100.2/32',
      'managers tcp 2378 198.51.100.4/32 198.51.100.5/32',
    ]);
    expect(extra('ec2:vpc-2')).toEqual([
      'managers tcp 2378 198.51.100.1/32',
      'managers tcp 2378 198.51.100.3/32 198.51.100.5/32',
    ]);
  });

  test('a network without managers needs no extra rules', () => {
    expect(extra('azure:/subscriptions/s/virtualnetworks/swarm-westeurope')).toEqual([]);
  });

  test('members_from: anywhere opens one port of the managers', () => {
    expect(extra('ec2:vpc-1', { membersFrom: 'anywhere' })).toEqual(['managers tcp 2378 0.0.0.0/0']);
  });

  test('a single network needs no extra rules, regardless of members_from', () => {
    const alone = [placed('ec2:eu-west-1', 1, 'manager'), placed('ec2:eu-west-1', 3)];
    const rules = rulesOf('ec2:vpc-1', alone, { ...OFFICE, membersFrom: 'anywhere' }, []);
    expect(rules).toEqual(baseRules(OFFICE));
  });

  test('allows members behind NAT by the gateway’s address', () => {
    const behind = [...places, placed('generic:office', 6, 'worker', PRIVATE_ONLY)];
    const rules = rulesOf('ec2:vpc-1', behind, { ...OFFICE, memberBlocks: ['192.0.2.1'] }, []).map(formatRule);
    expect(rules.at(-1)).toBe('managers tcp 2378 198.51.100.4/32 198.51.100.5/32 192.0.2.1/32');
  });

  test('allows members of peered networks by private address', () => {
    expect(extra('ec2:vpc-1', {}, [['ec2:vpc-1', 'ec2:vpc-2']])).toEqual([
      ...['tcp 2377', 'tcp 7946', 'udp 7946', 'udp 4789', 'esp 0'].map(
        (port) => `members ${port} 10.0.0.2/32 10.0.0.4/32`,
      ),
      'managers tcp 2378 10.0.0.2/32',
      'managers tcp 2378 10.0.0.4/32 198.51.100.5/32',
    ]);
  });
});

describe('limits', () => {
  const EC2 = { rules: 60, sources: null };
  const DIGITALOCEAN = { rules: 50, sources: 1000 };
  const spread = (workers: number): Place[] => [
    placed('ec2:eu-west-1', 1, 'manager'),
    ...Array.from({ length: workers }, (_, n) => placed('ec2:us-east-1', n + 2)),
  ];
  const rulesFor = (workers: number): Rule[] => rulesOf('ec2:vpc-1', spread(workers), OFFICE, []);

  test.each([
    [0, []],
    [59, []],
    [60, [{ group: 'managers', needed: 61, limit: 60 }]],
  ])('%d members of another region', (workers, expected) => {
    expect(overflows(rulesFor(workers), EC2)).toEqual(expected);
  });

  test('counts a rule with many sources once if the cloud supports that', () => {
    expect(countRules(rulesFor(1000), DIGITALOCEAN) - countRules(rulesFor(0), DIGITALOCEAN)).toBe(1);
    expect(countRules(rulesFor(1001), DIGITALOCEAN) - countRules(rulesFor(0), DIGITALOCEAN)).toBe(2);
  });

  test('reports the remaining rule capacity', () => {
    expect(remainingRuleCapacity(rulesFor(20), EC2)).toBe(39);
    expect(overflows(rulesFor(20 + 39), EC2)).toEqual([]);
    expect(overflows(rulesFor(20 + 40), EC2)).toHaveLength(1);
  });

  test('suggests a complete command if the limit is exceeded', () => {
    const input: PlanInput = { places: spread(100), kind: 'mesh', rules: OFFICE, peerings: [], limits: { ec2: EC2 } };
    expect(planNetwork(input).refusals).toMatchObject([
      { code: 'rule_limit', next: expect.stringContaining('belt cluster update members_from=anywhere') },
    ]);
    expect(planNetwork({ ...input, rules: { ...OFFICE, membersFrom: 'anywhere' } }).refusals).toEqual([]);
  });
});

describe('the whole plan', () => {
  const plan = (places: readonly Place[]): ReturnType<typeof planNetwork> =>
    planNetwork({ places, kind: 'private', rules: OFFICE, peerings: [], limits: {} });

  test('one EC2 network: operators use public addresses, and all other traffic uses private ones', () => {
    const { flows } = plan([
      placed('ec2:eu-west-1', 1, 'manager'),
      placed('ec2:eu-west-1', 2, 'manager'),
      placed('ec2:eu-west-1', 3),
    ]);
    expect(
      flows.map(({ who, to, address, port, protocol }) => `${who} → ${to} ${address} ${port}/${protocol}`),
    ).toEqual([
      ...['mg1', 'mg2', 'node3'].flatMap((name) =>
        [22, 2378, 2376].map((port) => `operators → ${name} 198.51.100.${name.at(-1)} ${port}/tcp`),
      ),
      'mg1 → mg2 10.0.0.2 2378/tcp',
      'mg2 → mg1 10.0.0.1 2378/tcp',
      'node3 → mg1 10.0.0.1 2378/tcp',
      'node3 → mg2 10.0.0.2 2378/tcp',
      'members of ec2:vpc-1 → mg1 10.0.0.1 2377/tcp',
      'members of ec2:vpc-1 → mg2 10.0.0.2 2377/tcp',
      ...['7946/tcp', '7946/udp', '4789/udp', '0/esp'].map(
        (port) => `members of ec2:vpc-1 → members of ec2:vpc-1 null ${port}`,
      ),
    ]);
  });

  test('grows linearly with the number of machines', () => {
    const places = [
      placed('ec2:eu-west-1', 1, 'manager'),
      ...Array.from({ length: 5000 }, (_, n) => placed('ec2:eu-west-1', n + 2)),
    ];
    expect(plan(places).flows.length).toBe(5001 * 3 + 1 + 5);
  });

  test.each([
    [[placed('ec2:eu-west-1', 1), placed('ec2:eu-west-1', 2)], 9001, 8951],
    [[placed('ec2:eu-west-1', 1), placed('ec2:us-east-1', 2)], 1500, 1450],
    [[placed('azure:westeurope', 1)], 1500, 1450],
    [[placed('openstack:RegionOne', 1), placed('openstack:RegionOne', 2)], 1450, 1400],
    [[placed('openstack:RegionOne', 1), placed('ec2:us-east-1', 2)], 1450, 1400],
  ])('MTU of %#', (places, path, overlay) => {
    expect(mtuOf(places, 'private', [])).toEqual({ path, overlay });
  });
});
