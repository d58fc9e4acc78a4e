import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { Claims } from '../../../drivers/generic/claims.ts';
import { createDriver } from '../../../drivers/generic/driver.ts';
import { GenericOptions } from '../../../drivers/generic/options.ts';
import { findHost } from '../../../drivers/generic/resolve-hosts.ts';
import type { Created, CreateOrder, Dial, Driver } from '../../../src/provision/driver.ts';
import { BeltError } from '../../../src/errors.ts';
import type { Machine } from '../../../src/machines/machine.ts';
import { type FakeHosts, startHosts } from '../../fakes/hosts.ts';

const never = new AbortController().signal;
const CLUSTER = { cluster: 'site', clusterId: '0123456789abcdef0123456789abcdef' };

function order(names: readonly string[], more: Partial<CreateOrder> = {}): CreateOrder {
  const machines = names.map((name) => ({ name, region: 'generic', zone: null }));
  return {
    ...CLUSTER,
    id: 'a1',
    machines,
    type: 'any',
    memoryMb: null,
    image: null,
    sshPublicKeys: [],
    userData: null,
    tags: {},
    spot: false,
    ...more,
  };
}

async function create(driver: Driver, asked: CreateOrder): Promise<string[]> {
  const lines: string[] = [];
  for await (const one of driver.create(asked, never) as AsyncIterable<Created>)
    lines.push('failed' in one ? `${one.failed}: ${one.error.code}: ${one.error.message}` : `${one.name} on ${one.id}`);
  return lines.sort();
}

describe('what the block of generic hosts may say', () => {
  const read = (block: unknown): unknown => {
    const result = v.safeParse(GenericOptions, block);
    return result.success
      ? result.output.hosts
      : result.issues.map((issue) => `${v.getDotPath(issue)}: ${issue.message}`);
  };
  test.each([
    ['an address', ['10.0.0.1'], [{ address: '10.0.0.1' }]],
    ['user and port', ['admin@10.0.0.1:2222'], [{ address: '10.0.0.1', user: 'admin', port: 2222 }]],
    [
      'a block',
      [{ name: 'mg0', address: '10.0.0.1', region: 'rack1', memory_mb: 512 }],
      [{ name: 'mg0', address: '10.0.0.1', region: 'rack1', memory_mb: 512 }],
    ],
    ['an address that is none', ['10.0.0.256'], ["hosts.0: '10.0.0.256' is neither an address nor a host name"]],
    ['a host name', ['me@db.example.com'], [{ address: 'db.example.com', user: 'me' }]],
    ['IPv6', ['[2001:db8::7]:2222', '[::1]'], [{ address: '2001:db8::7', port: 2222 }, { address: '::1' }]],
    ['a range of names', ['db[1:2].example.com:22'], [1, 2].map((n) => ({ address: `db${n}.example.com`, port: 22 }))],
    ['a range of addresses', ['10.0.0.[9:11]'], [9, 10, 11].map((n) => ({ address: `10.0.0.${n}` }))],
    [
      'a range past the last address',
      ['10.0.0.[250:256]'],
      ["hosts.0: '10.0.0.256' is neither an address nor a host name"],
    ],
    ['a range that is reversed', ['db[3:1]'], [expect.stringMatching(/^hosts\.0: .*3:1/)]],
    ['a host of a range again', ['10.0.0.[1:9]', '10.0.0.5'], ['hosts: must not list the same address and port twice']],
    [
      'an unknown key',
      [{ address: '10.0.0.1', prot: 22 }],
      ['hosts.0.prot: Invalid key: Expected never but received "prot"'],
    ],
    ['a port twice', ['10.0.0.1', 'root@10.0.0.1:22'], ['hosts: must not list the same address and port twice']],
    [
      'a name twice',
      [
        { name: 'a', address: '10.0.0.1' },
        { name: 'a', address: '10.0.0.2' },
      ],
      ['hosts: must not use the same name twice'],
    ],
  ])('%s', (_title, hosts, expected) => {
    expect(read({ hosts })).toEqual(expected);
  });
  test('reads again what it gave', () => {
    const once = v.parse(GenericOptions, { hosts: ['admin@10.0.0.1:2222'] });
    expect(v.parse(GenericOptions, once)).toEqual(once);
  });
});

