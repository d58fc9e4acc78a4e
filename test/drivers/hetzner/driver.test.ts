import { describe, expect, test } from 'vitest';

import { serverName } from '../../../drivers/hetzner/machine.ts';
import { resolveSize, stockWarning } from '../../../src/provision/sizes.ts';
import { CLUSTER, never } from '../order.ts';
import { hetznerFixture, KEY, range } from './fixture.ts';
import { Api } from '../../../drivers/hetzner/api.ts';
import { putRules } from '../../../drivers/hetzner/firewalls.ts';
import { firewallRules } from '../../../drivers/hetzner/rules.ts';
import { baseRulesOf } from '../../../src/provision/firewall.ts';

const allOk = (outcomes) => expect(outcomes.filter(({ ok }) => !ok)).toEqual([]);

describe('create', () => {
  test('a server has its firewall, key and user data from the start', async () => {
    const { create, all } = await hetznerFixture();
    await create(['mg0'], 'fsn1', { userData: '#cloud-config\n' });
    expect(all('servers')).toMatchObject([
      {
        name: 'mg0-shop-c0ffee00',
        public_net: { ipv6: null, firewalls: [{ id: all('firewalls')[0].id }] },
        hidden: { userData: '#cloud-config\n', hasExpiredPassword: false },
      },
    ]);
  });

  test('the longest names stay valid and distinct', () => {
    const names = ['1', '2'].map((end) =>
      serverName({ ...CLUSTER, cluster: 'c'.repeat(40) }, `${'n'.repeat(62)}${end}`),
    );
    expect(new Set(names).size).toBe(2);
    for (const name of names) expect(name).toMatch(/^[a-z0-9-]{1,63}$/);
  });

  test('the locations of a zone share a network, and the 101st machine gets another', async () => {
    const { create, list, all } = await hetznerFixture();
    await create(range('a', 60));
    await create(range('b', 41), 'hel1');
    await create(['far'], 'sin', { type: 'cpx12' });
    const sizes = [...Map.groupBy(await list(), ({ network }) => network)].map(([name, its]) => [name, its.length]);
    expect(sizes).toEqual([
      ['hetzner:eu-central', 100],
      ['hetzner:eu-central-2', 1],
      ['hetzner:ap-southeast', 1],
    ]);
    expect(new Set(all('networks').map(({ ip_range }) => ip_range)).size).toBe(3);
  });

  test('managers are spread even after many workers, and so is a replacement', async () => {
    const { create, driver, all } = await hetznerFixture();
    await create(range('node', 12));
    const { ids } = await create(range('mg', 3));
    allOk(await driver.destroy(ids.slice(0, 1), never));
    await create(['mg4']);
    expect(all('placement_groups').map(({ name, servers }) => [name, servers.length])).toEqual([
      ['belt-c0ffee00c0ff-node', 10],
      ['belt-c0ffee00c0ff-mg', 3],
    ]);
  });

  test.each([
    [{ placementGroups: 0 }, {}],
    [{}, { spread: false }],
  ])('machines are created without a placement group: %j %j', async (settings, block) => {
    const { create, all } = await hetznerFixture(settings, block);
    expect([(await create(['mg0'])).errors, all('placement_groups')]).toEqual([[], []]);
  });

  test('a type that is sold out is not ordered again, and the error names what is in stock', async () => {
    const { create, fake } = await hetznerFixture({ soldOut: ['cx23@fsn1', 'cx23@nbg1'] }, { concurrency: 1 });
    const { errors } = await create(range('node', 5));
    expect(errors.map(({ code }) => code)).toEqual(Array(5).fill('driver_capacity'));
    expect(JSON.stringify(errors[0].hint)).toContain('cpx22, cx33, cx43 in fsn1; cx23 in hel1');
    expect(fake.calls.get('POST /servers')).toBe(1);
  });

  test('a server whose network could not be attached is deleted, and reported', async () => {
    const { create, list } = await hetznerFixture({ failing: ['attach_to_network'] });
    expect((await create(['mg0'])).errors).toMatchObject([{ message: expect.stringContaining('attach_to_network') }]);
    expect(await list()).toEqual([]);
  });

  test('a lost reply for the last server that the account allows is not reported as over the limit', async () => {
    const { create, fake, all } = await hetznerFixture({ servers: 1 });
    fake.faults.add({ kind: 'lost-reply', on: 'POST /servers' });
    expect(await create(['mg0'])).toEqual({ ids: [String(all('servers')[0].id)], errors: [] });
  });

  test('lost replies create no shared resource twice', async () => {
    const { create, fake, all } = await hetznerFixture();
    const kinds = ['networks', 'firewalls', 'placement_groups', 'ssh_keys'];
    for (const kind of kinds) fake.faults.add({ kind: 'lost-reply', on: `POST /${kind}` });
    expect((await create(['mg0'])).errors).toEqual([]);
    expect(kinds.map((kind) => all(kind).length)).toEqual([1, 1, 1, 1]);
  });

  test('an interrupted create reports the servers that it has ordered', async () => {
    const { driver, fake, all } = await hetznerFixture();
    const stop = new AbortController();
    fake.faults.add({
      kind: 'refused',
      on: ({ name }) => name === 'GET /actions' && all('servers').length > 0 && !stop.abort(),
    });
    const order = { ...CLUSTER, id: 'a1', type: 'cx23', image: null, userData: null, tags: {}, sshPublicKeys: [KEY] };
    const machines = range('node', 2).map((name) => ({ name, region: 'fsn1', zone: null }));
    const seen = [];
    const run = async () => {
      for await (const one of driver.create({ ...order, machines }, stop.signal)) seen.push(one.name);
    };
    await expect(run()).rejects.toMatchObject({ code: 'interrupted' });
    expect(seen.sort()).toEqual(['node1', 'node2']);
  });

  test('an address is restored after the network was deleted, and one that is taken leaves no server', async () => {
    const { create, list } = await hetznerFixture();
    const at = (name) => ({ machines: [{ name, region: 'fsn1', zone: null, privateIpv4: '10.77.0.9' }] });
    await create([], 'fsn1', at('mg0'));
    expect((await create([], 'fsn1', at('mg1'))).errors).toHaveLength(1);
    expect(await list()).toMatchObject([{ name: 'mg0', status: 'active', privateIpv4: '10.77.0.9' }]);
  });

  test('a read-only token is named as the cause', async () => {
    const { create } = await hetznerFixture({ isReadOnly: true });
    await expect(create(['mg0'])).rejects.toMatchObject({ code: 'driver_auth', reason: 'token_readonly' });
  });

  test('a nearly spent rate limit slows the driver down, and no request is refused', async () => {
    const { create, fake, pace } = await hetznerFixture();
    fake.spend(3_595);
    const start = pace.now();
    expect((await create(range('node', 30))).ids).toHaveLength(30);
    expect(fake.throttled()).toBe(0);
    // RateLimit-Reset is an hour away.
    expect(pace.now() - start).toBeLessThan(120_000);
  });
});

