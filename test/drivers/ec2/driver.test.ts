import * as fc from '../../property.ts';
import { createHash } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { overflows } from '../../../src/planning/network/limits.ts';
import { baseRules, DEFAULT_RULES } from '../../../src/planning/network/rules.ts';
import { EC2Client } from '@aws-sdk/client-ec2';
import { Ec2Region } from '../../../drivers/ec2/api.ts';
import { createDriver } from '../../../drivers/ec2/driver.ts';
import { batchesOf, clientToken } from '../../../drivers/ec2/launch.ts';
import { createParts } from '../../../drivers/ec2/parts.ts';
import { compareRules, permissions, RULE_LIMITS, ruleTexts } from '../../../drivers/ec2/rules.ts';
import { createSnapshots } from '../../../drivers/ec2/snapshots.ts';
import { decodeNames, encodeNames } from '../../../src/machines/name-runs.ts';
import { type Created, type CreateOrder, type Driver, ListedInPart } from '../../../src/provision/driver.ts';
import type { Machine } from '../../../src/machines/machine.ts';
import { resolveSize } from '../../../src/provision/sizes.ts';
import { fakeEc2Options } from '../../fakes/ec2/driver-options.ts';
import { UBUNTU_IMAGE } from '../../fakes/ec2/images.ts';
import { startEc2, type Ec2Fake } from '../../fakes/ec2/service.ts';
import type { RegionOptions } from '../../fakes/ec2/state.ts';
import { motoFound, startMoto, type Moto } from '../../fakes/moto.ts';
import { scaledPace } from '../scaled-pace.ts';
import { createDisks } from '../../../drivers/ec2/disks.ts';
import { order as orderMachines } from '../order.ts';

const never = new AbortController().signal;
const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 belt';
const CLUSTER = { cluster: 'swarm2k', clusterId: '0123456789abcdef0123456789abcdef' };

function order(count: number, more: Partial<CreateOrder> = {}): CreateOrder {
  const machines = Array.from({ length: count }, (_, n) => ({ name: `node${n + 1}`, region: 'eu-west-1', zone: null }));
  return {
    ...CLUSTER,
    id: 'a1b2c3',
    machines,
    type: 't3.nano',
    memoryMb: 512,
    image: null,
    sshPublicKeys: [KEY],
    userData: null,
    tags: { purpose: 'test' },
    spot: false,
    ...more,
  };
}

async function create(
  driver: Driver,
  asked: CreateOrder,
  signal = never,
): Promise<{ made: Machine[]; failed: Extract<Created, { failed: string }>[] }> {
  const made: Machine[] = [];
  const failed: Extract<Created, { failed: string }>[] = [];
  for await (const created of driver.create(asked, signal))
    'failed' in created ? failed.push(created) : made.push(created);
  return { made, failed };
}

