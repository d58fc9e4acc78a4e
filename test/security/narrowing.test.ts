/** Narrowing `allow_from` removes the wider rules on every cloud. Rules added outside belt are reported. */
import * as v from 'valibot';
import { afterEach, describe, expect, test, vi } from 'vitest';

import { baseOf } from '../../drivers/azure/network.ts';
import { AzureOptions } from '../../drivers/azure/options.ts';
import { compareRules as compareAzure } from '../../drivers/azure/rules.ts';
import { createDriver as createDigitalOcean } from '../../drivers/digitalocean/driver.ts';
import { DigitalOceanOptions } from '../../drivers/digitalocean/options.ts';
import { createParts as digitalOceanParts } from '../../drivers/digitalocean/parts.ts';
import { createDriver as createEc2 } from '../../drivers/ec2/driver.ts';
import { createParts as ec2Parts } from '../../drivers/ec2/parts.ts';
import type { CreateOrder, Driver } from '../../src/provision/driver.ts';
import { canonicalCidr } from '../../src/net/cidr.ts';
import type { Parts } from '../../src/provision/parts.ts';
import { scaledPace } from '../drivers/scaled-pace.ts';
import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { fakeEc2Options } from '../fakes/ec2/driver-options.ts';
import { startEc2 } from '../fakes/ec2/service.ts';

const cluster = { cluster: 'c', clusterId: 'c0ffee00c0ffee00c0ffee00c0ffee00' };
const neverAborted = new AbortController().signal;

interface CloudFixture {
  readonly region: string;
  readonly type: string;
  with(allowFrom: readonly string[] | undefined): { driver: Driver; parts: Parts };
  /** Rules as `port source`, sorted. */
  rules(): string[];
  add(port: string, source: string): void;
  close(): Promise<void>;
}

async function ec2(): Promise<CloudFixture> {
  const pace = scaledPace(100);
  const fake = await startEc2({ clock: pace.now });
  const group = () => {
    const [only] = fake.region('eu-west-1').groups.values();
    if (only === undefined) throw new Error('No security group was created');
    return only;
  };
  return {
    region: 'eu-west-1',
    type: 't3.micro',
    with: (allowFrom) => {
      const options = fakeEc2Options(fake.url, { allow_from: allowFrom?.slice() });
      return { driver: createEc2(options, { pace }), parts: ec2Parts(options, { pace }) };
    },
    rules: () =>
      group()
        .rules.filter(({ source }) => !source.startsWith('sg-'))
        // "Fragmentation needed" opens no port, and is allowed regardless of `allow_from`.
        .filter(({ protocol, from, to }) => `${protocol} ${from} ${to}` !== 'icmp 3 4')
        .map(({ from, source }) => `${from} ${source}`)
        .sort(),
    add: (port, source) => group().rules.push({ protocol: 'tcp', from: port, to: port, source }),
    close: () => fake.close(),
  };
}

async function digitalOcean(): Promise<CloudFixture> {
  const pace = scaledPace(100);
  const fake = await startDigitalOcean({ token: 'right', clock: pace.now });
  type Rule = { ports: string; protocol: string; sources: { addresses?: string[]; load_balancer_uids?: string[] } };
  const rules = (): Rule[] => [...fake.account.firewalls.values()][0]?.['inbound_rules'] as Rule[];
  return {
    region: 'nyc3',
    type: 's-1vcpu-1gb',
    with: (allowFrom) => {
      const options = v.parse(DigitalOceanOptions, {
        token: 'right',
        api_url: fake.apiUrl,
        ...(allowFrom === undefined ? {} : { allow_from: allowFrom?.slice() }),
      });
      return { driver: createDigitalOcean(options, { pace }), parts: digitalOceanParts(options, { pace }) };
    },
    rules: () =>
      rules()
        .flatMap(({ ports, sources }) => (sources.addresses ?? []).map((one) => `${ports} ${canonicalCidr(one)}`))
        .filter((rule) => !/ 10\.\d+\.0\.0\/16$/.test(rule))
        .sort(),
    add: (ports, source) => rules().push({ protocol: 'tcp', ports, sources: { addresses: [source] } }),
    close: async () => {
      expect(fake.violations).toEqual([]);
      await fake.close();
    },
  };
}