test('sizes skip withdrawn, Arm, dedicated and sold-out types, and have the price of their location', async () => {
  const { driver } = await hetznerFixture({ soldOut: ['cx23@fsn1'] });
  const types = await driver.types(never);
  expect(resolveSize(types, '4gb', ['nbg1'])).toMatchObject({ type: 'cx23', pricePerHour: 0.0064 });
  expect(['2gb', '4gb', '8gb', '16gb', '32gb'].map((size) => resolveSize(types, size, ['fsn1']).type)).toEqual([
    'cx33',
    'cx33',
    'cx33',
    'cx43',
    'ccx33',
  ]);
  expect(['4gb', 'cx23', '8gb'].map((size) => stockWarning(types, size, ['fsn1']))).toEqual([
    'cx23 is sold out in fsn1, so new machines of size 4gb are cx33',
    'cx23 is sold out in fsn1',
    null,
  ]);
  expect(resolveSize(types, '512mb', ['ash'])).toMatchObject({ type: 'cpx11', pricePerHour: 0.01 });
  expect(resolveSize(types, '512mb', ['fsn1', 'sin'])).toMatchObject({ type: 'cpx12', pricePerHour: 0.0256 });
  expect(resolveSize(types, 'cax11', ['fsn1']).memoryMb).toBe(4096);
  expect(() => resolveSize(types, 'cx22', ['fsn1'])).toThrow('cx22');
});

test('a sold-out type falls back to the first of fallback_types that is in stock', async () => {
  const { create, list } = await hetznerFixture(
    { soldOut: ['cx23@fsn1', 'cx33@fsn1'] },
    { fallback_types: ['cx33', 'cpx22'] },
  );
  expect((await create(['mg0', 'mg1'])).errors).toEqual([]);
  expect((await list()).map(({ size, status }) => `${size} ${status}`)).toEqual(['cpx22 active', 'cpx22 active']);
});

test("a firewall that another run has just created gets this run's rules", async () => {
  const { options, pace, all } = await hetznerFixture();
  const api = new Api(options, { pace }, never);
  for (const address of ['203.0.113.1', '203.0.113.2'])
    await putRules(
      api,
      CLUSTER,
      'belt-test',
      undefined,
      firewallRules(baseRulesOf({ ...options, allow_from: [address] }).rules),
    );
  expect(new Set(all('firewalls').flatMap(({ rules }) => rules.flatMap((rule) => rule.source_ips)))).toContain(
    '203.0.113.2/32',
  );
  expect(JSON.stringify(all('firewalls'))).not.toContain('203.0.113.1');
});