describe('batches', () => {
  const machine = (
    name: string,
    region = 'r',
    zone: string | null = null,
  ): { name: string; region: string; zone: string | null } => ({ name, region, zone });

  test('holds a hundred of one region and zone', () => {
    const batches = batchesOf(Array.from({ length: 250 }, (_, n) => machine(`n${n}`, n % 2 === 0 ? 'a' : 'b')));
    expect(batches.map((b) => [b.region, b.names.length])).toEqual([
      ['a', 100],
      ['b', 100],
      ['a', 25],
      ['b', 25],
    ]);
  });

  test.each([
    [['node1', 'node2', 'node3'], 'node1+2'],
    [['node1', 'node4', 'node7'], 'node1+2/3'],
    [['node08', 'node09', 'node10'], 'node08+2'],
    [['node99', 'node100'], 'node99+1'],
    [['mg0', 'x', 'y'], 'mg0,x,y'],
    [['a1', 'b2'], 'a1,b2'],
  ])('%j are written %s', (names, text) => {
    expect([encodeNames(names), decodeNames(text)]).toEqual([text, names]);
  });

  test('reads back any names it writes, in a tag’s 256 characters', async () => {
    const name = fc
      .tuple(fc.constantFrom('n', 'node', 'mg', 'a-b'), fc.nat(300), fc.nat(4))
      .map(([prefix, n, width]) => prefix + String(n).padStart(width, '0'));
    const check = (names: string[]): void => {
      for (const batch of batchesOf(names.map((n) => machine(n)))) {
        expect(decodeNames(encodeNames(batch.names))).toEqual(batch.names);
        expect(encodeNames(batch.names).length).toBeLessThanOrEqual(256);
      }
    };
    await fc.assert(fc.property(fc.uniqueArray(name, { minLength: 1, maxLength: 120 }), check), { numRuns: 300 });
  });

  test('asks with the same token for the same machines, with another for any others', () => {
    const batch = { region: 'r', zone: null, names: ['a', 'b'] };
    expect(clientToken('o', batch, 't')).toBe(clientToken('o', { ...batch }, 't'));
    expect(
      new Set([
        clientToken('o', batch, 't'),
        clientToken('p', batch, 't'),
        clientToken('o', batch, 'u'),
        clientToken('o', { ...batch, names: ['a'] }, 't'),
      ]).size,
    ).toBe(4);
    expect(clientToken('o', batch, 't')).toHaveLength(64);
  });

  test('opens 22 and 2378 to anywhere when told to, 2376 and 2377 never', () => {
    const world = permissions(baseRules({ ...DEFAULT_RULES, allowFrom: ['anywhere'] }), 'sg-1').filter((p) =>
      p.IpRanges?.some((range) => range.CidrIp === '0.0.0.0/0'),
    );
    expect(world.map((p) => `${p.IpProtocol} ${p.FromPort} ${p.ToPort}`)).toEqual([
      'tcp 22 22',
      'tcp 2378 2378',
      'icmp 3 4',
    ]);
  });

  test('word of a packet that was too large is let in from anywhere, whatever other ICMP a user lets in', () => {
    const ping = { IpProtocol: 'icmp', FromPort: 8, ToPort: -1, IpRanges: [{ CidrIp: '0.0.0.0/0' }] };
    const { missing, foreign } = compareRules({ IpPermissions: [ping] }, baseRules(DEFAULT_RULES), 'sg-1');
    expect(ruleTexts(missing).filter((text) => text.startsWith('icmp'))).toEqual(['icmp sg-1', 'icmp 3/4 0.0.0.0/0']);
    expect(foreign).toEqual(['icmp 8 0.0.0.0/0']);
  });

  test.each([52, 53])('a group with %i open TCP ports is refused exactly where EC2 would refuse it', (count) => {
    const open = Array.from({ length: count }, (_, n) => ({ protocol: 'tcp' as const, first: 80 + n, last: 80 + n }));
    const rules = baseRules({ ...DEFAULT_RULES, open: [...open, { protocol: 'udp', first: 53, last: 53 }] }).filter(
      ({ set }) => set === 'base',
    );
    expect([permissions(rules, 'sg-1').length, overflows(rules, RULE_LIMITS).length]).toEqual([count + 8, count - 52]);
  });
});