describe('where a host is', () => {
  test.each([
    ['203.0.113.7', { publicIpv4: '203.0.113.7', hostName: undefined }],
    ['2001:db8::7', { publicIpv4: null, hostName: '2001:db8::7' }],
    ['localhost', { publicIpv4: '127.0.0.1', hostName: undefined }],
    ['nobody.invalid', null],
  ])('%s', async (address, found) => {
    expect(await findHost(address)).toEqual(found);
  });
});

describe('hosts that exist already', () => {
  let home: string;
  let hosts: FakeHosts;
  beforeEach(async () => {
    home = mkdtempSync(path.join(tmpdir(), 'belt-generic-'));
    hosts = await startHosts(4, '91.8');
  });
  afterEach(async () => {
    await hosts.close();
    rmSync(home, { recursive: true, force: true });
  });
  const driver = (listed: object[]): Driver =>
    createDriver(
      v.parse(GenericOptions, { hosts: listed.map((host) => ({ port: hosts.port, ...host })), home, timeout: 2 }),
    );
  const at = (n: number): { address: string } => ({ address: hosts.addresses[n] as string });

  test('a host with a name becomes that machine and no other', async () => {
    const made = await create(driver([at(0), { ...at(1), name: 'mg0' }]), order(['mg0', 'node1', 'node2']));
    expect(made).toEqual([
      `mg0 on ${hosts.addresses[1]}:${hosts.port}`,
      `node1 on ${hosts.addresses[0]}:${hosts.port}`,
      'node2: driver_capacity: No free host matches the request',
    ]);
  });

  test('a host of another cluster is told with whose it is, and how it is had when that is gone', async () => {
    const claim = path.join(home, `${hosts.addresses[0]}_${hosts.port}.json`);
    const whose = `${hosts.addresses[0]}:${hosts.port} is already machine old in cluster site (if that cluster no longer exists, delete '${claim}')`;
    await create(driver([at(0)]), order(['old']));
    const other = { cluster: 'new', clusterId: 'f'.repeat(32) };
    for (const [listed, said] of [
      [{ ...at(0), name: 'mg0' }, `mg0: driver: ${whose}`],
      [at(0), `mg0: driver_capacity: No free host matches the request; ${whose}`],
    ] as const)
      expect(await create(driver([listed]), order(['mg0'], other))).toEqual([said]);
    rmSync(claim);
    expect(await create(driver([at(0)]), order(['mg0'], other))).toHaveLength(1);
  });

  test('takes only hosts of the region and size that were asked for, the smallest first', async () => {
    const all = [
      { ...at(0), memory_mb: 4096 },
      { ...at(1), memory_mb: 1024 },
      { ...at(2), memory_mb: 512 },
      { ...at(3), region: 'rack2', memory_mb: 1024 },
    ];
    const asked = order(['a'], { memoryMb: 1024, type: '1024mb' });
    expect(await create(driver(all), asked)).toEqual([`a on ${hosts.addresses[1]}:${hosts.port}`]);
    const inRack2 = {
      ...asked,
      machines: [
        { name: 'b', region: 'rack2', zone: null },
        { name: 'c', region: 'rack2', zone: null },
      ],
    };
    expect(await create(driver(all), inRack2)).toEqual([
      `b on ${hosts.addresses[3]}:${hosts.port}`,
      'c: driver_capacity: No free host matches the request',
    ]);
  });

  test.each([
    ['another user', 0, { user: 'jane.doe' }],
    ['another address, of a host with a name', 1, {}],
  ])('follows what the list says now: %s', async (_what, where, more) => {
    await create(driver([{ ...at(0), name: 'mg0' }]), order(['mg0']));
    const changed = driver([{ ...at(where), name: 'mg0', ...more }]);
    const [listed] = await changed.list(CLUSTER, never);
    const now = {
      id: `${at(0).address}:${hosts.port}`,
      publicIpv4: at(where).address,
      sshUser: 'root',
      ...('user' in more ? { sshUser: more.user } : {}),
    };
    expect(listed).toMatchObject({ ...now, status: 'active' });
    const remembered = { ...(listed as Machine), publicIpv4: '10.0.0.1', sshUser: 'old' };
    expect(changed.asListed?.(remembered)).toMatchObject(now);
  });

  test('a host that is listed by an IPv6 address now is dialed there', () => {
    const hosts = [{ address: '2001:db8::7', name: 'a' }];
    const remembered = { name: 'a', id: '203.0.113.7:22', publicIpv4: '203.0.113.7', privateIpv4: null } as Machine;
    expect(createDriver(v.parse(GenericOptions, { home, hosts })).asListed?.(remembered)).toMatchObject({
      publicIpv4: null,
      hostName: '2001:db8::7',
    });
  });

  test('a host whose name DNS does not tell now is off, and keeps its address', async () => {
    const address = 'rack1.example.invalid';
    const its = { name: 'a', driver: 'generic', sshUser: 'root', region: 'generic', memoryMb: null, tags: {} };
    const machine = { ...its, id: `${address}:22`, publicIpv4: '203.0.113.7', privateIpv4: null, network: null };
    const recorded = [machine as unknown as Machine];
    const here = createDriver({ ...v.parse(GenericOptions, { home, hosts: [{ address, name: 'a' }] }), recorded });
    const listed = await here.list(CLUSTER, never);
    expect(listed.map(({ status, publicIpv4 }) => [status, publicIpv4])).toEqual([['off', '203.0.113.7']]);
  });

  test('a cluster whose files came to another computer keeps its hosts, but for those that another has', async () => {
    await create(driver([at(0), at(1)]), order(['a', 'b']));
    const recorded = await driver([at(0), at(1)]).list(CLUSTER, never);
    rmSync(home, { recursive: true });
    await create(driver([at(1)]), order(['x'], { clusterId: 'f'.repeat(32) }));
    const here = createDriver({ ...v.parse(GenericOptions, { home, timeout: 2 }), recorded });
    const names = async (): Promise<string[]> => (await here.list(CLUSTER, never)).map(({ name }) => name);
    const [kept] = recorded.filter(({ id }) => id.startsWith(at(0).address));
    expect(await names()).toEqual([kept?.name]);
    const told = await here.destroy(
      recorded.map(({ id }) => id),
      never,
    );
    expect(told.map(({ ok, name }) => ok && name)).toEqual(recorded.map(({ id }) => id));
    expect(await names()).toEqual([]);
    expect(await driver([at(1)]).list({ cluster: 'site', clusterId: 'f'.repeat(32) }, never)).toHaveLength(1);
  });

  test('a driver that was opened before a removal does not claim the host again', async () => {
    await create(driver([at(0), at(1)]), order(['a', 'b']));
    const recorded = await driver([]).list(CLUSTER, never);
    const [removed, kept] = recorded;
    const options = { ...v.parse(GenericOptions, { home, timeout: 2 }), recorded };
    const earlier = createDriver(options, { currentMachines: () => ({ [kept.name]: kept }) });

    await createDriver(options).destroy([removed.id], never);
    expect(await earlier.list(CLUSTER, never)).toEqual([kept]);
    expect(await driver([]).list(CLUSTER, never)).toEqual([kept]);
  });

  test("an imported cluster keeps a host despite an older cluster's claim", async () => {
    await create(driver([at(0)]), order(['a']));
    const [machine] = await driver([at(0)]).list(CLUSTER, never);
    rmSync(home, { recursive: true });
    const former = { cluster: 'site', clusterId: 'f'.repeat(32) };
    await create(driver([at(0)]), order(['x'], former));

    const recorded = [{ ...machine, createdAt: new Date(Date.now() + 60_000).toISOString() }];
    const here = createDriver({ ...v.parse(GenericOptions, { home, timeout: 2 }), recorded });
    expect(await here.list(CLUSTER, never)).toMatchObject([{ name: 'a', id: machine.id, status: 'active' }]);

    await here.destroy([machine.id], never);
    expect(await here.list(CLUSTER, never)).toEqual([]);
    expect(await driver([at(0)]).list(former, never)).toMatchObject([{ name: 'x' }]);
  });

  test('an outdated folder lists only the successor of a replaced server, at its own address', async () => {
    const outdated = [{ ...at(0), port: hosts.port, name: 'a' }];
    await create(driver(outdated), order(['a']));
    const recorded = await driver(outdated).list(CLUSTER, never);
    rmSync(home, { recursive: true });
    const current = driver([{ ...at(1), name: 'a' }]);
    await create(current, order(['a']));
    const [successor] = await current.list(CLUSTER, never);

    const here = createDriver({ ...v.parse(GenericOptions, { home, hosts: outdated }), recorded });
    expect(await here.list(CLUSTER, never)).toEqual([successor]);
  });

  test('a host that is listed by a name and by its address is one machine, of one cluster', async () => {
    const server = createServer((socket) => socket.on('error', () => undefined).write('SSH-2.0-test\r\n'));
    server.listen(0, '::');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const twice = ['127.0.0.1', 'localhost'].map((address) => ({ address, port }));
    expect(await create(driver(twice), order(['a', 'b']))).toEqual([
      `a on 127.0.0.1:${port}`,
      'b: driver_capacity: No free host matches the request',
    ]);
    const other = order(['x'], { clusterId: 'f'.repeat(32) });
    expect(await create(driver([{ address: 'localhost', port, name: 'x' }]), other)).toEqual([
      `x: driver: localhost:${port} is the same host as 127.0.0.1:${port}, which is already a machine`,
    ]);
    expect(await create(driver([{ address: '127.0.0.1', port, name: 'c' }]), order(['c']))).toEqual([
      `c: driver: 127.0.0.1:${port} is already a machine with another name`,
    ]);
    server.close();
  });

  test.each([
    ['directly', null],
    ['through a bastion', async (host: string, port: number) => connect({ host, port })],
  ])('of two hosts behind one address only one becomes a machine, dialed %s', async (_how, dial) => {
    const second = await startHosts(1, '91.8');
    const [one, other] = [hosts.port, second.port].map((port) => ({ ...at(0), port }));
    const listing = (...listed: unknown[]): Driver =>
      createDriver(v.parse(GenericOptions, { hosts: listed, home }), { wayTo: async () => dial });
    const { address } = at(0);
    const why = `${address}:${second.port} has the same address as ${address}:${hosts.port}, but port 2378 can only reach one host`;
    try {
      await create(listing(one), order(['a']));
      expect(await create(listing(one, { ...other, name: 'b' }), order(['b']))).toEqual([`b: driver: ${why}`]);
      expect(await create(listing(one, other), order(['b']))).toEqual([
        `b: driver_capacity: No free host matches the request; ${why}`,
      ]);
    } finally {
      await second.close();
    }
  });

  test.each([
    ['localhost', { publicIpv4: '127.0.0.1' }],
    ['::1', { publicIpv4: null, hostName: '::1' }],
  ])('a host known as %s is found where that leads', async (address, found) => {
    const server = createServer((socket) => socket.on('error', () => undefined).write('SSH-2.0-test\r\n'));
    server.listen(0, '::');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const named = createDriver(v.parse(GenericOptions, { hosts: [{ address, port }], home, timeout: 2 }));
    expect(await create(named, order(['mg0']))).toHaveLength(1);
    expect(await named.list(CLUSTER, never)).toMatchObject([{ name: 'mg0', status: 'active', ...found }]);
    server.close();
  });

  test('a host that only a bastion reaches is greeted through it; what keeps the bastion shut ends the order', async () => {
    const behind = { address: '10.255.255.7', port: 2222, name: 'node1' };
    const options = v.parse(GenericOptions, { hosts: [behind, { ...at(0), port: hosts.port, name: 'gate' }], home });
    let refusal: BeltError | null = null;
    const dialed: string[] = [];
    const wayTo = async (machine: string): Promise<Dial | null> =>
      machine === 'gate'
        ? null
        : async (host, port) => {
            dialed.push(`${host}:${port}`);
            if (refusal !== null) throw refusal;
            return connect({ host: at(1).address, port: hosts.port });
          };
    const hidden = createDriver(options, { wayTo });
    const statuses = async (): Promise<string[]> =>
      (await hidden.list(CLUSTER, never)).map(({ name, status }) => `${name} ${status}`).sort();
    expect(await create(hidden, order(['gate', 'node1']))).toEqual([
      `gate on ${at(0).address}:${hosts.port}`,
      'node1 on 10.255.255.7:2222',
    ]);
    expect(await statuses()).toEqual(['gate active', 'node1 active']);
    expect(dialed).toEqual(['10.255.255.7:2222', '10.255.255.7:2222']);
    refusal = new BeltError('unreachable', 'the bastion does not reach it');
    expect(await statuses()).toEqual(['gate active', 'node1 off']);
    refusal = new BeltError('ssh_auth', 'the bastion takes none of your keys');
    await expect(statuses()).rejects.toThrow(refusal);
  });

  test('half of them down: the others are adopted, each silent one is told of', async () => {
    await hosts.down(at(0).address);
    await hosts.down(at(1).address);
    const made = await create(
      driver([{ ...at(0), name: 'mg0' }, at(1), at(2), at(3)]),
      order(['mg0', 'node1', 'node2', 'node3']),
    );
    expect(made[0]).toBe(`mg0: driver_unavailable: ${hosts.addresses[0]}:${hosts.port} refused the connection`);
    expect(made.filter((line) => /^node\d on /.test(line))).toHaveLength(2);
    expect(
      made.filter((line) =>
        line.endsWith(
          `: driver_capacity: No free host matches the request; ${hosts.addresses[1]}:${hosts.port} refused the connection`,
        ),
      ),
    ).toHaveLength(1);
  });

  test('two clusters that ask at the same moment never get the same host', async () => {
    const listed = [at(0), at(1), at(2), at(3)];
    const other = order(['x', 'y', 'z'], { clusterId: 'f'.repeat(32) });
    const lines = (
      await Promise.all([create(driver(listed), order(['a', 'b', 'c'])), create(driver(listed), other)])
    ).flat();
    const taken = lines.filter((line) => / on /.test(line)).map((line) => line.split(' on ')[1]);
    expect(new Set(taken).size).toBe(taken.length);
    expect(taken.length).toBe(4);
  });

  test('a host that goes down is off, one that left the list is still known, one that was given back is free', async () => {
    const all = driver([at(0), at(1)]);
    await create(all, order(['a', 'b']));
    await hosts.down(at(0).address);
    const seen = await driver([at(1)]).list(CLUSTER, never);
    expect(seen.map(({ name, status }) => `${name} ${status}`).sort()).toEqual(['a off', 'b active']);
    const b = seen.find(({ name }) => name === 'b')?.id as string;
    expect(await all.destroy([b], never)).toEqual([
      { name: b, ok: true, value: undefined, note: 'removed from the cluster; the host keeps running' },
    ]);
    expect(await create(all, order(['c'], { clusterId: 'e'.repeat(32) }))).toEqual([`c on ${b}`]);
  });

  test('several damaged claims are one error', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-claims-'));
    try {
      for (const name of ['a', 'b', 'c']) writeFileSync(path.join(folder, `${name}.json`), '{');
      await expect(new Claims(folder).all()).rejects.toMatchObject({
        code: 'driver',
        message: expect.stringContaining('is corrupt'),
      });
      // A rejection that nobody waited for would end the process on this turn.
      await new Promise((resolve) => setImmediate(resolve));
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  test('a host that is as asked already is left alone', async () => {
    const adopted = driver([at(0)]);
    await create(adopted, order(['a']));
    const id = `${hosts.addresses[0]}:${hosts.port}`;
    const said = async (action: 'start' | 'reboot') =>
      (await adopted.power([id], action, never)).map((outcome) => (outcome.ok ? outcome.note : outcome.error.message));
    expect([await said('start'), await said('reboot')]).toEqual([
      ['already active'],
      ['Cannot reboot a host that belt did not create'],
    ]);
    expect(await adopted.power([id], 'stop', never)).toMatchObject([{ error: { next: 'belt ssh a sudo poweroff' } }]);
  });

  test('says what it cannot do and what to do instead', async () => {
    const outcomes = [
      ...(await driver([at(0)]).power(['10.0.0.1:22'], 'stop', never)),
      ...(await driver([at(0)]).resize(['10.0.0.1:22'], '1gb', never)),
    ];
    expect(outcomes.map((outcome) => (outcome.ok ? '' : `${outcome.error.message} → ${outcome.error.next}`))).toEqual([
      "Cannot stop a host that belt did not create → Use the host's power switch or console.",
      'Cannot resize a host that belt did not create → Add a larger host instead.',
    ]);
    expect((await driver([]).validate(never))[0]?.message).toBe('No hosts are configured');
  });
});