describe('changes', () => {
  test('a server that ignores the shutdown signal is powered off', async () => {
    const { create, driver, list } = await hetznerFixture({ ignoresShutdown: true });
    allOk(await driver.power((await create(['mg0'])).ids, 'stop', never));
    expect(await list()).toMatchObject([{ status: 'off' }]);
  });

  test('an action that fails later fails the machine', async () => {
    const { create, driver } = await hetznerFixture({ failing: ['reboot_server', 'change_server_type'] });
    const { ids } = await create(['mg0']);
    const outcomes = [...(await driver.power(ids, 'reboot', never)), ...(await driver.resize(ids, 'cx33', never))];
    expect(outcomes.map(({ error }) => error?.reason)).toEqual(['action_failed', 'action_failed']);
    expect(await driver.list(CLUSTER, never)).toMatchObject([{ status: 'active', size: 'cx23' }]);
  });

  test('a resize keeps a stopped server stopped, and can be undone', async () => {
    const { create, driver, list } = await hetznerFixture();
    const { ids } = await create(['mg0']);
    await driver.power(ids, 'stop', never);
    for (const size of ['cx43', 'cx23']) {
      allOk(await driver.resize(ids, size, never));
      expect(await list()).toMatchObject([{ status: 'off', size }]);
    }
  });

  test('a server that belt does not own is never changed', async () => {
    const { create, driver, all } = await hetznerFixture();
    const { ids } = await create(['mg0']);
    all('servers')[0].labels = {};
    await driver.destroy(ids, never);
    expect(all('servers')).toMatchObject([{ status: 'running' }]);
  });

  test('a protected server fails alone', async () => {
    const { create, driver, all, list } = await hetznerFixture();
    const { ids } = await create(range('mg', 3));
    all('servers')[0].protection.delete = true;
    const failed = (await driver.destroy(ids, never)).filter(({ ok }) => !ok);
    expect([failed, await list()]).toMatchObject([[{ error: { reason: 'protected' } }], [{ status: 'active' }]]);
  });

  test('shared resources are deleted with the last server, and not before', async () => {
    const { create, driver, left } = await hetznerFixture();
    const { ids } = await create(range('mg', 2));
    const before = left();
    await driver.destroy(ids.slice(0, 1), never);
    expect(left()).toEqual(before);
    expect([await driver.destroy(ids.slice(1), never), left()]).toEqual([[{ name: ids[1], ok: true }], []]);
  });

  test("a network that a user's server is attached to stays", async () => {
    const { create, driver, all, left } = await hetznerFixture();
    await create(['db']);
    Object.assign(all('servers')[0], { labels: {}, name: 'database' });
    const [outcome] = await driver.destroy((await create(['mg0'])).ids, never);
    expect([outcome.note, left()]).toEqual([expect.stringContaining('database'), expect.arrayContaining(['networks'])]);
  });
});

describe('list', () => {
  test('a server that is deleted between two pages hides no other', async () => {
    const { create, fake, list, all } = await hetznerFixture({ pageSizeMax: 2 });
    await create(range('node', 5));
    let pages = 0;
    const deleteFirst = () => ++pages === 2 && !fake.project.of('servers').delete(all('servers')[0].id);
    fake.faults.add({ kind: 'refused', on: deleteFirst });
    expect(await list()).toHaveLength(4);
  });

  test.each([
    '<html>',
    '{}',
    '{"servers":[]}',
    '{"servers":[],"meta":{"pagination":{"next_page":null,"total_entries":3}}}',
    '{"servers":[],"meta":{"pagination":{"next_page":2,"total_entries":null}}}',
  ])('the reply %s is an error, not an empty list', async (body) => {
    const { fake, list } = await hetznerFixture();
    fake.faults.add({ kind: 'answer', status: 200, body, times: 1_000 });
    await expect(list()).rejects.toMatchObject({ code: 'driver_unavailable' });
  });
});

test('a snapshot whose action fails ends with its cause', async () => {
  const { create, list, snapshots } = await hetznerFixture({ failing: ['create_image'] });
  await create(['mg0']);

  const [{ error }] = await Array.fromAsync(snapshots.take(CLUSTER, await list(), 'gold', never));
  expect(error.message).toContain('create_image failed');
});

test('a snapshot is taken once after a lost reply, and starts a server in another location', async () => {
  const { create, fake, list, snapshots, driver } = await hetznerFixture();
  await create(['mg0']);
  fake.faults.add({ kind: 'lost-reply', on: 'POST /servers/{id}/actions/create_image' });
  const take = async () => Array.fromAsync(snapshots.take(CLUSTER, await list(), 'gold', never));
  expect([await take(), await take()]).toMatchObject([[{ ok: true }], [{ note: 'mg0@gold already exists' }]]);
  const all = await snapshots.list(CLUSTER, never);
  expect(all).toMatchObject([{ status: 'ready', regions: expect.arrayContaining(['hel1']) }]);
  expect(await driver.validate(never, all[0].id)).toEqual([]);
  await create(['copy'], 'hel1', { image: all[0].id });
  expect((await list())[1]).toMatchObject({ name: 'copy', image: all[0].id });
  for (const _ of [1, 2]) allOk(await snapshots.remove(CLUSTER, all, never));
  expect(await snapshots.list(CLUSTER, never)).toEqual([]);
});