describe('the ec2 driver on the fake', () => {
  let fake: Ec2Fake;
  afterEach(() => fake.close());
  async function start(more: Partial<RegionOptions> & { options?: object } = {}): Promise<Driver> {
    const pace = scaledPace(100);
    fake = await startEc2({ clock: pace.now, ...more });
    return createDriver(fakeEc2Options(fake.url, more.options), { pace });
  }

  test('a machine that is made anew gets the address that its ending instance still holds', async () => {
    const driver = await start();
    const [old] = (await create(driver, order(2))).made as [Machine];
    Object.assign(fake.options, { bootMs: 30_000 });
    await driver.destroy([old.id], never);
    const machines = [{ name: old.name, region: old.region, zone: null, privateIpv4: old.privateIpv4 ?? '' }];
    const { made, failed } = await create(driver, order(1, { id: 'd4e5f6', machines }));
    expect([failed, made.map(({ privateIpv4 }) => privateIpv4)]).toEqual([[], [old.privateIpv4]]);
  });

  test.each([{}, { disk_gb: 20 }])('the root disk alone goes, whatever its image says: %j', async (options) => {
    const driver = await start({ options });
    const { images, instances } = fake.region('eu-west-1');
    const id = 'ami-0123456789abcdef0';
    const keptDisks = ['/dev/sda1', '/dev/sdf'];
    images.set(id, { id, name: 'centos', madeMs: 0, snapshot: 'snap-1', tags: new Map(), keptDisks });
    await create(driver, order(1, { image: id }));
    expect([...instances.values()].map((one) => one.keptDisks)).toEqual([['/dev/sdf']]);
  });

  test('rules that fit a group take the place of others, also where both together would not', async () => {
    const from = (net: number) => ({ allow_from: Array.from({ length: 12 }, (_, n) => `203.0.${net}.${n + 1}`) });
    await create(await start({ options: from(1) }), order(1));
    const moved = createDriver(fakeEc2Options(fake.url, from(2)), { pace: scaledPace(100) });
    const { failed } = await create(moved, order(1, { id: 'd4e5f6' }));
    const [group] = fake.region('eu-west-1').groups.values();
    const count = (net: number) => group?.rules.filter(({ source }) => source.startsWith(`203.0.${net}.`)).length;
    expect([failed, count(1), count(2)]).toEqual([[], 0, 36]);
  });

  test('asks for metadata by token only and one hop, with the cluster’s key and group', async () => {
    const driver = await start();
    await create(driver, order(2));
    const region = fake.region('eu-west-1');
    expect(
      [...region.instances.values()].map((i) => [i.httpTokens, i.hopLimit, i.groups.length, i.key?.slice(0, 5)]),
    ).toEqual([
      ['required', '1', 1, 'belt-'],
      ['required', '1', 1, 'belt-'],
    ]);
    expect([...region.groups.values()][0]?.rules).toHaveLength(10);
  });

  test.each(['cn-north-1', 'us-gov-west-1'])(
    'finds API and image in %s, which is no part of the rest',
    async (name) => {
      const driver = await start({ options: { region: name, image: 'ubuntu-24.04' } });
      expect(await driver.validate(never)).toEqual([]);
      const { url } = await Ec2Region.open(name, { ...fakeEc2Options(fake.url), endpoint: undefined }, {});
      const client = new EC2Client({ region: name });
      expect(`${url}/`).toBe(client.config.endpointProvider({ Region: name }).url.href);
    },
  );

  test.each([true, false])('in a subnet that somebody made, public_addresses: %s says it', async (isPublic) => {
    const subnet = 'subnet-0123456789abcdef0';
    await create(await start({ options: { subnet, public_addresses: isPublic } }), order(1));
    const [instance] = fake.region('eu-west-1').instances.values();
    expect([instance?.publicIp !== null, instance?.groups.length]).toEqual([isPublic, 1]);
  });

  test('tells which machines are interruptible', async () => {
    const driver = await start({ lagMs: 0 });
    await create(driver, order(1));
    const [rented] = (await create(driver, order(1, { id: 'd4', spot: true }))).made;
    expect([rented?.spot, (await driver.list(CLUSTER, never)).map(({ spot }) => spot)]).toEqual([
      true,
      [undefined, true],
    ]);
  });

  test('lets in the key pair of the account that the configuration names, and says where there is none', async () => {
    const named = await start({
      options: {
        ssh_key_fingerprint: createHash('sha256')
          .update(Buffer.from(KEY.split(' ')[1] as string, 'base64'))
          .digest('base64'),
      },
    });
    await expect(create(named, order(1))).resolves.toMatchObject({
      made: [],
      failed: [
        { error: { code: 'config', message: expect.stringMatching(/^No key pair in eu-west-1 has the fingerprint /) } },
      ],
    });
    const region = fake.region('eu-west-1');
    region.keys.set('mine', { name: 'mine', id: 'key-1', text: KEY, tags: new Map(), madeMs: 0 });
    await create(named, order(1));
    expect([[...region.instances.values()].map(({ key }) => key), [...region.keys.keys()]]).toEqual([
      ['mine'],
      ['mine'],
    ]);
  });

  test('falls back to the zones that the region has', async () => {
    const capacity = new Map(['a', 'c'].map((letter) => [`t3.nano/eu-west-1${letter}`, 0]));
    const driver = await start({ capacity, zoneLetters: 'acd', options: { fallback_zones: true } });
    const asked = order(1);
    const { made } = await create(driver, { ...asked, machines: [{ ...asked.machines[0], zone: 'eu-west-1a' }] });
    expect(made.map(({ datacenter }) => datacenter)).toEqual(['ec2:eu-west-1/eu-west-1d']);
  });

  test('goes to another zone and type only where it may', async () => {
    const capacity = (): Map<string, number> =>
      new Map([
        ['t3.nano/eu-west-1a', 2],
        ['t3.nano/eu-west-1b', 1],
        ['t3.nano/eu-west-1c', 0],
      ]);
    const asked = order(5);
    const inA = { ...asked, machines: asked.machines.map((m) => ({ ...m, zone: 'eu-west-1a' })) };
    expect((await create(await start({ capacity: capacity() }), inA)).made).toHaveLength(2);
    await fake.close();
    const { made, failed } = await create(
      await start({ capacity: capacity(), options: { fallback_zones: true, fallback_types: ['t3.micro'] } }),
      inA,
    );
    expect([made.map((m) => m.size).sort(), failed]).toEqual([
      ['t3.micro', 't3.micro', 't3.nano', 't3.nano', 't3.nano'],
      [],
    ]);
  });

  test.each([
    ['shows half of each batch: the whole order is asked for again', 2, (names: readonly string[]) => names],
    [
      'shows half of each batch: some names were saved before the run died',
      2,
      (names: readonly string[]) => names.slice(7),
    ],
    ['shows nothing yet: a batch was saved before the run died', 1, (names: readonly string[]) => names.slice(100)],
  ])('a run that died, and a list that %s, and nothing is made twice', async (_title, every, stillOpen) => {
    // These instances are on no list until the next run has asked for them.
    let isHidden = true;
    const driver = await start({
      lagMs: (instance) => (isHidden && instance.launchIndex % every === every - 1 ? 3_600_000 : 0),
    });
    const asked = order(230);
    const dies = new AbortController();
    fake.faults.add({
      kind: 'refused',
      on: () => (
        fake.calls.get('RunInstances') === 3 && fake.region('eu-west-1').alive() === 230 && dies.abort(), false
      ),
    });
    await expect(create(driver, asked, dies.signal)).rejects.toMatchObject({ code: 'interrupted' });
    fake.faults.add({ kind: 'refused', on: ({ name }) => (name === 'RunInstances' && (isHidden = false), false) });
    const open = new Set(stillOpen(asked.machines.map((machine) => machine.name)));
    const { made, failed } = await create(driver, {
      ...asked,
      machines: asked.machines.filter((machine) => open.has(machine.name)),
    });
    expect([made.map((machine) => machine.name).sort(), failed, fake.region('eu-west-1').alive()]).toEqual([
      [...open].sort(),
      [],
      230,
    ]);
  });

  test.each([
    ['the newest image is another by now', { image: UBUNTU_IMAGE }, 0],
    ['its disks shall be larger', { disk_gb: 20 }, 3],
  ])(
    'a run that died, and %s: nothing is made twice, and what is missing by the next at the latest',
    async (_what, more, refused) => {
      let isHidden = true;
      const first = await start({
        options: { image: 'ami-0fa4e000000000001' },
        lagMs: () => (isHidden ? 3_600_000 : 0),
      });
      const region = fake.region('eu-west-1');
      const [id, madeMs] = ['ami-0fa4e000000000001', 0];
      region.images.set(id, { id, name: 'older', madeMs, snapshot: 'snap-1', tags: new Map() });
      await create(first, order(3));
      const changed = createDriver(fakeEc2Options(fake.url, { image: id, ...more }), {
        pace: scaledPace(100),
      });
      fake.faults.add({
        kind: 'refused',
        on: () => (fake.calls.get('RunInstances') === 4 && (isHidden = false), false),
      });
      expect((await create(changed, order(3))).failed).toHaveLength(refused);
      const { made } = await create(changed, order(3));
      expect([made.map(({ name }) => name).sort(), region.alive()]).toEqual([['node1', 'node2', 'node3'], 3]);
    },
  );

  test('what one call made comes in one turn of the event loop, so that it is written down as a whole', async () => {
    const driver = await start();
    let turn = 0;
    const count = (): void => void ((turn += 1), (ticking = setImmediate(count)));
    let ticking = setImmediate(count);
    const calls = [new Set<number>(), new Set<number>(), new Set<number>()];
    for await (const created of driver.create(order(230), never))
      if (!('failed' in created)) calls[Math.floor((Number(created.name.slice(4)) - 1) / 100)]?.add(turn);
    clearImmediate(ticking);
    expect(calls.map(({ size }) => size)).toEqual([1, 1, 1]);
  });

  test('a batch that got less than it asked for is completed by the next run', async () => {
    const capacity = new Map([['t3.nano', 40]]);
    const driver = await start({ capacity });
    expect((await create(driver, order(100))).made).toHaveLength(40);
    capacity.set('t3.nano', 100);
    const { made, failed } = await create(driver, order(100));
    expect([new Set(made.map((machine) => machine.name)).size, failed, fake.region('eu-west-1').alive()]).toEqual([
      100,
      [],
      100,
    ]);
  });

  test('group and key that were just made are known to no other call for a moment, and waited for', async () => {
    const driver = await start({ partLagMs: 4_000 });
    const { made, failed } = await create(driver, order(3));
    expect([
      made.length,
      failed,
      [...fake.region('eu-west-1').groups.values()].map(({ rules }) => rules.length),
    ]).toEqual([3, [], [10]]);
    // The answer that told the group's id was lost: it is there, and on no list yet.
    fake.region('eu-west-1').groups.clear();
    fake.faults.add({ kind: 'lost-reply', on: 'CreateSecurityGroup' });
    expect(await create(driver, order(5))).toMatchObject({ failed: [] });
  });

  test('one machine that may not go, or not change, keeps no other of its call', async () => {
    const driver = await start();
    const { made } = await create(driver, order(30));
    const [held] = fake.region('eu-west-1').instances.values();
    Object.assign(held ?? {}, { isProtected: true });
    const outcomes = await driver.destroy(
      made.map(({ id }) => id),
      never,
    );
    expect(outcomes.filter(({ ok }) => !ok)).toEqual([
      expect.objectContaining({
        name: `eu-west-1/${held?.id}`,
        error: expect.objectContaining({ message: expect.stringContaining('may not be terminated') }),
      }),
    ]);
    expect(fake.region('eu-west-1').alive()).toBe(1);
  });

  test('a call that is answered with an ended instance each time is not repeated without end', async () => {
    const driver = await start();
    const ended = '<instanceId>i-1</instanceId><instanceState><name>terminated</name></instanceState>';
    const body = `<RunInstancesResponse><instancesSet><item>${ended}</item></instancesSet></RunInstancesResponse>`;
    fake.faults.add({ kind: 'answer', on: 'RunInstances', status: 200, body, times: 100 });
    expect(await create(driver, order(1))).toMatchObject({
      made: [],
      failed: [{ failed: 'node1', error: { code: 'driver_unavailable' } }],
    });
  });

  test('an instance that is on no list yet is not gone: it is ended', async () => {
    let looks = -1;
    const driver = await start({ lagMs: () => (looks < 2 ? 3_600_000 : 0) });
    const { made } = await create(driver, order(2));
    const ids = made.map(({ id }) => id);
    looks = 0;
    fake.faults.add({ kind: 'refused', on: ({ name }) => (name === 'DescribeInstances' && (looks += 1), false) });
    expect((await driver.destroy(ids, never)).map((one) => one.ok && one.note)).toEqual([undefined, undefined]);
    expect(fake.region('eu-west-1').alive()).toBe(0);
  });

  test.each([
    [
      'a session token that has expired',
      '<Response><Errors><Error><Code>RequestExpired</Code><Message>Request has expired.</Message></Error></Errors></Response>',
      400,
      {
        code: 'driver_auth',
        message: 'eu-west-1: EC2: RequestExpired: Request has expired.',
        next: expect.stringContaining('Renew the credentials'),
      },
    ],
    [
      'a proxy that refuses',
      '<html><body>Blocked</body></html>',
      403,
      { code: 'driver', message: 'eu-west-1: EC2: status 403' },
    ],
  ])('tells of %s', async (_what, body, status, told) => {
    const driver = await start();
    fake.faults.add({ kind: 'answer', status, body, on: 'DescribeInstances' });
    await expect(driver.list(CLUSTER, never)).rejects.toMatchObject(told);
  });

  test('tells within seconds that it gets no list of types', async () => {
    const driver = await start();
    fake.faults.add({ kind: 'answer', status: 503, on: 'DescribeInstanceTypes', times: 10 });
    await expect(driver.types(never)).rejects.toMatchObject({ code: 'driver_unavailable' });
    expect(fake.calls.get('DescribeInstanceTypes')).toBeLessThan(7);
  });

  test('leaves no group and no key behind', async () => {
    const driver = await start();
    const { made } = await create(driver, order(3));
    await driver.destroy(
      made.map((m) => m.id),
      never,
    );
    expect([fake.region('eu-west-1').keys.size, fake.region('eu-west-1').groups.size]).toEqual([0, 0]);
  });

  test('a list that is empty by mistake takes no key pair from the instances that stay', async () => {
    const driver = await start();
    const { made } = await create(driver, order(2));
    const body = '<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>';
    const isAfter = ({ name }: { name: string }): boolean =>
      name === 'DescribeInstances' && fake.calls.has('TerminateInstances');
    fake.faults.add({ kind: 'answer', status: 200, body, on: isAfter });
    const [outcome] = await driver.destroy([made[0]?.id ?? ''], never);
    expect([outcome?.ok && outcome.note, fake.region('eu-west-1').keys.size]).toEqual([undefined, 1]);
  });

  test.each(['instance', 'group'])('a security group that an %s of others needs is not waited for', async (kind) => {
    const driver = await start();
    const ids = (await create(driver, order(1))).made.map(({ id }) => id);
    const region = fake.region('eu-west-1');
    const [[instance], [group]] = [[...region.instances.values()], [...region.groups.values()]];
    if (instance === undefined || group === undefined) throw new Error('nothing was made');
    const rules = [{ protocol: 'tcp', from: '5432', to: '5432', source: group.id }];
    if (kind === 'instance') region.instances.set('i-mine', { ...instance, id: 'i-mine', tags: new Map() });
    else region.groups.set('sg-mine', { ...group, id: 'sg-mine', name: 'database', tags: new Map(), rules });
    const note = `removed; security group ${group.id} was not deleted because it is in use by ${kind === 'instance' ? 'i-mine' : 'sg-mine'}`;
    expect(await driver.destroy(ids, never)).toMatchObject([{ ok: true, note }]);
    const parts = createParts(fakeEc2Options(fake.url));
    expect([region.keys.size, await parts.find(CLUSTER, never)]).toEqual([0, { parts: [], down: [] }]);
    // Twice at most: its own instance may not have ended at once.
    expect(fake.calls.get('DeleteSecurityGroup')).toBeLessThan(3);
  });

  test('a security group gets the rules it lacks and no other, after a crash and when allow_from changes', async () => {
    const driver = await start();
    await create(driver, order(1));
    const [group] = fake.region('eu-west-1').groups.values();
    group?.rules.splice(2);
    const moved = createDriver(fakeEc2Options(fake.url, { allow_from: ['203.0.113.7', '198.51.100.0/24'] }), {
      pace: scaledPace(100),
    });
    await create(moved, order(1, { id: 'another', machines: [{ name: 'late', region: 'eu-west-1', zone: null }] }));
    expect(
      group?.rules
        .map(({ protocol, from, source }) => `${protocol}/${from} ${source === group.id ? 'members' : source}`)
        .sort(),
    ).toEqual([
      '50/-1 members',
      'icmp/-1 members',
      'icmp/3 0.0.0.0/0',
      'tcp/22 198.51.100.0/24',
      'tcp/22 203.0.113.7/32',
      'tcp/2376 198.51.100.0/24',
      'tcp/2376 203.0.113.7/32',
      'tcp/2377 members',
      'tcp/2378 198.51.100.0/24',
      'tcp/2378 203.0.113.7/32',
      'tcp/7946 members',
      'udp/4789 members',
      'udp/7946 members',
    ]);
  });

  test('a region that a policy closes is searched only where the cluster has been', async () => {
    const driver = await start({ options: { regions: undefined } });
    await create(driver, order(1));
    fake.settings.closedRegion = 'us-west-2';
    expect(await driver.list(CLUSTER, never)).toHaveLength(1);
    const options = fakeEc2Options(fake.url, { regions: undefined });
    expect(await createSnapshots(options).list(CLUSTER, never)).toEqual([]);
    expect((await createParts(options).find(CLUSTER, never)).down).toEqual([]);
    const been = createDriver({ ...options, recorded: ['us-west-2'] });
    await expect(been.list(CLUSTER, never)).rejects.toBeInstanceOf(ListedInPart);
  });

  test('a region that is down fails its own machines and no other: list, create, stop, rm', async () => {
    const driver = await start({ options: { regions: ['eu-west-1', 'us-east-1'] } });
    const inTwo = (prefix: string): CreateOrder => ({
      ...order(4, { id: prefix }),
      machines: [1, 2, 3, 4].map((n) => ({
        name: `${prefix}${n}`,
        region: n % 2 === 0 ? 'us-east-1' : 'eu-west-1',
        zone: null,
      })),
    });
    const first = await create(driver, inTwo('a'));
    const ids = first.made.map((m) => m.id).sort();
    fake.settings.downRegion = 'us-east-1';
    const listed = await driver.list(CLUSTER, never).catch((error: unknown) => error);
    expect(listed).toBeInstanceOf(ListedInPart);
    expect([
      (listed as ListedInPart).machines.map((m) => m.name).sort(),
      [...(listed as ListedInPart).regions.keys()],
    ]).toEqual([['a1', 'a3'], ['us-east-1']]);
    const { made, failed } = await create(driver, inTwo('b'));
    expect([made.map((m) => m.name).sort(), failed.map((one) => `${one.failed} ${one.error.code}`).sort()]).toEqual([
      ['b1', 'b3'],
      ['b2 driver_unavailable', 'b4 driver_unavailable'],
    ]);
    for (const act of [
      () => driver.power(ids, 'stop', never),
      () => driver.resize(ids, 't3.micro', never),
      () => driver.destroy(ids, never),
    ]) {
      expect(Object.fromEntries((await act()).map(({ name, ok }) => [name.split('/')[0], ok]))).toEqual({
        'eu-west-1': true,
        'us-east-1': false,
      });
    }
    fake.settings.downRegion = null;
    expect((await driver.list(CLUSTER, never)).map((m) => m.name).sort()).toEqual(['a2', 'a4', 'b1', 'b3']);
  });
});