describe.each([
  ['EC2', ec2],
  ['DigitalOcean', digitalOcean],
])('%s', (_, start) => {
  let fixture: CloudFixture;
  afterEach(() => fixture.close());

  async function create(name: string, allowFrom: readonly string[]): Promise<void> {
    const order: CreateOrder = {
      ...cluster,
      id: `0dde0000${name}`,
      machines: [{ name, region: fixture.region, zone: null }],
      type: fixture.type,
      memoryMb: null,
      image: null,
      sshPublicKeys: [],
      userData: null,
      tags: {},
      spot: false,
    };
    const { driver } = fixture.with(allowFrom);
    for await (const one of driver.create(order, neverAborted)) expect(one).toMatchObject({ name });
    await vi.waitUntil(async () => (await driver.list(cluster, neverAborted)).some((one) => one.name === name), 10_000);
  }
  const closed = ['22 203.0.113.7/32', '2376 203.0.113.7/32', '2378 203.0.113.7/32'];

  test('create with a narrower allow_from removes the wider rules and keeps foreign ones', async () => {
    fixture = await start();
    await create('a', ['anywhere', '198.51.100.0/24']);
    expect(fixture.rules()).toEqual(expect.arrayContaining(['22 0.0.0.0/0', '2376 198.51.100.0/24', '2378 0.0.0.0/0']));
    fixture.add('8080', '192.0.2.0/24');
    await create('b', ['203.0.113.7']);
    expect(fixture.rules()).toEqual([...closed, '8080 192.0.2.0/24'].sort());
    // A CIDR block with host bits set must not produce duplicate rules.
    await create('c', ['203.0.113.7/24']);
    await create('d', ['203.0.113.7/24']);
    expect(fixture.rules()).toHaveLength(4);
  });

  test.each([[['22']], [['2376']], [['2378']], [['22', '2376', '2378']]])(
    'a user’s rules for the operators’ ports %j survive create and doctor',
    async (ports) => {
      fixture = await start();
      await create('a', ['198.51.100.0/24']);
      for (const port of ports) fixture.add(port, '192.0.2.9/32');
      const userRules = ports.map((port) => `${port} 192.0.2.9/32`);
      await create('b', ['198.51.100.0/24']);
      await create('c', ['203.0.113.7']);
      expect(fixture.rules()).toEqual([...closed, ...userRules].sort());
      const { parts } = await fixture.with(['203.0.113.7']).parts.find(cluster, neverAborted);
      expect(parts.map(({ state }) => state)).toEqual(['altered']);
    },
  );

  test('doctor reports surplus and foreign rules, and removes only belt’s own', async () => {
    fixture = await start();
    await create('a', ['203.0.113.7', '198.51.100.0/24']);
    fixture.add('80', '0.0.0.0/0');
    const { parts } = fixture.with(['203.0.113.7']);
    const found = (await parts.find(cluster, neverAborted)).parts;
    expect(found.map(({ state, why }) => [state, why])).toEqual([
      ['incomplete', 'has 3 rules for sources not in allow_from'],
      ['altered', 'has rules added outside belt: tcp 80 0.0.0.0/0'],
    ]);
    await parts.mend(cluster, found.slice(0, 1), neverAborted);
    expect(fixture.rules()).toEqual([...closed, '80 0.0.0.0/0'].sort());
    expect((await parts.find(cluster, neverAborted)).parts.map(({ state }) => state)).toEqual(['altered']);
    // An operator without `allow_from` must not lock out others.
    const unknown = await fixture.with(undefined).parts.find(cluster, neverAborted);
    expect(unknown.parts.map(({ state }) => state)).toEqual(['altered']);
  });
});

describe('Azure', () => {
  const options = v.parse(AzureOptions, { allow_from: ['203.0.113.7'] });

  test('doctor compares a group’s rules, and create keeps foreign rules', () => {
    const { wanted, judgement } = baseOf(options);
    const wider = baseOf(v.parse(AzureOptions, { allow_from: ['anywhere'] })).wanted;
    const compare = (existing: typeof wanted) => {
      const { missing, surplus, foreign } = compareAzure(existing, wanted, judgement);
      return { missing, surplus, foreign };
    };
    expect(compare(wanted)).toEqual({ missing: [], surplus: [], foreign: [] });
    const web = { ...(wider[0] as (typeof wider)[0]), name: 'web', priority: 200 };
    expect(compare([...wider, web])).toEqual({
      missing: ['belt-base-tcp-2376'],
      surplus: ['belt-base-tcp-22 (Tcp *)', 'belt-base-tcp-2378 (Tcp *)'],
      foreign: ['web (Tcp *)'],
    });
    expect(compareAzure([...wider, web], wanted, judgement).rules.map(({ name }) => name)).toContain('web');
  });
});