describe.skipIf(!motoFound)('the ec2 driver on moto (needs moto_server)', () => {
  let moto: Moto;
  beforeAll(async () => {
    moto = await startMoto();
  });
  afterAll(() => moto.close());

  test('creates, lists, stops, resizes, starts and ends machines, and leaves nothing', async () => {
    const pace = scaledPace(20);
    const driver = createDriver(fakeEc2Options(moto.url, { whole_batches: true, image: moto.image }), { pace });
    expect(await driver.validate(never)).toEqual([]);
    const types = await driver.types(never);
    expect(['512mb', '2gb', '4gb', '8gb', '16gb', '64gb'].map((size) => resolveSize(types, size, []).type)).toEqual([
      't3.nano',
      't3.small',
      't3.medium',
      't3.large',
      't3.xlarge',
      expect.stringMatching(/^m\d\w*\.4xlarge$/),
    ]);
    const { made, failed } = await create(driver, order(30));
    expect([made.length, failed]).toEqual([30, []]);
    const listed = await driver.list(CLUSTER, never);
    expect(listed.map((m) => m.name).sort()).toEqual(
      order(30)
        .machines.map((m) => m.name)
        .sort(),
    );
    const ids = listed.map((m) => m.id).slice(0, 3);
    expect((await driver.power(ids, 'stop', never)).every((o) => o.ok)).toBe(true);
    expect((await driver.resize(ids, 't3.small', never)).every((o) => o.ok)).toBe(true);
    expect((await driver.power(ids, 'start', never)).every((o) => o.ok)).toBe(true);
    expect(
      (await driver.list(CLUSTER, never)).filter((m) => m.size === 't3.small' && m.status === 'active'),
    ).toHaveLength(3);
    expect(
      (
        await driver.destroy(
          listed.map((m) => m.id),
          never,
        )
      ).every((o) => o.ok),
    ).toBe(true);
    expect(await driver.list(CLUSTER, never)).toEqual([]);
  });

  test('creates, moves, grows and deletes a disk, and lists no root volume', async () => {
    const ports = { pace: scaledPace(20) };
    const options = fakeEc2Options(moto.url, { whole_batches: true, image: moto.image });
    const driver = createDriver(options, ports);
    const disks = createDisks(options, ports);
    await orderMachines(driver, moto.region, 't3.nano', 2, { ...CLUSTER, sshPublicKeys: [KEY] });
    const [a, b] = await driver.list(CLUSTER, never);

    const wanted = { key: crypto.randomUUID(), volume: 'db', sizeGb: 5 };
    const disk = await disks.create(CLUSTER, wanted, a, never);
    expect(await disks.create(CLUSTER, wanted, a, never)).toEqual(disk);
    await disks.attach(CLUSTER, disk, a, never);
    await driver.power([a.id], 'kill', never);
    expect(await disks.powerOf(a, never)).toBe('off');
    await disks.detach(CLUSTER, disk, a.id, never);
    await disks.attach(CLUSTER, disk, b, never);
    await disks.grow(CLUSTER, disk, 6, never);
    expect(await disks.list(CLUSTER, never)).toMatchObject([{ id: disk.id, sizeGb: 6, machineId: b.id }]);

    await driver.destroy([a.id, b.id], never);
    expect(await disks.powerOf(b, never)).toBe('deleted');
    expect(await disks.get(CLUSTER, disk, never)).toMatchObject({ machineId: null });
    await disks.remove(CLUSTER, disk, never);
    expect(await disks.list(CLUSTER, never)).toEqual([]);
  });
});
